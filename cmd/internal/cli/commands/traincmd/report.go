package traincmd

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"

	"github.com/spf13/cobra"

	"convoy/cmd/internal/cli"
	"convoy/internal/evaluate/cautions"
	"convoy/internal/formats/rundir"
	"convoy/internal/numeric/threads"
	"convoy/internal/runs"
	"convoy/internal/system/platform"
	"convoy/internal/web"
	"convoy/train"
)

// reportRun leaves a report in a run's folder, and names it in the result. A run that had finished before keeps
// the files that it has.
func reportRun(ctx context.Context, c *cobra.Command, res *train.Result, o train.Options) {
	if res.Stored && res.ReportFile != "" {
		return
	}
	err := writeReport(ctx, res.Dir, filepath.Clean(res.Dir), res.Cautions, o)
	res.ReportFile = runs.ReportIn(res.Dir)
	if err == nil && !res.Stored {
		_ = runs.WriteJSONFile(filepath.Join(res.Dir, rundir.Result), res.Summary) // its readers also look for the report
	}
	noteMissingReport(c, res.Dir, err)
}

// reportSweep leaves the report of a sweep's winner in the sweep's folder, unless that has one.
func reportSweep(ctx context.Context, c *cobra.Command, res *train.SweepResult, o train.Options) {
	if winner := int(res.Record.GetWinner()); winner > 0 && runs.ReportIn(res.Dir) == "" {
		o.Workers = cmp.Or(o.Workers, threads.Cores())
		trial := runs.TrialFolder(res.Dir, winner, len(res.Record.GetTrials()))
		noteMissingReport(c, res.Dir, writeReport(ctx, res.Dir, trial, res.Cautions, o))
	}
}

// writeReport writes the report of a run in or below dir into dir.
func writeReport(ctx context.Context, dir, run string, cautions []cautions.Caution, o train.Options) error {
	perWorker := cmp.Or(o.Threads, threads.Cores()/max(1, o.Workers), 1)
	content, err := web.ResultReport(ctx, runs.NewFolders(dir), run, cautions, min(perWorker, threads.Cores()))
	if err != nil {
		return err
	}
	return platform.WriteFile(filepath.Join(dir, rundir.Report), content, 0o666)
}

// noteMissingReport takes the error of writeReport, which may be nil. The run has succeeded in any case.
func noteMissingReport(c *cobra.Command, dir string, err error) {
	if err != nil {
		again := platform.Coordinator("job", "report", platform.Operand(dir), "-o", rundir.Report)
		cli.Note(c, fmt.Sprintf("the report was not written: %v: `%s` writes one", err, again))
	}
}
