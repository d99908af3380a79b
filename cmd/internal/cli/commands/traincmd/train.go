// Package traincmd implements `coordinator train`: its flags and what it prints.
//
// repeat.go lets a task of --distributed recognise a repeated command.
package traincmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/device"
	"convoy/cmd/internal/cli/follow"
	"convoy/cmd/internal/cli/help"
	"convoy/cmd/internal/cli/inputs"
	"convoy/cmd/internal/cli/launcher"
	"convoy/cmd/internal/cli/nextsteps"
	"convoy/cmd/internal/cli/outfile"
	"convoy/cmd/internal/cli/progress"
	"convoy/internal/evaluate/cautions"
	"convoy/internal/formats/rundir"
	"convoy/internal/prepare"
	"convoy/internal/prepare/resolve"
	"convoy/internal/system/disk"
	"convoy/internal/system/failpoint"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
	"convoy/train"
)

// trainFlags are the flags of `train`.
type trainFlags struct {
	job              inputs.Job
	sweep            string
	out, resume      string
	workers, threads int
	device           device.Flag
	features         int64
	output           cli.Output
	distributed      bool
	dryRun           bool
	monitor          *monitoring
	loop             parentLoop

	began    time.Time            // the start of the command
	prepared resolve.ReferenceJob // a new job, once it is prepared
}

// Command returns `train`.
func Command() *cobra.Command {
	f := trainFlags{monitor: &monitoring{}, began: time.Now()}
	c := &cobra.Command{
		Use:   "train [FOLDER]",
		Short: "Train or fine-tune a network on this machine",
		Long: `Trains a network on this machine. FOLDER has your images, with one folder for
each class or with a table of labels. Convoy compares a few networks on the
training images, and trains the best one. --effort 2 to 4 spends more time for a
more accurate model. Without arguments it trains a small network on built-in
digits.

FOLDER is the same as --data FOLDER, so it may also be an archive, an s3://
address or a data set's name. To choose the network yourself, add --model. It
starts from its published weights if it has some. --pretrained=false trains from
scratch, and downloads nothing. The teaching sets, which are digits and those of
` + "`data fetch`" + `, train from scratch by default.

Progress goes to stderr and the result to stdout. The run's folder has the model
and everything that --resume needs. Ctrl-C saves the current step and exits;
pressing it again exits immediately.

Settings that have no flag are keys of a job file, which --set can set too.
` + "`coordinator help job-file`" + ` lists them, and explains the defaults.
--dry-run prints all settings of the job and where each comes from. It checks
the job and reads its data, but creates no folder and opens no port.

With --share it prints a command that other machines run to join as workers, at
any time. Add --plan-for N to choose settings that train faster on N machines.

With --distributed, a launcher such as srun, mpirun or a Kubernetes Indexed Job
starts the same command on each node. All nodes must share the folder of --out.
SIGTERM, SIGUSR1 and SIGUSR2 save the current step and stop the run. Repeat the
command to continue it, on any number of nodes.

Training is deterministic: the model does not depend on --workers, --threads,
--device or the number of machines. The command opens no port unless a flag asks
for one.`,
		Example: `  coordinator train
  coordinator train photos
  coordinator train photos --effort 2
  coordinator train photos --dry-run
  coordinator train photos --model resnet18
  coordinator train photos --pretrained=false
  coordinator train photos --model resnet18 --device gpu
  coordinator train photos --weights timm/resnet50.a1_in1k
  coordinator train photos --share --plan-for 4
  srun coordinator train photos --distributed --out runs/a
  coordinator train --workers 4 --out runs/four -o json
  coordinator train --sweep examples/sweep.yaml
  coordinator train --resume runs/four`,
		Args: func(c *cobra.Command, args []string) error { return launcher.ExplainUsage(c, f.takeArgument(args)) },
		RunE: func(c *cobra.Command, _ []string) error { return f.run(c) },
	}
	c.SetFlagErrorFunc(launcher.ExplainUsage)
	f.job.Flags(c.Flags())
	inputs.ParentFlags(c)
	c.Flags().StringVar(&f.sweep, "sweep", "", "run the hyperparameter search in this sweep file, by default with one worker per core")
	c.Flags().IntVar(&f.workers, "workers", 1, "number of data-parallel workers in this process")
	c.Flags().IntVar(&f.threads, "threads", 0, "threads per worker (default: the cores divided by the workers)")
	f.device.Add(c.Flags())
	cli.FeatureMemoryFlag(c.Flags(), &f.features)
	c.Flags().StringVar(&f.out, "out", "", "folder for the run, new or empty (default runs/NAME-N)")
	c.Flags().StringVar(&f.resume, "resume", "", "resume the run in this folder")
	c.Flags().BoolVar(&f.distributed, "distributed", false, "train one run with all tasks that Slurm, mpirun or Kubernetes has started; repeating the command continues it")
	c.Flags().BoolVar(&f.dryRun, "dry-run", false, "print the job's settings and its estimated time, or the sweep's trials, and train nothing")
	progress.Flag(c)
	f.output.Flag(c)
	f.monitor.attach(c)
	f.loop.attach(c, f.monitor)
	help.JobFile.Add(c.Flags(), "sweep", "dry-run")
	help.Performance.Add(c.Flags(), "workers", "threads")
	help.Distributed.Add(c.Flags(), "distributed")
	help.Common(c, "data", "pretrained", "effort", "model", "resize", "epochs", "batch", "lr", "out", "resume", "share", "web")
	return c
}

// takeArgument reads `train FOLDER`.
func (f *trainFlags) takeArgument(args []string) error {
	if len(args) == 0 {
		return nil
	}
	if len(args) > 1 || args[0] == "" {
		return fmt.Errorf("%d arguments: want one folder that holds all images, such as `coordinator train photos`, and flags for everything else", len(args))
	}
	return f.job.TakeData(args[0])
}

// options checks the flags and variables that every kind of run has.
func (f *trainFlags) options(c *cobra.Command) (o train.Options, err error) {
	if f.workers < 1 || f.threads < 0 {
		return o, failure.Usagef("--workers %d --threads %d: want at least 1 worker, and 0 threads (the default) or more", f.workers, f.threads)
	}
	if err := failure.Usage(failpoint.Arm(os.Getenv(failpoint.Variable))); err != nil {
		return o, err
	}
	if err := cli.FromEnvironment(c.Flags(), cli.FeatureMemory); err != nil {
		return o, err
	}
	if filepath.Base(f.resume) == rundir.JobFile { // a job.yaml selects its run
		f.resume = filepath.Dir(f.resume)
	}
	if err := outfile.CheckKept(c, f.newFolder()); err != nil {
		return o, err
	}
	opener := inputs.Opener(c, nil)
	o = train.Options{
		Dir: f.out, Threads: f.threads, FeatureMemory: cmp.Or(f.features, -1), FeatureCache: opener.FeatureCache,
		Fetch: opener.Fetch, PhotoCache: opener.PhotoCache, Cluster: opener.Cluster,
		// The estimate knows only this machine. Its steps would also trigger the failpoints that are meant for the job.
		Estimate: !f.distributed && os.Getenv(failpoint.Variable) == "",
	}
	if c.Flags().Changed("workers") {
		o.Workers = f.workers
	}
	o.Device, err = f.device.Open()
	return o, err
}

func (f *trainFlags) run(c *cobra.Command) error {
	if f.dryRun {
		return f.runDry(c)
	}
	if f.distributed {
		return f.runTask(c)
	}
	o, err := f.options(c)
	if err != nil {
		return err
	}
	launcher.NoteCopies(c, "trains by itself: add --distributed and --out to train one run on all of them")
	l, err := f.monitor.share.open()
	if err != nil {
		return err
	} else if l != nil {
		defer func() { _ = l.Close() }() // the run may have closed it
	}
	share := func(o *train.Options) { o.Share = l }
	if cli.HasParent() && (f.out != "" || f.resume != "") {
		return f.trainOrRepeat(c, o, share)
	}
	return f.train(c.Context(), c, o, share)
}

// newFolder returns the folder in which the command may create a run, or "" if it only resumes one.
// For a dry run, only a folder that --out names counts.
func (f *trainFlags) newFolder() string {
	onlyResumes := f.resume != "" && len(f.job.Overrides()) == 0
	if onlyResumes || f.dryRun {
		return f.out
	}
	return cmp.Or(f.out, rundir.Runs)
}

// train trains or resumes a job or a sweep, and prints the result. share lets other machines help.
func (f *trainFlags) train(ctx context.Context, c *cobra.Command, o train.Options, share func(*train.Options)) error {
	stop, err := f.monitor.start(&o)
	if err != nil {
		return err
	}
	share(&o)
	err = f.trainAndPrint(ctx, c, o)
	stop(ctx, err)
	return err
}

func (f *trainFlags) trainAndPrint(ctx context.Context, c *cobra.Command, o train.Options) error {
	if f.sweep != "" || f.resume != "" && rundir.IsSweep(f.resume) {
		result, err := f.trainSweep(ctx, o)
		if result == nil {
			return err
		}
		reportSweep(ctx, c, result, o)
		result.Cautions = f.concludeCautions(result.Cautions, result.Dir)
		return errors.Join(f.printSweep(c, result), err)
	}
	result, err := f.trainJob(ctx, o)
	if err != nil {
		return err
	}
	if result.Stored {
		f.monitor.print("the run in %s has already finished\n", platform.Quote(result.Dir))
		f.monitor.reporters.ReportFolder(ctx, result.Dir)
	}
	reportRun(ctx, c, result, o)
	result.Cautions = f.concludeCautions(result.Cautions, result.Dir)
	return f.printResult(c, result, f.monitor.saidData && cli.OneStream(c))
}

// concludeCautions returns the cautions that the printed result has. If that result is JSON, the user
// gets them on stderr too, and they include the caution about the file system of dir. The user has seen
// that one at the start, and the run does not store it with its result, because the folder may move.
func (f *trainFlags) concludeCautions(found []cautions.Caution, dir string) []cautions.Caution {
	if f.output != cli.JSON {
		return found
	}
	follow.TellCautions(f.monitor.notes, found)
	return append(found, cautions.Warned(disk.SyncCaution(dir))...)
}

func (f *trainFlags) trainJob(ctx context.Context, o train.Options) (*train.Result, error) {
	switch {
	case f.resume != "" && f.job.File != "":
		return nil, failure.Usagef("--resume continues the run in %s with its own settings: leave out --out and --job", platform.Quote(f.resume))
	case f.resume != "":
		return train.Resume(ctx, f.resume, o, f.job.Overrides()...)
	}
	file, err := f.job.Read()
	if err != nil {
		return nil, err
	}
	show := o.Events
	o.Events = func(e train.Event) {
		if started, is := e.(train.Started); is {
			_ = nextsteps.StoreFlags(started.Dir, &f.job) // without them, advice takes its flags from the job file
		}
		show(e)
	}
	return train.Run(prepare.StoringPrecedent(ctx, &f.prepared), file, o)
}

func (f *trainFlags) trainSweep(ctx context.Context, o train.Options) (*train.SweepResult, error) {
	switch {
	case f.resume != "" && (f.sweep != "" || f.job.File != "" || f.out != "" || len(f.job.Overrides()) > 0):
		return nil, failure.Usagef("--resume continues a sweep with its own settings: leave out --sweep, --job, --out and all settings; to train a trial further, name the trial's folder")
	case f.resume != "":
		return train.ResumeSweep(ctx, f.resume, o)
	}
	sweep, err := f.job.ReadSweep(f.sweep)
	if err != nil {
		return nil, err
	}
	return train.Sweep(ctx, sweep, o)
}
