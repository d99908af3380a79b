// Package benchcmd has `coordinator chaos` and the commands of `coordinator bench`.
package benchcmd

import (
	"runtime"
	"time"

	"github.com/spf13/cobra"

	"convoy/internal/cli"
)

// Command returns `coordinator bench`.
func Command() *cobra.Command {
	return cli.Group("bench", "Measure how fast this machine trains and predicts",
		`step and kernels measure a worker's training step and the kernels of each layer
on random data, without a cluster. infer measures prediction. scaling starts
clusters on this machine. bench/README.md describes the method and compares some
machines with PyTorch.`,
		stepCommand(), kernelsCommand(), inferCommand(), scalingCommand())
}

func workerBinFlag(c *cobra.Command, path *string) {
	c.Flags().StringVar(path, "worker-bin", "", "path of the program worker (default: beside this one, else on PATH)")
}

// measurement has the flags that all measurements share.
type measurement struct {
	threads   int
	seconds   float64
	algorithm cli.Algorithm
	output    cli.Output
}

func (r *measurement) flags(c *cobra.Command, seconds float64) {
	c.Flags().IntVar(&r.threads, "threads", runtime.GOMAXPROCS(0), "threads that compute")
	c.Flags().Float64Var(&r.seconds, "seconds", seconds, "time for each figure, the median of five measurements")
	r.algorithm = "auto"
	c.Flags().Var(&r.algorithm, "algorithm", "algorithm of convolutions: auto, or direct")
	r.output.Flag(c)
}

// time converts --seconds. A value that is out of range stays out of range.
func (r *measurement) time() time.Duration {
	return time.Duration(min(max(r.seconds, -1), 1e6) * float64(time.Second))
}
