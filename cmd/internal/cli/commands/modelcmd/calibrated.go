package modelcmd

import (
	"path/filepath"

	"github.com/spf13/cobra"

	"convoy/internal/evaluate"
	"convoy/internal/formats/rundir"
	"convoy/internal/runs"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
)

// notYetCalibrated returns an error if a name is a run's calibrated file that does not exist. The
// manual uses that name, and users may skip the step that writes it.
func (f *networkFlags) notYetCalibrated(c *cobra.Command, name string) error {
	dir := filepath.Dir(name)
	if filepath.Base(name) != rundir.Calibrated || rundir.Exists(name) || !runs.Resumable(dir) {
		return nil
	}
	return f.cluster.WithRun(c, dir, func(run runs.Run) error {
		t, err := f.open(c, run)
		if err != nil {
			return failure.Usagef("%s does not exist, and %w", platform.Quote(name), err)
		}
		return failure.Usagef("%s does not exist: calibrate the run with %v, or name %s for its model as it is",
			platform.Quote(name), evaluate.Model{Network: t, Name: dir, Run: run, Best: f.best}.CalibrationAdvice(c.Context()), platform.Quote(dir))
	})
}
