package follow

import (
	"context"
	"iter"
	"slices"

	"google.golang.org/protobuf/proto"

	"convoy/api"
	"convoy/client"
	"convoy/internal/runs"
)

// board writes the event files of --tensorboard. Without a folder it does nothing.
type board struct {
	dir  string
	runs map[string]*boardRun // by the name that export was given
}

type boardRun struct {
	*tensorBoardRun
	job   string
	trial *api.Trial // as its sweep had it before the last export
}

// export brings a job's file up to date.
func (b *board) export(ctx context.Context, cl runs.Reader, job string) error {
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
		named := proto.CloneOf(s)
		named.Job = runs.LocalName(ctx, cl, s.Job)
		run, err := newTensorBoardRun(b.dir, named)
		if err != nil {
			return err
		}
		b.runs[job] = &boardRun{tensorBoardRun: run, job: s.GetJob()}
	}
	r := b.runs[job]
	return r.Update(ctx, func(from uint64) iter.Seq2[*api.LedgerRow, error] { return cl.Rows(ctx, r.job, from) })
}

// exportSweep exports the trials that run, and those with a new result.
func (b *board) exportSweep(ctx context.Context, cl runs.Reader, sweep string) error {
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
		changed := t.GetEpochs() > 0 || t.GetOutcome().Ended()
		if r := b.runs[t.Job]; r != nil {
			changed = !proto.Equal(t, r.trial)
		}
		if !changed && !slices.ContainsFunc(running, func(s *api.JobStatus) bool { return s.Job == t.Job }) {
			continue
		}
		if err := b.export(ctx, cl, t.Job); err == nil {
			b.runs[t.Job].trial = t
		} else if !runs.NotFound(err) { // trials of an ended sweep may be deleted
			return err
		}
	}
	return nil
}
