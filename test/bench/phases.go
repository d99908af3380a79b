package main

import (
	"cmp"
	"context"
	"time"

	"convoy/api"
	"convoy/internal/lab"
	"convoy/job"
)

// The phases of a fine-tuning job.
const (
	phaseStart  = "start"         // until the coordinators have the initial state
	phaseState  = "state"         // until the first features are done, for which a worker needs the state
	phaseFrozen = "frozen pass"   // until the end of the first step
	phaseHead   = "head"          // the other steps before the last stage
	phaseAll    = "all layers"    // steps of the last stage
	phaseFewer  = "fewer workers" // the same, if fewer workers than before computed them
	phaseTests  = "tests"
	phaseEnd    = "end" // from the last step until its checkpoint is recorded
	phaseTotal  = "total"
)

func phasesPart() part {
	columns := labels("subject", "--speed")
	for _, phase := range []string{phaseStart, phaseState, phaseFrozen, phaseHead, phaseAll, phaseFewer, phaseTests, phaseEnd, phaseTotal} {
		columns = append(columns, figure(phase, phase))
	}
	columns = append(append(columns, figure("busy cores", "cores")), trafficColumns()...)
	return part{name: "phases", subjects: wholeJobSubjects(), measure: phases, columns: columns}
}

// phases runs one subject of wholeJob, and divides its seconds among the job's phases. For eight machines it
// also counts the bytes on their links.
func phases(ctx context.Context, m *machine, subject string) ([]row, error) {
	onCrops, err := m.onCrops()
	if err != nil {
		return nil, err
	}
	speed := cmp.Or(m.given, wholeJobSpeed)
	r := newRow(subject, speed)
	v, isEight := variantOf(subject)
	if !isEight {
		return []row{r}, m.inTurn(func() error { return onCrops.onOneMachine(ctx, speed, addPhases(r)) })
	}
	j, err := onCrops.openSimulated(ctx, v.settings()...)
	if err != nil {
		return nil, err
	}
	defer j.Close()
	submission := j.Submission("", "")
	need, err := neededTraffic(j.Recipe, submission.Data.Manifest)
	if err != nil {
		return nil, err
	}
	return []row{r}, m.inTurn(func() error {
		carried, err := onEightMachines(ctx, submission, speed, v.link, addPhases(r))
		if err == nil {
			addTraffic(r, carried, need)
		}
		return err
	})
}

// addPhases adds the seconds of each of a job's phases to a row.
func addPhases(r row) follower {
	return func(ctx context.Context, j *lab.Job) error {
		var extracting int64 // when the first features were done
		busy := startWatch()
		s, err := j.Finish(ctx, func(s *api.JobStatus) {
			if extracting == 0 && (s.Extraction.GetDone() > 0 || s.Step > 0) {
				extracting = time.Now().UnixNano()
			}
		})
		if err != nil {
			return err
		}
		r.add("cores", busy(0))
		if err := j.ReadRows(ctx); err != nil {
			return err
		}
		recipe, err := job.ParseRecipe([]byte(s.Recipe))
		if err != nil {
			return err
		}
		watch := phaseWatch{at: s.SubmittedUnixNanos, seconds: map[string]float64{}}
		watch.lap(phaseStart, s.StartedUnixNanos)
		watch.lap(phaseState, extracting)
		for _, step := range j.Rows {
			watch.step(recipe, step)
		}
		watch.lap(phaseEnd, s.EndedUnixNanos)
		for phase, seconds := range watch.seconds {
			r.add(phase, seconds)
		}
		return nil
	}
}

// A phaseWatch adds up the seconds of each phase.
type phaseWatch struct {
	at      int64 // Unix nanoseconds of the last lap
	workers int   // the most that have computed a step of the last stage
	seconds map[string]float64
}

// lap counts the time until a moment for a phase, and returns that time.
func (w *phaseWatch) lap(phase string, until int64) time.Duration {
	took := time.Duration(until - w.at)
	w.seconds[phase] += took.Seconds()
	w.seconds[phaseTotal] += took.Seconds()
	w.at = until
	return took
}

// step counts the ledger's next row.
func (w *phaseWatch) step(r job.Recipe, row *api.LedgerRow) {
	phase := phaseAll
	switch {
	case row.Step == 0:
		phase = phaseFrozen
	case r.StageAt(int(row.Step)).Index < r.LastStage().Index:
		w.lap(phaseHead, row.DoneUnixNanos())
		return
	case row.Evaluation:
		phase = phaseTests
	case len(row.Workers) < w.workers:
		phase = phaseFewer
	default:
		w.workers = len(row.Workers)
	}
	if took := w.lap(phase, row.DoneUnixNanos()); w.workers > 1 {
		progress("step %d, %s: %d examples on %d workers in %v", row.Step, phase, row.Examples, len(row.Workers), took.Round(time.Millisecond))
	}
}
