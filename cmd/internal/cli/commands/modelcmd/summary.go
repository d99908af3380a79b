package modelcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"convoy/client"
	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/help"
	"convoy/cmd/internal/cli/inputs"
	"convoy/cmd/internal/cli/progress"
	"convoy/cmd/internal/cli/remote"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/prepare"
	"convoy/internal/prepare/resolve"
	"convoy/internal/runs"
	"convoy/internal/system/failure"
	"convoy/internal/system/host"
	"convoy/internal/target"
	"convoy/internal/text"
	"convoy/internal/text/layout"
	"convoy/job"
	"convoy/models"
	"convoy/nn"
)

func listCommand() *cobra.Command {
	var o cli.Output
	return o.With(&cobra.Command{
		Use:   "list",
		Short: "List the built-in models",
		Long: `Lists the built-in models with their input size, their number of parameters for
ten classes, the multiply-adds per image (MACS), the default learning rate, and
the weights that --pretrained downloads.`,
		Example: "  coordinator model list",
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			list := []scoring.Summary{}
			rows := [][]string{{"MODEL", "INPUT", "PARAMETERS", "MACS", "LR", "ABOUT"}}
			for _, m := range models.All() {
				s, err := scoring.Summarize(m, scoring.SummaryOptions{Input: m.Input, Classes: DefaultClasses, Algorithm: job.AlgorithmAuto})
				if err != nil {
					return err
				}
				s.Layers = nil
				list = append(list, s)
				if p := s.Pretrained; p != nil {
					m.Doc += fmt.Sprintf("; --pretrained: %s (%s)", p.Repository, p.Licence)
				}
				rows = append(rows, []string{m.Name, m.Input.String(), text.Grouped(s.Params), text.Grouped(s.MACs), fmt.Sprint(s.Defaults.LR), m.Doc})
			}
			if o == cli.JSON {
				return cli.WriteJSON(c.OutOrStdout(), list)
			}
			return (&layout.Table{Wrapped: []string{"ABOUT"}, Second: "ABOUT"}).Print(c.OutOrStdout(), rows)
		},
	})
}

// summaryFlags are the flags of `model summary`.
type summaryFlags struct {
	scoring.SummaryOptions
	auxiliary bool
	kind      target.Kind // of a job
	values    job.Values  // of a trained network
	targets   []string    // its numeric ones
	published publishedFlags
	cluster   remote.Flags
}

// maxBatch is the same limit as a recipe has.
const maxBatch = 1 << 20

func summaryCommand() *cobra.Command {
	var o cli.Output
	s := summaryFlags{SummaryOptions: scoring.SummaryOptions{Algorithm: job.AlgorithmAuto}}
	c := &cobra.Command{
		Use:   "summary MODEL|JOB.yaml|RUN|JOB",
		Short: "Show a model layer by layer",
		Long: `Shows the layers of a network. Name a built-in model, pretrained weights, a job
file, a run's folder, a checkpoint, an exported model or a cluster's job. A
job's network is shown for that job's data. For a sweep, its winning trial is
used. The name of a built-in model always means that model.

Each line has the shape of the output (channels × height × width), the
parameters, and the multiply-adds for one example (MACS). The layers inside an
Inception, residual or dense block are indented, and the line after them has
the block's output.

The other columns appear if the terminal has room, and always with -o wide. The
receptive field is the side of the square of input pixels that one output value
depends on. The cumulative stride is the product of all strides up to the layer.
ACTIVATIONS is the memory of the output, for one example or for --batch
examples. A layer whose algorithm is "fused" is computed together with the
previous one and has no output in memory. With --batch the command also shows
the memory that training takes.

--plan adds the operators that run in training and in inference, for a network
without frozen layers. Each line has the layers that one operator computes, its
convolution algorithms, and the rewrites (fusions) that made it. A last table
explains the rewrites. One that decides bits changes how results are rounded.`,
		Example: `  coordinator model summary lenet
  coordinator model summary vgg11/4 --input 3x64x64 --classes 100
  coordinator model summary googlenet --auxiliary
  coordinator model summary resnet18 --plan
  coordinator model summary examples/network.yaml
  coordinator model summary runs/lenet-relu-1
  coordinator model summary alexnet --batch 32 -o json`,
		Args: cli.One("a model's name (see `coordinator model list`), a job file, a run or a cluster's job"),
		RunE: func(c *cobra.Command, args []string) error {
			if err := inputs.CheckClasses(s.Classes); err != nil {
				return err
			}
			if c.Flags().Changed("batch") && (s.Batch < 1 || s.Batch > maxBatch) {
				return failure.Usagef("--batch %d: want 1 to %d examples", s.Batch, maxBatch)
			}
			m, err := s.model(c, args[0])
			if err != nil {
				return err
			}
			sum, err := scoring.Summarize(m, s.SummaryOptions)
			if err != nil {
				return failure.Usage(adviseInput(err))
			}
			sum.Bands, sum.Intensity = s.values.Bands.String(), s.values.Intensity.String()
			sum.Targets = s.targets
			return o.Show(c, sum, func(w io.Writer) error { return printSummary(w, sum, s.kind) })
		},
	}
	c.Flags().Var((*inputs.ImageShape)(&s.Input), "input", "channels, height and width of an image, as in 3x32x32 (default: that of the model, or of the job's data)")
	c.Flags().IntVar(&s.Classes, "classes", DefaultClasses, "number of classes (default for a job: that of its data)")
	c.Flags().IntVar(&s.Batch, "batch", 0, "batch size for which to estimate memory")
	c.Flags().BoolVar(&s.Plan, "plan", false, "also show the fused operators that run, and the rewrites that made them")
	c.Flags().BoolVar(&s.auxiliary, "auxiliary", false, "include the model's auxiliary classifiers")
	c.Flags().Var((*cli.Algorithm)(&s.Algorithm), "algorithm", "convolution algorithm: auto or direct")
	c.Flags().Var(cli.JobPrecision(&s.Precision), "precision", "arithmetic of the job: fp32, int16 or mixed (default: its own, else fp32)")
	inputs.OfferedFlags(c)
	s.published.flags(c)
	s.published.backbone = true
	s.cluster.Flags(c, client.DefaultTimeout)
	progress.Flag(c)
	o.Flag(c)
	help.Network.Add(c.Flags(), "auxiliary", "algorithm", "precision")
	help.Common(c, "input", "classes", "batch", "plan", "output")
	return c
}

// adviseInput adds the remedy to an error about the size of the input, and returns other errors as they are.
func adviseInput(err error) error {
	refused, is := errors.AsType[models.InputSizeError](err)
	if !is {
		return err
	}
	return fmt.Errorf("%w; %s", err, refused.Remedy(func(in nn.Shape) string { return "--input " + (*inputs.ImageShape)(&in).String() }))
}

// model finds the model that a name means, and fills in the flags that were not given.
func (s *summaryFlags) model(c *cobra.Command, name string) (models.Model, error) {
	if ext := filepath.Ext(name); ext == ".yaml" || ext == ".yml" {
		m, err := s.ofJobFile(c, name)
		return m, failure.Usage(err)
	}
	r := job.Recipe{Model: name}
	if _, unknown := models.Of(r); unknown != nil {
		var err error
		if r, err = s.recipe(c, name); err == nil {
			err = failure.Usage(s.adopt(c.Flags(), r))
		}
		if _, absent := os.Stat(name); err != nil && absent != nil && !c.Flags().Changed("addr") && !errors.Is(err, failure.ErrUnreachable) { // most likely a mistyped model
			err = errors.Join(unknown, failure.Usagef("it is not a run or a job either: %v", err))
		}
		if err != nil {
			return models.Model{}, err
		}
	} else if err := s.published.unused(name); err != nil {
		return models.Model{}, err
	}
	r.Auxiliary, s.values = r.Auxiliary || s.auxiliary, r.Data.Values
	m, err := models.Of(r)
	s.Input = cmp.Or(s.Input, m.Input)
	return m, failure.Usage(err)
}

// recipe returns that of a trained network.
func (s *summaryFlags) recipe(c *cobra.Command, name string) (r job.Recipe, err error) {
	var t *scoring.Network
	switch base, _, _ := strings.Cut(name, "/"); {
	case s.published.meant(c, name) && !slices.Contains(models.Names(), base): // vgg11/3 is a mistyped model
		t, err = s.published.open(c, name)
	case s.published.unused(name) != nil:
		return r, s.published.unused(name)
	case scoring.IsExport(name):
		t, err = openFile(name)
	default:
		err = s.cluster.WithRun(c, name, func(run runs.Run) error {
			canonical, err := run.Recipe()
			if err == nil {
				r, err = job.ParseRecipe(canonical)
			}
			if err == nil && !r.Data.Kind().Has(target.Classes) {
				s.targets, err = targetsOfRun(c.Context(), run)
			}
			return failure.Usage(err)
		})
	}
	if t != nil {
		r = t.Recipe
		s.targets = t.ClassNames()[:len(t.Decoder().Scales)]
	}
	return r, err
}

// targetsOfRun returns the names of a regression's targets. A checkpoint outside its folder has no manifest.
func targetsOfRun(ctx context.Context, run runs.Run) ([]string, error) {
	if m, err := run.Manifest(ctx); err == nil && m != nil {
		return m.NamesOfClasses(), nil
	}
	path, err := run.Model(ctx, false)
	if err != nil {
		return nil, err
	}
	t, err := openFile(path)
	if err != nil {
		return nil, err
	}
	return t.ClassNames(), nil
}

// ofJobFile opens the job's data only if the flags do not describe it.
func (s *summaryFlags) ofJobFile(c *cobra.Command, path string) (models.Model, error) {
	f, err := prepare.ReadJobFile(path, inputs.ReadingOverrides(c))
	if err == nil {
		f, err = prepare.Opener{}.Configure(c.Context(), f)
	}
	if err != nil {
		return models.Model{}, err
	}
	f.Auxiliary = f.Auxiliary || s.auxiliary
	m, err := resolve.LookupModel(f)
	if err != nil {
		return m, err
	}
	d, err := inputs.DataUnlessDescribed(c, &f)
	if err != nil {
		return m, err
	}
	return m, s.adopt(c.Flags(), resolve.FillDefaultsUnchecked(f, d).Recipe(d))
}

// adopt fills the settings that the flags leave unset from a recipe.
func (s *summaryFlags) adopt(flags *pflag.FlagSet, r job.Recipe) (err error) {
	s.Precision = cmp.Or(s.Precision, r.Precision)
	s.LowRank = r.LowRank
	if !flags.Changed("algorithm") {
		s.Algorithm = r.Algorithm
	}
	if !flags.Changed("classes") {
		s.Classes, s.kind = r.Data.Classes, r.Data.Kind()
	}
	if s.Input == (nn.Shape{}) {
		s.Input, err = models.ShapeOf(r)
	}
	return err
}

func shapeOf(d [3]int) string { return nn.Shape{C: d[0], H: d[1], W: d[2]}.String() }

func printSummary(w io.Writer, s scoring.Summary, kind target.Kind) error {
	out := cli.Printer{To: w}
	out.Printf("%s for images of %s and %d %s\n\n", s.Model, shapeOf(s.Input), s.Classes, kind.Noun(s.Classes))
	rows := [][]string{{"LAYER", "TYPE", "OUTPUT", "PARAMETERS", "MACS", "RECEPTIVE FIELD", "CUMULATIVE STRIDE", "ALGORITHM", "ACTIVATIONS"}}
	examples, total := max(1, s.Batch), 0
	for _, l := range s.Layers {
		total += l.Activations
		rows = append(rows, []string{
			l.Name, strings.Repeat("· ", l.Depth) + l.Layer, shapeOf(l.Output), parameters(l.Params, l.FixedParams), text.Grouped(l.MACs),
			strconv.Itoa(l.ReceptiveField), strconv.Itoa(l.Stride), l.Algorithm, sizeCell(examples * l.Activations),
		})
	}
	rows = append(rows, []string{"total", "", "", parameters(s.Params, s.FixedParams), text.Grouped(s.MACs), "", "", "", sizeCell(examples * total)})
	out.Table(layout.Table{
		Dotted: []string{"LAYER"}, Wrapped: []string{"TYPE"},
		Optional: []string{"ALGORITHM", "CUMULATIVE STRIDE", "ACTIVATIONS", "RECEPTIVE FIELD"},
	}, rows)
	if s.Defaults != nil {
		out.Printf("\ndefaults for batches of 256: %s\n", s.Defaults)
	}
	if p := s.Pretrained; p != nil {
		out.Printf("pretrained weights: %s, licence %s\n", p.Repository, p.Licence)
	}
	if s.Plan != nil {
		printPlan(&out, s.Plan)
	}
	if s.Memory == nil {
		return out.Err
	}
	out.Printf("\nmemory to train on %d examples in %d micro-batches, without the optimizer's and up to 50 MiB for each thread\n\n", s.Batch, job.Default().MicroBatches)
	m := s.Memory
	out.Pairs([][]string{
		{"parameters", sizeCell(m.Parameters)},
		{"gradient", sizeCell(m.Gradient)},
		{"packed weights and scratch", sizeCell(m.Packed)},
		{"activations", sizeCell(m.Activations)},
		{"gradients of activations", sizeCell(m.ActivationGradients)},
		{"total", sizeCell(m.Total)},
	})
	return out.Err
}

func printPlan(out *cli.Printer, p *nn.Plan) {
	listed := func(names []string) string { return strings.Join(slices.Compact(slices.Clone(names)), ", ") }
	operators := func(purpose string, list []nn.Operator) {
		rows := [][]string{{"OPERATOR", "LAYERS", "ALGORITHM", "REWRITES"}}
		for _, o := range list {
			name := strings.Repeat("· ", o.Depth) + strings.Join(o.Types, " + ")
			rows = append(rows, []string{name, listed(o.Layers), listed(o.Algorithms), listed(o.Rewrites)})
		}
		out.Printf("\noperators for %s\n\n", purpose)
		out.Table(layout.Table{Wrapped: rows[0]}, rows)
	}
	operators("training", p.Training)
	operators("inference", p.Inference)
	rows := [][]string{{"REWRITE", "DECIDES BITS", "EFFECT"}}
	for _, r := range p.Rewrites {
		rows = append(rows, []string{r.Name, cmp.Or(text.If(r.DecidesBits, "yes"), "no"), r.Effect})
	}
	out.Printf("\n")
	out.Table(layout.Table{Wrapped: []string{"EFFECT"}}, rows)
}

// parameters writes the number of trained parameters, and of fixed ones if there are any.
func parameters(trained, fixed int) string {
	switch {
	case fixed == 0:
		return text.Grouped(trained)
	case trained == 0:
		return text.Grouped(fixed) + " fixed"
	}
	return text.Grouped(trained) + " + " + text.Grouped(fixed) + " fixed"
}

// sizeCell is empty for 0 bytes.
func sizeCell(n int) string { return text.If(n != 0, host.Bytes(int64(n))) }
