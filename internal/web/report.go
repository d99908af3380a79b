package web

import (
	"context"
	"errors"
	"iter"

	"google.golang.org/protobuf/proto"

	"convoy/api"
	"convoy/internal/inspect"
	"convoy/internal/text/printable"
)

// JobReport returns all views of a cluster's job as one file.
func JobReport(ctx context.Context, c Cluster, job string) ([]byte, error) {
	j, err := c.Status(ctx, job)
	if err != nil {
		return nil, err
	}
	var log eventLog
	if err := c.Logs(ctx, j.Job, false, log.add); err != nil {
		return nil, err
	}
	return report(ctx, j, c.Rows(ctx, j.Job, 0), log, func() (model, error) {
		if j.CheckpointSha256 == "" {
			return model{}, errors.New("the job has no checkpoint")
		}
		var d download
		err := d.renew(ctx, c, j)
		return d.model, err
	})
}

// RunReport is JobReport for a run on this machine. j.Job is the run's folder, and dir the
// folder of its job.
func RunReport(ctx context.Context, dir string, j *api.JobStatus, events []*api.LogLine) ([]byte, error) {
	rows, err := inspect.Rows(dir)
	if err != nil {
		return nil, err
	}
	log := eventLog{len(events), events[max(0, len(events)-maxLines):]}
	return report(ctx, j, rows, log, func() (model, error) {
		t, err := inspect.Open(j.Job)
		if err != nil { // a trial has a folder of its own only once its sweep has ended
			t, err = inspect.Open(dir)
		}
		if err != nil {
			return model{}, err
		}
		examples, err := t.Examples(ctx)
		if err != nil {
			return model{}, err
		}
		return classify(t, examples)
	})
}

// report does not need the model: if load fails, the file says why.
func report(ctx context.Context, j *api.JobStatus, rows iter.Seq2[*api.LedgerRow, error], log eventLog, load func() (model, error)) ([]byte, error) {
	j = proto.CloneOf(j)
	j.Job = printable.Text(j.Job) // that of a run is its folder
	v := &visit{Static: true}
	d := &jobView{visit: v, Run: run{JobStatus: j, History: new(history)}, Log: log}
	for row, err := range rows {
		if err != nil {
			return nil, err
		}
		d.Run.History.add(row)
		d.Ledger.Rows = keepLast(d.Ledger.Rows, row, pageRows)
		d.Ledger.Pager.Total++
	}
	d.Curves = v.curves("Curves", []run{d.Run})
	m, err := load()
	if err == nil {
		d.Network.Drawing, err = m.draw("", 0)
	}
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	if err != nil {
		d.Network.Note = "The network is not drawn: " + err.Error()
	}
	return v.document(view{j.Job, d, []string{"job", "curves", "timing", "network", "results", "log", "ledger"}})
}
