// Package benchcmd implements `coordinator chaos` and the commands of `coordinator bench`.
package benchcmd

import (
	"runtime"
	"time"

	"github.com/spf13/cobra"

	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/help"
)

// Command returns `coordinator bench`.
func Command() *cobra.Command {
	return cli.Group("bench", "Benchmark training, inference and scaling",
		"`step`"+` and `+"`kernels`"+` measure a worker's training step and the kernels of each
layer on random data, without a cluster. `+"`infer`"+` measures inference throughput
and latency. `+"`cores`"+` shows what more threads gain. `+"`scaling`"+` measures
distributed training on your cluster, or on clusters that it starts on this
machine. test/bench/README.md describes the method and compares the results with
PyTorch.`,
		scalingCommand(), stepCommand(), inferCommand(), coresCommand(), kernelsCommand())
}

func workerBinFlag(c *cobra.Command, path *string) {
	c.Flags().StringVar(path, "worker-bin", "", "path of the worker executable (default: beside this one, else on PATH, else this one)")
	help.LocalCluster.Add(c.Flags(), "worker-bin")
}

// measurement has the flags that all measurements share.
type measurement struct {
	threads   int
	seconds   float64
	algorithm cli.Algorithm
	output    cli.Output
}

func (r *measurement) flags(c *cobra.Command, seconds float64) {
	c.Flags().IntVar(&r.threads, "threads", runtime.GOMAXPROCS(0), "number of compute threads")
	c.Flags().Float64Var(&r.seconds, "seconds", seconds, "seconds to spend on each result, which is the median of five measurements")
	r.commonFlags(c)
}

func (r *measurement) commonFlags(c *cobra.Command) {
	r.algorithm = "auto"
	c.Flags().Var(&r.algorithm, "algorithm", "convolution algorithm: auto or direct")
	r.output.Flag(c)
}

// time converts --seconds. A value that is out of range stays out of range.
func (r *measurement) time() time.Duration {
	return time.Duration(min(max(r.seconds, -1), 1e6) * float64(time.Second))
}
