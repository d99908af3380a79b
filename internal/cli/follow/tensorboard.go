package follow

import (
	"context"
	"fmt"
	"iter"
	"path/filepath"
	"slices"

	"google.golang.org/protobuf/proto"

	"convoy/api"
	"convoy/client"
	"convoy/internal/cluster/ledger"
	"convoy/internal/formats/tensorboard"
	"convoy/internal/runs"
	"convoy/internal/runs/rundir"
)

// board writes the event files of --tensorboard. Without a folder it does nothing.
type board struct {
	dir  string
	runs map[string]*boardRun // by the name that export was given
}

type boardRun struct {
	*tensorboard.Run
	job   string
	trial *api.Trial // as its sweep had it before the last export
}

// Within puts the jobs of `train` below the name of their run's folder, because all runs of one
// recipe have the same job ID.
func (b *board) Within(run string) {
	if whole, err := filepath.Abs(run); err == nil && b.dir != "" {
		b.dir = filepath.Join(b.dir, filepath.Base(whole))
	}
}

// export brings a job's file up to date.
func (b *board) export(ctx context.Context, cl *client.Client, job string) error {
	if b.dir == "" {
		return nil
	}
	if b.runs == nil {
		b.runs = map[string]*boardRun{}
	}
	if b.runs[job] == nil {
		s, err := cl.Status(ctx, job)
		if err != nil {
			return err
		}
		run, err := tensorboard.NewRun(b.dir, s)
		if err != nil {
			return err
		}
		b.runs[job] = &boardRun{Run: run, job: s.GetJob()}
	}
	r := b.runs[job]
	return r.Update(ctx, func(from uint64) iter.Seq2[*api.LedgerRow, error] { return cl.Rows(ctx, r.job, from) })
}

// exportSweep exports the trials that run, and those with a new result.
func (b *board) exportSweep(ctx context.Context, cl *client.Client, sweep string) error {
	if b.dir == "" {
		return nil
	}
	record, err := cl.Sweep(ctx, sweep)
	if err != nil {
		return err
	}
	running, _, err := cl.Search(ctx, client.Query{Where: []string{"sweep=" + sweep, "phase=running"}})
	if err != nil {
		return err
	}
	for _, t := range record.GetTrials() {
		news := t.GetEpochs() > 0 || t.GetOutcome().Ended()
		if r := b.runs[t.Job]; r != nil {
			news = !proto.Equal(t, r.trial)
		}
		if !news && !slices.ContainsFunc(running, func(s *api.JobStatus) bool { return s.Job == t.Job }) {
			continue
		}
		if err := b.export(ctx, cl, t.Job); err == nil {
			b.runs[t.Job].trial = t
		} else if !NotFound(err) { // trials of an ended sweep may be deleted
			return err
		}
	}
	return nil
}

// ExportFolder exports a run that has finished, without starting its cluster.
func (b *board) ExportFolder(ctx context.Context, dir string) error {
	if b.dir == "" {
		return nil
	}
	folder, err := rundir.OnlyJob(dir)
	if err != nil {
		return fmt.Errorf("find the run's ledger: %w", err)
	}
	o, err := runs.RunFiles{Dir: dir, Home: dir, Job: folder}.Read()
	if err != nil {
		return err
	}
	o.Status.Job = filepath.Base(folder)
	b.Within(dir)
	run, err := tensorboard.NewRun(b.dir, o.Status)
	if err != nil {
		return err
	}
	return run.Update(ctx, func(uint64) iter.Seq2[*api.LedgerRow, error] { return ledger.Read(rundir.Ledger(folder)) })
}
