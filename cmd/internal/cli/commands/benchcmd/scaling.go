package benchcmd

import (
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"convoy/client"
	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/help"
	"convoy/cmd/internal/cli/inputs"
	"convoy/cmd/internal/cli/outfile"
	"convoy/cmd/internal/cli/progress"
	"convoy/cmd/internal/cli/remote"
	"convoy/internal/formats/jsonout"
	"convoy/internal/formats/picture"
	"convoy/internal/lab"
	"convoy/internal/lab/local"
	"convoy/internal/lists"
	"convoy/internal/runs"
	"convoy/internal/system/failure"
	"convoy/internal/text"
	"convoy/job"
)

// scalingOptions are the flags of `bench scaling`, as they are typed.
type scalingOptions struct {
	o       lab.ScalingOptions
	mode    string
	seconds float64
	plot    string
	output  cli.Output
	links   local.Bandwidths
	local   bool
	cluster remote.Flags

	job      inputs.Job
	jobFlags []string // the names of those that job has added

	accuracy  float64
	calculate bool
	curves    curveFlags
}

func scalingCommand() *cobra.Command {
	var f scalingOptions
	c := &cobra.Command{
		Use:     "scaling [FOLDER] [JOB.yaml|RUN]...",
		Short:   "Measure how distributed training scales with the cluster's size",
		Long:    scalingHelp,
		Example: scalingExamples,
		RunE:    f.run,
	}
	flags := c.Flags()
	f.cluster.Flags(c, client.DefaultTimeout)
	flags.BoolVar(&f.local, "local", false, "start clusters on this machine, even if a cluster is named")
	flags.StringVar(&f.mode, "mode", string(lab.Strong), "scaling mode: strong keeps the total batch size fixed, weak keeps the batch size per worker fixed")
	flags.IntSliceVar(&f.o.Workers, "workers", []int{1, 2}, "worker counts to measure")
	flags.IntSliceVar(&f.o.Replicas, "replicas", []int{1, 3}, "coordinator counts to measure; --to-accuracy takes a single count, and uses 3 unless you give one")
	flags.IntVar(&f.o.Threads, "threads", 1, "threads per worker")
	flags.Float64Var(&f.seconds, "seconds", 10, "duration of each measurement in seconds, after the warm-up")
	flags.StringVar(&f.o.Wire, "wire", "", "number format in which gradients are sent: fp32, the default, or bf16")
	flags.IntVar(&f.o.WireUnit, "wire-unit", 0, "with --wire bf16, the number of micro-batches that are summed before rounding")
	flags.Var(cli.DurationFlag(&f.o.Simulate), "simulate-compute", "let each worker sleep this long in each step instead of computing")
	flags.Var(&f.links, "link-rate", "limit each process to this network bandwidth, such as 100mbit or 1gbit (needs root on Linux); a list has a rate for each worker, or with --to-accuracy for each cluster")
	flags.Var(cli.DurationFlag(&f.o.Delay), "link-delay", "with --link-rate, the one-way latency between processes")
	flags.Float64Var(&f.o.Loss, "packet-loss", 0, "with --link-rate, the `percent` of packets that are lost (needs nftables)")
	flags.Float64Var(&f.accuracy, "to-accuracy", 0, "estimate the time until the named jobs reach this accuracy, a `fraction` such as 0.9; for regression, this R²")
	flags.IntSliceVar(&f.curves.localSteps, "local-steps", nil, "the job's local_steps; --to-accuracy takes a list, and trains each job file with each")
	flags.StringVar(&f.curves.folder, "runs", "runs", "with --to-accuracy, the `folder` that keeps the runs")
	flags.BoolVar(&f.calculate, "calculate", false, "with --to-accuracy, calculate the communication time instead of measuring it on clusters")
	f.addJobFlags(flags)
	workerBinFlag(c, &f.o.Worker)
	flags.StringVar(&f.plot, "plot", "", "SVG or PNG file for a chart of the results")
	outfile.Flag(c)
	progress.Flag(c)
	f.output.Flag(c)
	help.Measurement.Add(flags, "seconds", "simulate-compute", "wire", "wire-unit")
	help.LocalCluster.Add(flags, "replicas", "threads", "link-rate", "link-delay", "packet-loss")
	help.Accuracy.Add(flags, "to-accuracy", "local-steps", "runs", "calculate")
	help.Common(c, "data", "pretrained", "model", "workers", "addr", "local", "mode", "plot", "output")
	return c
}

func (f *scalingOptions) run(c *cobra.Command, args []string) error {
	f.o.Mode = lab.ScalingMode(f.mode)
	f.o.Time = time.Duration(min(max(f.seconds, 0), 1e6) * float64(time.Second))
	args, err := f.takeFolder(args)
	if err != nil {
		return err
	}
	if f.job.File != "" {
		args = append(args, f.job.File)
	}
	local, err := f.startsClusters(c)
	if err != nil {
		return err
	}
	name := firstGiven(c, "runs", "calculate")
	switch {
	case c.Flags().Changed("to-accuracy"):
		return f.toAccuracy(c, args)
	case name != "":
		return failure.Usagef("--%s applies only with --to-accuracy: add that flag, or leave this one out", name)
	case len(args) > 1:
		return failure.Usagef("%d jobs: name one, or add --to-accuracy", len(args))
	case len(f.curves.localSteps) > 1:
		return failure.Usagef("--local-steps: give one number, or add --to-accuracy")
	case len(f.links.Distinct()) > 1:
		f.o.Link, f.o.WorkerLinks = f.links[0], f.links
	case len(f.links) > 0:
		f.o.Link = f.links[0]
	}
	file, err := f.readJob(c, args)
	if err != nil {
		return err
	}
	plot, err := outfile.ClaimPicture(c, f.plot, picture.Formats, args...)
	if err != nil {
		return err
	}
	if local {
		return f.throughput(c, file, plot)
	}
	return f.cluster.WithProgress(c, func(cl *client.Client) (err error) {
		if f.o.Existing, err = lab.InspectCluster(c.Context(), cl); errors.As(err, new(*client.UnreachableError)) {
			return fmt.Errorf("%w; add --local to start a cluster on this machine instead", err)
		} else if err != nil {
			return err
		}
		f.o.Existing.Owner, f.o.Existing.Note = cli.UserName(), func(note string) { cli.Note(c, note) }
		return f.throughput(c, file, plot)
	})
}

// startsClusters reports whether the command starts its own clusters instead of using the user's.
func (f *scalingOptions) startsClusters(c *cobra.Command) (bool, error) {
	name := firstGiven(c, "replicas", "threads", "link-rate", "link-delay", "packet-loss", "worker-bin", "to-accuracy")
	if f.local {
		name = "local"
	}
	if !c.Flags().Changed("addr") {
		return name != "" || c.Flags().Changed("simulate-compute") || !f.cluster.Named(), nil
	}
	if name != "" {
		return false, failure.Usagef("--%s is for clusters that the command starts on this machine, and --addr names another: leave one out", name)
	}
	return false, nil
}

// firstGiven returns the first of some flags that the command line has, or "".
func firstGiven(c *cobra.Command, names ...string) string {
	return lists.Find(names, c.Flags().Changed)
}

// throughput measures the images/s of each size. file is nil for the job on generated images.
func (f *scalingOptions) throughput(c *cobra.Command, file *job.File, plot *outfile.PictureFile) error {
	o, where := f.o, "clusters of processes on this machine"
	everySize := o.Existing != nil && !c.Flags().Changed("workers")
	if everySize {
		o.Workers = o.Sizes()
	}
	if err := o.CheckClusters(); err != nil { // before the data set, which can take minutes
		return failure.Usage(err)
	}
	if o.Existing != nil {
		where = fmt.Sprintf("%s at %s", o.Existing, f.cluster.Address)
	}
	progress.Printf(c, "measuring %s\n", where)
	if file != nil {
		opener := inputs.Opener(c, &f.cluster)
		opener.ClusterData = o.Existing != nil
		j, err := opener.Job(c.Context(), *file)
		if err != nil {
			return err
		}
		defer j.Close()
		o.Subject = lab.SubjectOf(j)
		if j.Choice != nil {
			cli.Note(c, "model auto has chosen "+runs.ModelChoiceOf(j.Choice).Winner())
		}
		if len(j.Folds) > 0 {
			cli.Note(c, fmt.Sprintf("the job has %d folds: the first one is measured", len(j.Folds)))
		}
		if everySize {
			o.Workers = o.Sizes() // the job may occupy fewer
		}
	}
	if err := o.Check(); err != nil {
		return failure.Usage(err)
	}
	for _, w := range o.Warnings() {
		cli.Note(c, w)
	}
	o.WithTrainCluster = withTrainCluster
	r, err := lab.Scaling(c.Context(), o, func(p lab.ScalingPoint) {
		progress.Printf(c, "%s: %s images/s (%s to %s)\n", p.Size(), text.Significant(p.ImagesPerSec), text.Significant(p.Min), text.Significant(p.Max))
		if p.AddedWhy != "" {
			cli.Note(c, "the leader added the sums, because "+p.AddedWhy)
		}
	})
	if len(r.Points) == 0 {
		return err
	}
	if r.Mode == lab.Strong && !r.OneHash {
		err = errors.Join(err, fmt.Errorf("the runs have different digests after %d steps: a machine computes wrongly, or the programs are of different releases", r.Points[0].DigestStep))
	}
	if f.output == cli.JSON {
		err = errors.Join(err, jsonout.Line(c.OutOrStdout(), r))
	} else {
		err = errors.Join(err, PrintScaling(c.OutOrStdout(), r))
	}
	return errors.Join(err, draw(plot, scalingPicture(r)))
}
