package modelcmd

import (
	"errors"
	"io"
	"os"
	"os/signal"

	"github.com/spf13/cobra"

	"convoy/cmd/internal/cli/help"
	"convoy/cmd/internal/cli/launcher"
	"convoy/internal/system/platform"
)

// taskFlags let the tasks of a launcher share the images of a command.
type taskFlags struct {
	distributed bool

	task   launcher.Task // zero without --distributed
	stderr io.Writer     // the command's own, while this task is silent
}

func (f *taskFlags) flags(c *cobra.Command) {
	c.Flags().BoolVar(&f.distributed, "distributed", false, "divide the images among all tasks that Slurm, mpirun or Kubernetes has started; they write one file")
	help.Distributed.Add(c.Flags(), "distributed")
	c.SetFlagErrorFunc(launcher.ExplainUsage)
	check := c.Args
	c.Args = func(c *cobra.Command, args []string) error { return launcher.ExplainUsage(c, check(c, args)) }
}

// A finalError is the error of a command that has come to its end, such as that of an unreadable file.
// Only one task has it.
type finalError struct{ error }

func (v finalError) Unwrap() error { return v.error }

// asTask calls run, as one of a launcher's tasks if the user has asked for that.
func (f *taskFlags) asTask(c *cobra.Command, run func() error) (err error) {
	if !f.distributed {
		launcher.NoteCopies(c, "reads all images: add --distributed to divide the images among them")
		return run()
	}
	// An engine may repeat its signal, so these stay caught while the results are saved.
	ctx, stop := signal.NotifyContext(c.Context(), platform.Warnings...)
	defer stop()
	c.SetContext(ctx)
	if f.task, err = launcher.ReadTask(os.Getenv); err != nil {
		return err
	}
	if f.task.OneOutput && f.task.Number > 0 { // its notes would repeat those of task 0
		f.stderr = c.ErrOrStderr()
		c.SetErr(io.Discard)
	}
	launcher.KeepToCores(c, f.task)
	if err = run(); errors.As(err, new(finalError)) {
		return err
	}
	return f.task.Explain(err)
}

// speak ends this task's silence.
func (f *taskFlags) speak(c *cobra.Command) {
	if f.stderr != nil {
		c.SetErr(f.stderr)
	}
}
