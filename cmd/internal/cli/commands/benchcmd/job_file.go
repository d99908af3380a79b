package benchcmd

import (
	"cmp"
	"strings"

	"github.com/spf13/cobra"

	"convoy/cmd/internal/cli/help"
	"convoy/cmd/internal/cli/inputs"
	"convoy/internal/job/reading"
	"convoy/internal/lab"
	"convoy/internal/lists"
	"convoy/internal/prepare"
	"convoy/internal/prepare/resolve"
	"convoy/internal/system/failure"
	"convoy/internal/target"
	"convoy/job"
	"convoy/models"
	"convoy/nn"
)

const jobHelp = `--job measures the network of a job file, with its algorithm and precision.
Input size and classes come from the job's data set, which is not read if you
give --input and --classes.`

// jobFile has the flags with which `bench step` and `bench infer` measure a job's network.
type jobFile struct {
	path    string
	input   nn.Shape
	classes int
	kind    target.Kind // of the job that was read
}

func (j *jobFile) flags(c *cobra.Command) {
	c.Flags().StringVar(&j.path, "job", "", "read a job file first; other flags override it")
	c.Flags().Var((*inputs.ImageShape)(&j.input), "input", "with --job: channels, height and width of the network's input, as in 3x32x32")
	c.Flags().IntVar(&j.classes, "classes", 0, "with --job: number of classes")
	help.JobFile.Add(c.Flags(), "input", "classes")
	inputs.OfferedFlags(c)
}

// applyToStep enters the job, if there is one, in the options.
func (j *jobFile) applyToStep(c *cobra.Command, o *lab.StepOptions) error {
	if !c.Flags().Changed("job") {
		return checkWithoutJob(c)
	}
	r, net, err := j.read(c, overrides(c, "model", "batch", "micro-batches", "algorithm", "precision"))
	o.Net, o.Model = net, r.Model
	o.Batch, o.MicroBatches = r.Batch, r.MicroBatches
	o.Direct, o.Precision = r.Algorithm == job.AlgorithmDirect, r.Precision
	return err
}

// applyToInference enters the job, if there is one, in the options.
func (j *jobFile) applyToInference(c *cobra.Command, o *lab.InferOptions) error {
	if !c.Flags().Changed("job") {
		return checkWithoutJob(c)
	}
	sets := overrides(c, "algorithm")
	if o.Model != "" {
		sets = append(sets, "model="+o.Model)
	}
	if o.Precision == job.PrecisionInt16 { // inference's int16 is the forward pass of a job's mixed precision
		sets = append(sets, "precision="+job.PrecisionMixed)
	} else {
		sets = append(sets, overrides(c, "precision")...)
	}
	r, net, err := j.read(c, sets)
	o.Net, o.Model = net, r.Model
	o.Direct = r.Algorithm == job.AlgorithmDirect
	if r.Precision != "" {
		o.Precision = job.PrecisionInt16
	}
	return err
}

func checkWithoutJob(c *cobra.Command) error {
	if name := firstGiven(c, append(readingFlags(), "input", "classes")...); name != "" {
		return failure.Usagef("--%s describes the data of a job: add --job FILE", name)
	}
	return nil
}

// readingFlags returns the names of the flags that say what a data set's files mean.
func readingFlags() []string {
	return lists.Map(new(reading.Reading).Fields(), func(f reading.Field) string { return f.Flag })
}

// overrides returns KEY=VALUE for each of the flags that the command line has.
func overrides(c *cobra.Command, flags ...string) (sets []string) {
	for _, name := range flags {
		if c.Flags().Changed(name) {
			sets = append(sets, strings.ReplaceAll(name, "-", "_")+"="+textOf(c, name))
		}
	}
	return sets
}

// read returns the job's recipe and its network.
func (j *jobFile) read(c *cobra.Command, sets []string) (job.Recipe, *nn.Net, error) {
	if err := inputs.CheckClasses(j.classes); err != nil && c.Flags().Changed("classes") {
		return job.Recipe{}, nil, err
	}
	f, err := prepare.ReadJobFile(j.path, append(sets, inputs.ReadingOverrides(c)...))
	if err == nil {
		f, err = prepare.Opener{}.Configure(c.Context(), f)
	}
	if err != nil {
		return job.Recipe{}, nil, err
	}
	d, err := inputs.DataUnlessDescribed(c, &f)
	if err != nil {
		return job.Recipe{}, nil, failure.Usage(err)
	}
	f = resolve.FillDefaultsUnchecked(f, d)
	j.kind = d.Kind()
	r := j.measurable(f.Recipe(d))
	net, err := models.ForRecipe(r)
	if err != nil {
		return r, nil, failure.Usage(f.Errorf(f.ModelKey(), "%w", err))
	}
	return r, net, nil
}

// measurable returns a recipe with the input and the classes of the flags. It freezes no layer.
func (j *jobFile) measurable(r job.Recipe) job.Recipe {
	r.Weights.Freeze, r.Stages = nil, nil
	r.Data.Name = cmp.Or(r.Data.Name, "of --input and --classes")
	r.Data.Classes = cmp.Or(j.classes, r.Data.Classes)
	if j.input != (nn.Shape{}) {
		r.Input = job.Input{}
		r.Data.Channels, r.Data.Height, r.Data.Width = j.input.C, j.input.H, j.input.W
	}
	return r
}
