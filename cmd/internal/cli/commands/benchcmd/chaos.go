package benchcmd

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/help"
	"convoy/cmd/internal/cli/inputs"
	"convoy/cmd/internal/cli/progress"
	"convoy/internal/lab/chaos"
	"convoy/internal/prepare"
	"convoy/internal/system/failure"
	"convoy/internal/text/layout"
)

// kindUsage describes the flag of each kind of fault.
var kindUsage = map[chaos.Kind]string{
	chaos.KillLeader:  "kill the leading coordinator",
	chaos.KillWorker:  "kill a busy worker",
	chaos.KillReplica: "kill a follower: a coordinator that is not the leader",
	chaos.Pause:       "suspend a process for longer than the leader's lease",
	chaos.RestartNATS: "kill NATS and start it again",
	chaos.Partition:   "partition the network: block connections to a process, and on Linux also those from it",
	chaos.Duplicate:   "deliver messages twice and out of order",
	chaos.Corrupt:     "corrupt messages by flipping bits",
	chaos.KillAll:     "kill all coordinators at the same time; off unless you give this flag",
	chaos.KillOwner:   "kill a worker during an all-reduce; off unless you give this flag",
	chaos.LoseDisk:    "kill a coordinator and delete its data folder; off unless you give this flag",
}

// ChaosCommand returns `coordinator chaos`.
func ChaosCommand() *cobra.Command {
	var o chaos.Options
	var sets []string
	var format cli.Output
	kinds := map[chaos.Kind]*bool{}
	var withKeys bool
	c := &cobra.Command{
		Use:   "chaos JOB.yaml",
		Short: "Test fault tolerance by injecting faults into a cluster",
		Long: `Starts a cluster of processes on this machine and runs the job on it. Then it
runs the job again and injects faults. The test passes, with exit code 0, if
both runs end with the same digest (the hash of the model), the ledger has every
step once, and each kind of fault happened as often as --times asks while the
job ran.

By default all kinds of faults are injected except --kill-all, --kill-owner and
--lose-disk. --seed determines the order of the faults and the steps at which
they happen.`,
		Example: `  coordinator chaos examples/lenet.yaml
  coordinator chaos --kill-leader --kill-worker --seed 7 --workers 2 examples/lenet.yaml
  coordinator chaos -o json examples/lenet.yaml | jq .recovery`,
		Args: cli.One("a job file such as examples/lenet.yaml"),
		RunE: func(c *cobra.Command, args []string) error {
			o.Cluster.Insecure = !withKeys
			for _, k := range chaos.All {
				if *kinds[k] {
					o.Kinds = append(o.Kinds, k)
				}
			}
			if err := prepareChaos(c, &o, args[0], append(sets, inputs.ReadingOverrides(c)...)); err != nil {
				return err
			}
			if !progress.Off(c) {
				o.Notify = func(text string) { _, _ = fmt.Fprintln(c.ErrOrStderr(), text) } // a notice is not worth a failure
			}
			r, err := chaos.Run(c.Context(), o)
			if err != nil {
				return err
			}
			err = format.Show(c, r, func(w io.Writer) error { return PrintChaos(w, r) })
			if err == nil && !r.Passed {
				err = errors.New(strings.Join(r.Problems, "; "))
			}
			return err
		},
	}
	flags := c.Flags()
	for _, k := range chaos.All {
		kinds[k] = flags.Bool(string(k), false, kindUsage[k])
		help.Faults.Add(flags, string(k))
	}
	flags.Uint64Var(&o.Seed, "seed", 1, "seed for the order, steps and targets of the faults")
	flags.IntVar(&o.Times, "times", 3, "how often each kind of fault is injected")
	flags.IntVar(&o.Cluster.Replicas, "replicas", 3, "number of coordinators")
	flags.IntVar(&o.Cluster.Workers, "workers", 4, "number of workers")
	flags.IntVar(&o.Cluster.Threads, "threads", 1, "threads per worker")
	flags.BoolVar(&withKeys, "keys", true, "generate keys for all processes, so that they use TLS and admit no other user")
	workerBinFlag(c, &o.Cluster.Worker)
	flags.StringArrayVar(&sets, "set", nil, "override a job key, as KEY=VALUE; may be repeated")
	inputs.OfferedFlags(c)
	progress.Flag(c)
	format.Flag(c)
	help.LocalCluster.Add(flags, "replicas", "workers", "threads", "keys")
	help.JobFile.Add(flags, "set")
	help.Common(c, "kill-worker", "kill-leader", "partition", "times", "seed", "workers", "replicas")
	return c
}

// prepareChaos reads the job and checks the flags.
func prepareChaos(c *cobra.Command, o *chaos.Options, path string, sets []string) error {
	if o.Times < 1 || o.Times > 1000 || o.Cluster.Replicas < 1 || o.Cluster.Workers < 1 || o.Cluster.Threads < 1 {
		return failure.Usagef("--times %d --replicas %d --workers %d --threads %d: want 1 or more of each", o.Times, o.Cluster.Replicas, o.Cluster.Workers, o.Cluster.Threads)
	}
	file, err := prepare.ReadJobFile(path, sets)
	if err != nil {
		return err
	}
	job, err := inputs.Opener(c, nil).Job(c.Context(), file)
	if err != nil {
		return err
	}
	o.Job = job.Submission("", "")
	if o.Cluster.Worker != "" {
		if _, err := os.Stat(o.Cluster.Worker); err != nil {
			return failure.Usagef("--worker-bin: %w: build it with `make build`", err)
		}
	}
	return nil
}

func millis(seconds float64) string { return fmt.Sprintf("%.0f ms", 1000*seconds) }

// PrintChaos prints the report of `chaos`.
func PrintChaos(w io.Writer, r chaos.Report) error {
	rows := [][]string{{"AT", "STEP", "FAULT", "TARGET", "LONGEST WAIT"}}
	for _, e := range r.Timeline {
		rows = append(rows, []string{fmt.Sprintf("%.1f s", e.ElapsedSeconds), fmt.Sprint(e.Step), string(e.Kind), e.Target, millis(e.RecoverySeconds)})
	}
	kinds := [][]string{{"FAULT", "TIMES", "P50", "P99", "MAX"}}
	for _, k := range chaos.All {
		if q, any := r.Recovery[k]; any {
			kinds = append(kinds, []string{string(k), fmt.Sprint(r.Faults[k]), millis(q.P50Seconds), millis(q.P99Seconds), millis(q.MaxSeconds)})
		}
	}
	out := cli.Printer{To: w}
	for _, t := range [][][]string{rows, kinds} {
		out.Table(layout.Table{Wrapped: []string{"TARGET"}}, t)
		out.Printf("\n")
	}
	verdict := "passed: equal digests, no step lost"
	if !r.Passed {
		verdict = "FAILED: " + strings.Join(r.Problems, "; ")
	}
	last := [][]string{
		{"verdict", verdict},
		{"reference", r.ReferenceDigest},
		{"digest", r.Digest},
		{"steps", fmt.Sprintf("%d, %d lost, %d divided among other workers", r.Steps, r.StepsLost, r.Reassigned)},
		{"longest wait", fmt.Sprintf("median %s, 99th percentile %s", millis(r.RecoveryP50Seconds), millis(r.RecoveryP99Seconds))},
		{"undisturbed", fmt.Sprintf("%.1f ms a step, %.1f s in total", 1000*r.StepSeconds, r.ReferenceSeconds)},
		{"disturbed", fmt.Sprintf("%.1f s in total", r.Seconds)},
	}
	if r.Logs != "" {
		last = append(last, []string{"logs", layout.Whole(r.Logs)})
	}
	out.Pairs(last)
	return out.Err
}
