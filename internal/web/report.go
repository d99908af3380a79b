package web

import (
	"context"
	"errors"

	"google.golang.org/protobuf/proto"

	"convoy/internal/runs"
	"convoy/internal/text/printable"
)

// Report returns all views of a job as one file. It draws the newest checkpoint or the best one.
// If that fails, the file says why.
func Report(ctx context.Context, source runs.Source, job string, best bool) ([]byte, error) {
	j, err := source.Status(ctx, job)
	if err != nil {
		return nil, err
	}
	shown := proto.CloneOf(j)
	shown.Job = printable.Text(j.Job) // that of a run is its folder
	v := &visit{Static: true}
	d := &jobView{visit: v, Run: run{JobStatus: shown, History: new(history)}}
	if err := source.Logs(ctx, j.Job, false, d.Log.add); err != nil && !errors.Is(err, runs.ErrNoLog) {
		return nil, err
	}
	for row, err := range source.Rows(ctx, j.Job, 0) {
		if err != nil {
			return nil, err
		}
		d.Run.History.add(row)
		d.Ledger.Rows = keepLast(d.Ledger.Rows, row, pageRows)
		d.Ledger.Pager.Total++
	}
	d.Curves = v.curves("Curves", []run{d.Run})
	var loaded download
	if err = loaded.renew(ctx, source, j, best); err == nil {
		d.Network.Drawing, err = loaded.model.draw("", 0)
	}
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	if err != nil {
		d.Network.Note = "The network is not drawn: " + err.Error()
	}
	return v.document(view{shown.Job, d, []string{"job", "curves", "timing", "network", "results", "log", "ledger"}})
}
