package traincmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/distributed"
	"convoy/cmd/internal/cli/launcher"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
	"convoy/train"
)

// runTask runs this process as one task of a distributed run.
func (f *trainFlags) runTask(c *cobra.Command) error {
	// An engine may repeat its signal, so these stay caught while the step is saved.
	ctx, stop := signal.NotifyContext(c.Context(), platform.Warnings...)
	defer stop()
	task, err := launcher.ReadTask(os.Getenv)
	if err != nil {
		return err
	}
	o, err := f.options(c)
	if err != nil {
		return task.Explain(err)
	}
	t := distributed.Options{
		Task: task, Dir: cmp.Or(f.out, f.resume), Workers: o.Workers, Threads: o.Threads, Device: o.Device, FeatureMemory: max(o.FeatureMemory, 0), Say: f.monitor.say,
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
	launcher.KeepToCores(c, task)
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
	t.CheckRun = func(ctx context.Context) error { return asked.checkJoined(ctx, c, t.Dir) }
	return distributed.Run(ctx, t)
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
