package traincmd

import (
	"cmp"
	"path/filepath"

	"github.com/spf13/cobra"

	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/inputs"
	"convoy/internal/formats/rundir"
	"convoy/internal/runs"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
	"convoy/train"
)

// runDry prepares the job or the sweep, and prints it instead of training it. The flags that only watch a
// run, such as --web, have no effect, so that users can add --dry-run to the command that they will run.
func (f *trainFlags) runDry(c *cobra.Command) error {
	o, err := f.options(c)
	if err != nil {
		return err
	}
	if err := cmp.Or(f.checkDryRun(), f.monitor.share.check()); err != nil {
		return err
	}
	meter := f.monitor.meter
	defer meter.Close()
	o.Events = f.monitor.show
	o.Notices = func(n train.Notice) { // all are printed, because no notes.json keeps them
		meter.Close()
		cli.Tell(c, n)
	}
	if f.sweep != "" {
		return f.printDrySweep(c, o)
	}
	return f.printDryJob(c, o)
}

// checkDryRun refuses the flags that make the job depend on a run that exists already.
func (f *trainFlags) checkDryRun() error {
	const onlyNew = "--dry-run prepares only new runs, so it cannot be combined with --resume"
	switch {
	case f.resume != "" && rundir.IsSweep(f.resume):
		return failure.Usagef("%s: see the sweep's trials with `%s`", onlyNew, platform.Coordinator("job", "sweep", "status", platform.Operand(f.resume)))
	case f.resume != "" && runs.Resumable(f.resume):
		return failure.Usagef("%s: see the run's settings with `%s`", onlyNew, platform.Coordinator("train", "--job", filepath.Join(f.resume, rundir.JobFile), "--dry-run"))
	case f.resume != "":
		return failure.Usagef("%s: leave out one of them", onlyNew)
	case f.distributed:
		return failure.Usagef("--dry-run starts no tasks, and the job is the same on any number of nodes: leave out --distributed, and run the command on one node")
	}
	return nil
}

func (f *trainFlags) printDryJob(c *cobra.Command, o train.Options) error {
	file, err := f.job.Read()
	if err != nil {
		return err
	}
	prepared, err := train.DryRun(c.Context(), file, o, f.monitor.share.on)
	if err != nil {
		return err
	}
	defer prepared.Close()
	f.monitor.meter.Close()
	defer f.monitor.printEstimate() // last, where it does not scroll away
	return inputs.PrintDryRun(c.OutOrStdout(), f.output, *prepared, f.monitor.estimate.Total)
}

func (f *trainFlags) printDrySweep(c *cobra.Command, o train.Options) error {
	sweep, err := f.job.ReadSweep(f.sweep)
	if err != nil {
		return err
	}
	prepared, err := train.DryRunSweep(c.Context(), sweep, o, f.monitor.share.on)
	if err != nil {
		return err
	}
	defer prepared.Close()
	f.monitor.meter.Close()
	return inputs.PrintSweepDryRun(c.OutOrStdout(), f.output, *prepared)
}
