package runs

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"path/filepath"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"

	"convoy/api"
	"convoy/client"
	"convoy/internal/formats/rundir"
	"convoy/internal/job/query"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
	"convoy/job"
	"convoy/models"
)

// SweepPlan is the first file in a sweep's folder. With it, a sweep can be resumed even if it
// was killed before the log had it.
type SweepPlan struct {
	RequestID    string
	Name, Metric string
	Keys         []string
	Rungs        []job.Rung
	Trials       []PlannedTrial
	// The rest are the largest needs of any trial.
	Need       models.Need
	MinWorkers int
}

// PlannedTrial is a trial with its complete job file.
type PlannedTrial struct {
	Values  []string
	JobFile string
	Data    DataJSON
}

// ReadSweepPlan reads the plan in a sweep's folder.
func ReadSweepPlan(dir string) (p SweepPlan, err error) {
	path := filepath.Join(dir, rundir.Plan)
	err = platform.ReadJSON(path, &p)
	if err == nil && (len(p.Trials) == 0 || slices.ContainsFunc(p.Trials, func(t PlannedTrial) bool { return len(t.Values) != len(p.Keys) })) {
		err = errors.New("its trials are incomplete")
	}
	if err != nil {
		return p, failure.Usagef("%s: %w: restore the file, or start the sweep again with --sweep", platform.Quote(path), err)
	}
	return p, nil
}

// ID returns the sweep's ID in its cluster.
func (p SweepPlan) ID() string { return job.SweepID(p.Name, p.RequestID) }

// Sweep returns the sweep that the plan in a folder was made from.
func (p SweepPlan) Sweep(dir string) (job.Sweep, error) {
	s := job.Sweep{Name: p.Name, Metric: p.Metric, Keys: p.Keys, Rungs: p.Rungs}
	for _, t := range p.Trials {
		f, err := job.Parse([]byte(t.JobFile), filepath.Join(dir, rundir.Plan))
		if err != nil {
			return s, failure.Usage(err)
		}
		s.Trials = append(s.Trials, job.Trial{Values: t.Values, File: f})
	}
	return s, nil
}

// Workers returns the default number of workers: one for each core, but fewer if there are few
// trials, or if a trial for each does not fit into memory. threads and memory are 0 if unknown.
func (p SweepPlan) Workers(cores, threads int, memory int64) int {
	n := cores / cmp.Or(threads, cores/len(p.Trials), 1)
	if each := p.Need.Together(1) - models.ProcessBytes; memory > 0 && each > 0 {
		n = min(n, int((memory-models.ProcessBytes)/each))
	}
	return max(n, p.MinWorkers, 1)
}

// TrialFolder returns the folder of a trial. number counts from 1.
func TrialFolder(sweep string, number, trials int) string {
	return filepath.Join(sweep, job.TrialID("trial", number, trials))
}

func (f *Folders) Sweep(ctx context.Context, id string) (*api.SweepRecord, error) {
	trials := slices.DeleteFunc(slices.Clone(f.all(ctx)), func(r *folder) bool { return r.plan == nil || r.home != id })
	if len(trials) == 0 || len(trials) < len(trials[0].plan.Trials) {
		if slices.Contains(f.dirs, id) && rundir.IsSweep(id) {
			if _, err := ReadSweepPlan(id); err != nil {
				return nil, err
			}
		}
		return nil, &client.Error{Code: codes.NotFound, Text: fmt.Sprintf("there is no sweep %.200q in %s", id, platform.Command(f.dirs...))}
	}
	slices.SortFunc(trials, func(a, b *folder) int { return a.number - b.number })
	plan := trials[0].plan
	r := &api.SweepRecord{
		Sweep: id, SubmittedUnixNanos: modified(filepath.Join(id, rundir.Plan)),
		Plan: client.PlanOf(job.Sweep{Name: plan.Name, Metric: plan.Metric, Keys: plan.Keys, Rungs: plan.Rungs}),
	}
	for i, t := range trials {
		r.Trials = append(r.Trials, &api.Trial{Job: t.dir, Values: plan.Trials[i].Values})
		if plan.Trials[i].Data.ValidationExamples > 0 {
			r.Trials[i].Validation = &api.Scores{}
		}
	}
	err := readTable(r)
	if errors.Is(err, fs.ErrNotExist) {
		err = nil
		for i, t := range trials {
			err = cmp.Or(err, t.fillTrial(r.Trials[i]))
		}
	}
	for _, rung := range r.Plan.Rungs {
		if r.Ended || slices.ContainsFunc(r.Trials, func(t *api.Trial) bool {
			return t.Epochs > rung.Epochs || t.Epochs == rung.Epochs && t.Outcome == api.Outcome_OUTCOME_STOPPED
		}) {
			r.Decided++
		}
	}
	return r, failure.Usage(err)
}

// readTable takes the results from the table of a sweep that has ended.
func readTable(r *api.SweepRecord) error {
	var table SweepJSON
	path := filepath.Join(r.Sweep, rundir.Table)
	if err := ReadJSONFile(path, &table); err != nil {
		return err
	}
	if len(table.Trials) != len(r.Trials) {
		return fmt.Errorf("%s does not have the sweep's trials: remove it, and write it again with `%s`", platform.Quote(path), platform.Coordinator("train", "--resume", r.Sweep))
	}
	r.Ended, r.EndedUnixNanos, r.Cancelled = true, modified(path), table.Phase == "cancelled"
	for i, row := range table.Trials {
		t := r.Trials[i]
		t.Outcome = api.Outcome(api.Outcome_value["OUTCOME_"+strings.ToUpper(row.Outcome)])
		t.Epochs, t.Reason, t.Validation = row.Epochs, row.Reason, cmp.Or(row.Validation(), t.Validation)
		test := scoresOf(row.TestLoss, row.TestAccuracy, nil, row.measured(row.TestMetrics))
		t.TestAccuracy, t.TestLoss, t.TestMeasured = test.GetAccuracy(), test.GetLoss(), test.GetMeasured()
		if table.Winner != nil && table.Winner.Trial == i+1 {
			r.Winner = uint32(i + 1)
		}
		t.Digest, _ = hex.DecodeString(row.Digest) // it is only shown
	}
	return nil
}

// fillTrial gives a trial of an unfinished sweep the figures of its end, or of its last rung.
func (r *folder) fillTrial(t *api.Trial) error {
	now, err := r.read()
	if err != nil {
		return fmt.Errorf("%s: %w", platform.Quote(r.dir), err)
	}
	s, epoch := now.status, r.rung(now.epochs)
	switch atRung := epoch > 0 && epoch == int(s.Epoch) && s.Step < s.Steps; {
	case s.Phase == api.Phase_PHASE_FINISHED && (atRung || s.Validation != nil && !s.HasTest):
		t.Outcome = api.Outcome_OUTCOME_STOPPED
	case s.Phase == api.Phase_PHASE_FINISHED:
		t.Outcome, epoch = api.Outcome_OUTCOME_FINISHED, int(s.Epoch)
	case s.Phase == api.Phase_PHASE_CANCELLED:
		t.Outcome = api.Outcome_OUTCOME_CANCELLED
	case s.Phase.Ended():
		t.Outcome, t.Reason = api.Outcome_OUTCOME_FAILED, s.Reason
	case atRung:
		t.Outcome = api.Outcome_OUTCOME_WAITING
	}
	if i := slices.IndexFunc(now.epochs, func(e EpochJSON) bool { return e.Epoch == epoch }); i >= 0 {
		e := now.epochs[i]
		t.Epochs, t.Validation, t.TestAccuracy, t.TestLoss = uint32(epoch), e.Validation(), e.Test().GetAccuracy(), e.Test().GetLoss()
		t.TestMeasured = e.Test().GetMeasured()
	}
	return nil
}

// rung returns the epoch of the last rung that a trial has reached, or 0.
func (r *folder) rung(done []EpochJSON) (epoch int) {
	if r.plan == nil {
		return 0
	}
	for _, rung := range r.plan.Rungs {
		if rung.Epochs <= len(done) {
			epoch = rung.Epochs
		}
	}
	return epoch
}

func (f *Folders) WatchSweep(ctx context.Context, id string, see func(*api.SweepRecord) error) error {
	return changes(ctx, id, func() (*api.SweepRecord, error) { return f.Sweep(ctx, id) }, (*api.SweepRecord).GetEnded, see)
}

// Sweeps reports a damaged sweep by an error, and continues if the caller does.
func (f *Folders) Sweeps(ctx context.Context) iter.Seq2[*api.SweepSummary, error] {
	return func(yield func(*api.SweepSummary, error) bool) {
		firsts := slices.DeleteFunc(slices.Clone(f.all(ctx)), func(r *folder) bool { return r.number != 1 })
		slices.SortStableFunc(firsts, func(a, b *folder) int {
			return cmp.Compare(modified(filepath.Join(b.home, rundir.Plan)), modified(filepath.Join(a.home, rundir.Plan)))
		})
		for _, first := range firsts {
			if r, err := f.Sweep(ctx, first.home); !yield(query.Summary(r), err) {
				return
			}
		}
	}
}
