package traincmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"runtime"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/distributed"
	"convoy/internal/system/failure"
	"convoy/internal/system/host"
	"convoy/internal/system/platform"
	"convoy/internal/text"
	"convoy/train"
)

// runTask runs this process as one task of a distributed run.
func (f *trainFlags) runTask(c *cobra.Command) error {
	// An engine may repeat its signal, so these stay caught while the step is saved.
	ctx, stop := signal.NotifyContext(c.Context(), platform.Warnings...)
	defer stop()
	task, err := distributed.ReadTask(os.Getenv)
	if err != nil {
		return err
	}
	o, err := f.options(c)
	if err != nil {
		return task.Explain(err)
	}
	t := distributed.Options{
		Task: task, Dir: cmp.Or(f.out, f.resume), Workers: o.Workers, Threads: o.Threads, FeatureMemory: max(o.FeatureMemory, 0), Say: f.monitor.say,
	}
	if t.Host, err = f.checkTask(); err != nil {
		return task.Explain(err)
	}
	asked, err := f.request()
	if err == nil {
		err = asked.checkWorkers(t.Dir, task.Tasks*cmp.Or(o.Workers, 1))
	}
	if err != nil {
		return task.Explain(err)
	}
	keepToCores(c, task)
	t.Train = func(ctx context.Context, share func(*train.Options)) error {
		now, o := *f, o
		if repeats, err := asked.repeats(ctx, c, t.Dir); err != nil {
			return err
		} else if repeats && f.out != "" {
			now, o.Dir = trainFlags{resume: t.Dir, output: f.output, monitor: f.monitor}, ""
		}
		err := now.train(ctx, c, o, share)
		if errors.Is(err, train.ErrInterrupted) {
			err = fmt.Errorf("%w; repeating this command also continues the run", err)
		}
		return err
	}
	return distributed.Run(ctx, t)
}

// keepToCores limits this process to the cores that Slurm has given it, which is one by default.
func keepToCores(c *cobra.Command, task distributed.Task) {
	if os.Getenv("GOMAXPROCS") != "" {
		return
	}
	cores := host.SlurmCores(os.Getenv)
	if cores > 0 {
		runtime.GOMAXPROCS(min(cores, runtime.GOMAXPROCS(0)))
	}
	switch spare, one := host.SlurmSpareCores(os.Getenv), runtime.GOMAXPROCS(0) == 1; {
	case task.Number > 0:
	case task.Launcher == distributed.Mpirun && runtime.NumCPU() == 1:
		cli.Note(c, "this task computes on one core: start one task on each node, with `mpirun --bind-to none`")
	case task.Launcher != distributed.Mpirun && spare > 0:
		cli.Note(c, fmt.Sprintf("this task computes on %s, although the job has %d for it: give them to it with `srun --cpus-per-task=%d`",
			cmp.Or(text.If(cores == 1, "one core"), text.NumberOf(cores, "core")), spare, spare))
	case cores > 0 && one:
		cli.Note(c, "this task computes on one core: ask Slurm for more with `srun --cpus-per-task=N`")
	}
}

// explainUsage keeps the tasks of one launcher from all printing the same error of the command line.
func explainUsage(_ *cobra.Command, err error) error {
	task, unread := distributed.ReadTask(os.Getenv)
	if unread != nil {
		return err
	}
	return task.Explain(err)
}

// checkTask checks the flags that mean something else with --distributed, and returns the host of
// --listen.
func (f *trainFlags) checkTask() (string, error) {
	s := f.monitor.share
	switch {
	case f.out == "" && f.resume == "":
		return "", failure.Usagef("--distributed needs --out: name a folder that all nodes share, such as runs/a")
	case f.out == "" && slices.ContainsFunc(f.job.Overrides(), func(o string) bool { return strings.HasPrefix(o, "epochs=") }):
		return "", failure.Usagef("--distributed --resume with --epochs needs --out: name a folder in which to train the finished run further")
	case s.on || s.advertise != "":
		return "", failure.Usagef("--distributed finds its machines by itself: leave out --share and --advertise")
	case s.listen == "":
		return "", nil
	}
	address, port, err := cli.HostPort("--listen", s.listen)
	if err == nil && port != 0 {
		err = failure.Usagef("--listen %s: with --distributed the tasks take free ports: give the port 0", s.listen)
	}
	return address, err
}

// noteIdleTasks warns if a launcher has started several copies of a command that is not distributed.
func noteIdleTasks(c *cobra.Command) {
	if task, err := distributed.ReadTask(os.Getenv); err == nil && task.OneOutput && task.Tasks > 1 && task.Number == 0 {
		cli.Note(c, "each of "+task.Launcher+"'s tasks trains by itself: add --distributed and --out to train one run on all of them")
	}
}
