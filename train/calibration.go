package train

import (
	"context"
	"fmt"

	"convoy/internal/evaluate"
	"convoy/internal/evaluate/cautions"
	"convoy/internal/evaluate/runmodel"
	"convoy/internal/formats/rundir"
	"convoy/internal/numeric/threads"
	"convoy/internal/runs"
	"convoy/internal/system/failure"
	"convoy/kernels"
)

// reachAim gives the models of a finished run the threshold that its job asks for, and stores it in the folder
// home. That is the run's own, or its sweep's. It returns the calibration of the last state, or nil if that had its
// threshold already.
func (s *session) reachAim(ctx context.Context, dir, home string) (last *evaluate.Calibration, _ error) {
	pool := kernels.NewPool(threads.Cores())
	defer pool.Close()
	run := runs.Open(dir)
	for _, best := range []bool{true, false} { // the last state comes last, so that the calibrated file has it
		if best && len(rundir.Models(dir)) < 2 {
			continue
		}
		t, err := runmodel.Open(ctx, run, runmodel.Options{Best: best})
		if err != nil {
			return nil, err
		}
		fitted, err := evaluate.Evaluator{Pool: pool, Opener: s.source}.ReachAim(ctx, evaluate.Model{Network: t, Name: dir, Run: run, Best: best})
		if fitted != nil && err == nil {
			_, err = runmodel.Store(home, t)
		}
		switch {
		case ctx.Err() != nil:
			return nil, failure.Interruptedf("interrupted before the threshold was chosen; the model is saved: continue with `%s`", s.resumeOnSameDevice(home))
		case err != nil:
			return nil, fmt.Errorf("choose the threshold of the trained model: %w", err)
		case fitted != nil && (!best || last == nil):
			last = fitted
		}
	}
	return last, nil
}

// withThreshold completes the result of a run whose job asks for a threshold.
func (r *run) withThreshold(ctx context.Context, res *Result) (*Result, error) {
	if !r.file.Decision.WantsThreshold() {
		return res, nil
	}
	fitted, err := r.reachAim(ctx, r.Dir, r.Dir)
	if fitted == nil || err != nil {
		return res, err
	}
	res.Decision = fitted.Summary()
	for _, c := range fitted.Cautions {
		if c.Kind == cautions.FewPositives {
			res.Cautions = append(res.Cautions, c)
		}
	}
	return res, res.writeSummary()
}
