package launcher

import (
	"cmp"
	"fmt"
	"os"
	"runtime"

	"github.com/spf13/cobra"

	"convoy/cmd/internal/cli"
	"convoy/internal/system/host"
	"convoy/internal/text"
)

// KeepToCores limits this process to the cores that Slurm has given it, which is one by default.
func KeepToCores(c *cobra.Command, task Task) {
	if os.Getenv("GOMAXPROCS") != "" {
		return
	}
	cores := host.SlurmCores(os.Getenv)
	if cores > 0 {
		runtime.GOMAXPROCS(min(cores, runtime.GOMAXPROCS(0)))
	}
	switch spare, one := host.SlurmSpareCores(os.Getenv), runtime.GOMAXPROCS(0) == 1; {
	case task.Number > 0:
	case task.Launcher == Mpirun && runtime.NumCPU() == 1:
		cli.Note(c, "this task computes on one core: start one task on each node, with `mpirun --bind-to none`")
	case task.Launcher != Mpirun && spare > 0:
		cli.Note(c, fmt.Sprintf("this task computes on %s, although the job has %d for it: give them to it with `srun --cpus-per-task=%d`",
			cmp.Or(text.If(cores == 1, "one core"), text.NumberOf(cores, "core")), spare, spare))
	case cores > 0 && one:
		cli.Note(c, "this task computes on one core: ask Slurm for more with `srun --cpus-per-task=N`")
	}
}

// ExplainUsage keeps the tasks of one launcher from all printing the same error of the command line.
func ExplainUsage(_ *cobra.Command, err error) error {
	task, unread := ReadTask(os.Getenv)
	if unread != nil {
		return err
	}
	return task.Explain(err)
}

// NoteCopies warns if a launcher has started several copies of a command that is not distributed.
// The advice completes "each of srun's tasks ".
func NoteCopies(c *cobra.Command, advice string) {
	if task, err := ReadTask(os.Getenv); err == nil && task.OneOutput && task.Tasks > 1 && task.Number == 0 {
		cli.Note(c, "each of "+task.Launcher+"'s tasks "+advice)
	}
}
