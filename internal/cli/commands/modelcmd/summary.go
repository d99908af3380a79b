package modelcmd

import (
	"context"
	"fmt"
	"io"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"convoy/internal/cli"
	"convoy/internal/jobs/resolve"
	"convoy/internal/jobs/source"
	"convoy/internal/system/failure"
	"convoy/internal/text"
	"convoy/internal/text/layout"
	"convoy/job"
	"convoy/models"
	"convoy/nn"
)

// summaryOptions are the flags of `model summary`.
type summaryOptions struct {
	input     nn.Shape
	classes   int
	batch     int // 0 if not given
	auxiliary bool
	algorithm cli.Algorithm
}

// The same limits as a recipe has.
const (
	maxClasses = 1 << 16
	maxValues  = 1 << 26
	maxBatch   = 1 << 20
)

func modelSummaryCommand() *cobra.Command {
	var o cli.Output
	var input imageShape
	s := summaryOptions{algorithm: "auto"}
	c := &cobra.Command{
		Use:   "summary MODEL|JOB.yaml",
		Short: "Show a model layer by layer",
		Long: `Shows the layers of a model, or of a job file's network for that job's data.
Each line has the shape of the output (channels × height × width), the
parameters, the multiply-adds for one example (MACS), the receptive field in
pixels (FIELD) and its stride, the algorithm, and the memory of the output
(ACTIVATIONS) for one example or for --batch examples. A layer whose algorithm
is "fused" is computed together with the previous one and has no output in
memory. With --batch the command also shows the memory that training takes.`,
		Example: `  coordinator model summary lenet
  coordinator model summary vgg11/4 --input 3x64x64 --classes 100
  coordinator model summary googlenet --auxiliary
  coordinator model summary examples/network.yaml
  coordinator model summary alexnet --batch 32 -o json`,
		Args: cli.One("a model's name (see `coordinator model list`) or a job file"),
		RunE: func(c *cobra.Command, args []string) error {
			s.input = nn.Shape(input)
			if err := s.check(c.Flags()); err != nil {
				return failure.Usage(err)
			}
			m, err := s.model(c.Context(), args[0], c.Flags())
			if err != nil {
				return failure.Usage(err)
			}
			sum, err := summaryOf(m, s)
			if err != nil {
				return failure.Usage(err)
			}
			if o == cli.JsonOutput {
				return cli.WriteJSON(c.OutOrStdout(), sum)
			}
			return printSummary(c.OutOrStdout(), sum)
		},
	}
	c.Flags().Var(&input, "input", "channels, height and width of an image, as in 3x32x32 (default: that of the model, or of the job's data)")
	c.Flags().IntVar(&s.classes, "classes", DefaultClasses, "number of classes (default for a job file: that of its data)")
	c.Flags().IntVar(&s.batch, "batch", 0, "number of examples to show the memory for")
	c.Flags().BoolVar(&s.auxiliary, "auxiliary", false, "include the model's auxiliary classifiers")
	c.Flags().Var(&s.algorithm, "algorithm", "algorithm of convolutions: auto, or direct")
	o.Flag(c)
	return c
}

func (s *summaryOptions) check(flags *pflag.FlagSet) error {
	switch {
	case s.classes < 2 || s.classes > maxClasses:
		return fmt.Errorf("--classes %d: want 2 to %d", s.classes, maxClasses)
	case flags.Changed("batch") && (s.batch < 1 || s.batch > maxBatch):
		return fmt.Errorf("--batch %d: want 1 to %d examples", s.batch, maxBatch)
	}
	return nil
}

// model finds the model of a name or a job file, and fills in the flags that were not given.
func (s *summaryOptions) model(ctx context.Context, name string, flags *pflag.FlagSet) (models.Model, error) {
	if ext := filepath.Ext(name); ext == ".yaml" || ext == ".yml" {
		return s.ofJob(ctx, name, flags)
	}
	m, err := models.Of(job.Recipe{Model: name, Auxiliary: s.auxiliary})
	if s.input == (nn.Shape{}) {
		s.input = m.Input
	}
	return m, err
}

// ofJob opens the job's data only if the flags do not describe it.
func (s *summaryOptions) ofJob(ctx context.Context, path string, flags *pflag.FlagSet) (models.Model, error) {
	f, err := source.ReadJobFile(path, nil)
	if err != nil {
		return models.Model{}, err
	}
	f.Auxiliary = f.Auxiliary || s.auxiliary
	if !flags.Changed("algorithm") {
		s.algorithm = cli.Algorithm(f.Algorithm)
	}
	m, err := resolve.Model(f)
	if err != nil {
		return m, err
	}
	if s.input != (nn.Shape{}) && flags.Changed("classes") {
		return m, nil
	}
	set, err := source.Opener{}.Data(ctx, &f)
	if err != nil {
		return m, fmt.Errorf("%w; or give --input and --classes", err)
	}
	recipe := f.Recipe(set.Manifest.ForRecipe())
	if !flags.Changed("classes") {
		s.classes = recipe.Data.Classes
	}
	if s.input == (nn.Shape{}) {
		s.input, err = models.ShapeOf(recipe)
	}
	return m, err
}

// imageShape is the --input flag.
type imageShape nn.Shape

func (s *imageShape) Type() string { return "CxHxW" }

func (s *imageShape) String() string {
	if *s == (imageShape{}) {
		return ""
	}
	return strings.ReplaceAll(nn.Shape(*s).String(), "×", "x")
}

func (s *imageShape) Set(text string) error {
	var sizes []int
	values := 1
	for word := range strings.SplitSeq(strings.ReplaceAll(text, "×", "x"), "x") {
		n, err := strconv.Atoi(word)
		if err != nil || n < 1 {
			return fmt.Errorf("want channels, height and width, as in 3x32x32")
		}
		if n > maxValues/values {
			return fmt.Errorf("want at most %d values", maxValues)
		}
		values *= n
		sizes = append(sizes, n)
	}
	if len(sizes) != 3 {
		return fmt.Errorf("want channels, height and width, as in 3x32x32")
	}
	*s = imageShape{C: sizes[0], H: sizes[1], W: sizes[2]}
	return nil
}

// Summary is what `model summary -o json` prints.
type Summary struct {
	Model       string         `json:"model"`
	Input       [3]int         `json:"input"` // channels, height, width
	Classes     int            `json:"classes"`
	Algorithm   string         `json:"algorithm"` // auto or direct
	Params      int            `json:"params"`    // that are trained
	FixedParams int            `json:"fixed_params"`
	MACs        int            `json:"macs"`
	Layers      []layerSummary `json:"layers,omitempty"`
	Batch       int            `json:"batch,omitempty"`
	Memory      *memorySummary `json:"memory,omitempty"`
	Defaults    *defaults      `json:"defaults,omitempty"` // of a named model
}

// defaults are the values of a job without a learning rate, named like the job file's keys.
type defaults struct {
	LR        float32 `json:"optimizer.lr"` // for a batch of 256
	Momentum  float32 `json:"optimizer.momentum"`
	ClipNorm  float32 `json:"optimizer.clip_norm"`
	Schedule  string  `json:"schedule.type"`
	Init      string  `json:"model.init"`
	Normalize string  `json:"input.normalize"`
}

func (d defaults) String() string {
	return fmt.Sprintf("optimizer.lr %g, optimizer.momentum %g, optimizer.clip_norm %g, schedule %s, model.init %s, input.normalize %s",
		d.LR, d.Momentum, d.ClipNorm, d.Schedule, d.Init, d.Normalize)
}

type layerSummary struct {
	Name           string `json:"name"`
	Type           string `json:"type"`
	Layer          string `json:"layer" common:"description"` // with its settings
	Output         [3]int `json:"output"`                     // channels, height, width
	Params         int    `json:"params"`
	FixedParams    int    `json:"fixed_params"`
	MACs           int    `json:"macs"`
	ReceptiveField int    `json:"receptive_field"`
	Stride         int    `json:"stride"`
	Algorithm      string `json:"algorithm"`                             // "" if there is no choice
	Activations    int    `json:"activations" common:"activation_bytes"` // bytes of the output for one example; 0 if it is not stored
}

// memorySummary is in bytes.
type memorySummary struct {
	Parameters          int `json:"parameters" common:"parameter_bytes"`
	Gradient            int `json:"gradient" common:"gradient_bytes"`
	Packed              int `json:"packed" common:"packed_bytes"`
	Activations         int `json:"activations" common:"activation_bytes"`
	ActivationGradients int `json:"activation_gradients" common:"activation_gradient_bytes"`
	Total               int `json:"total" common:"total_bytes"`
}

// bytesPerValue is the size of a float32.
const bytesPerValue = 4

func summaryOf(m models.Model, o summaryOptions) (Summary, error) {
	net, err := m.Build(o.classes, o.input, nn.Options{Direct: o.algorithm.Direct()})
	if err != nil {
		return Summary{}, fmt.Errorf("model %s: %w", m.Name, err)
	}
	s := Summary{
		Model: m.Name, Input: dims(o.input), Classes: net.Classes(), Algorithm: o.algorithm.String(),
		Params: net.NumParams() - net.NumStatistics(), MACs: net.MACs(), Batch: o.batch,
	}
	if m.Name != job.Listed {
		own := job.DefaultsFor(m.Name, job.Data{})
		s.Defaults = &defaults{own.LR, own.Momentum, own.ClipNorm, own.Schedule, own.Init, own.Normalize}
	}
	for _, l := range net.Layers() {
		activations := bytesPerValue * l.Out.Len()
		if l.Algorithm == "fused" {
			activations = 0
		}
		s.FixedParams += l.Fixed
		s.Layers = append(s.Layers, layerSummary{
			l.Name, l.Type, l.Layer, dims(l.Out), l.Params, l.Fixed, l.MACs, l.ReceptiveField, l.Stride, l.Algorithm, activations,
		})
	}
	if o.batch > 0 {
		b := net.Memory(o.batch, job.Default().MicroBatches)
		form := job.Recipe{Batch: o.batch}.WithFactors(net.Layout()).Form(net.Layout())
		b.Gradient = 4 * form.Len(o.batch)
		s.Memory = &memorySummary{b.Parameters, b.Gradient, b.Packed, b.Activations, b.Gradients, b.Total()}
	}
	return s, nil
}

func dims(s nn.Shape) [3]int { return [3]int{s.C, s.H, s.W} }

func shapeOf(d [3]int) string { return nn.Shape{C: d[0], H: d[1], W: d[2]}.String() }

func printSummary(w io.Writer, s Summary) error {
	if _, err := fmt.Fprintf(w, "%s for images of %s and %d classes\n\n", s.Model, shapeOf(s.Input), s.Classes); err != nil {
		return err
	}
	rows := [][]string{{"LAYER", "TYPE", "OUTPUT", "PARAMETERS", "MACS", "FIELD", "STRIDE", "ALGORITHM", "ACTIVATIONS"}}
	examples, total := max(1, s.Batch), 0
	for _, l := range s.Layers {
		total += l.Activations
		rows = append(rows, []string{
			l.Name, l.Layer, shapeOf(l.Output), parameters(l.Params, l.FixedParams), text.Grouped(l.MACs),
			strconv.Itoa(l.ReceptiveField), strconv.Itoa(l.Stride), l.Algorithm, bytesOf(examples * l.Activations),
		})
	}
	rows = append(rows, []string{"total", "", "", parameters(s.Params, s.FixedParams), text.Grouped(s.MACs), "", "", "", bytesOf(examples * total)})
	if err := (&layout.Table{Wrapped: []string{"TYPE"}, Second: "FIELD"}).Print(w, rows); err != nil {
		return err
	}
	if s.Defaults != nil {
		if _, err := fmt.Fprintf(w, "\ndefaults for batches of 256: %s\n", s.Defaults); err != nil {
			return err
		}
	}
	if s.Memory == nil {
		return nil
	}
	if _, err := fmt.Fprintf(w, "\nmemory to train on %d examples in %d micro-batches, without the optimizer's and up to 50 MiB for each thread\n\n", s.Batch, job.Default().MicroBatches); err != nil {
		return err
	}
	m := s.Memory
	return layout.Pairs(w, [][]string{
		{"parameters", text.Mebibytes(m.Parameters)},
		{"gradient", text.Mebibytes(m.Gradient)},
		{"packed weights and scratch", text.Mebibytes(m.Packed)},
		{"activations", text.Mebibytes(m.Activations)},
		{"gradients of activations", text.Mebibytes(m.ActivationGradients)},
		{"total", text.Mebibytes(m.Total)},
	})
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

// bytesOf writes a size in MiB, and 0 as "".
func bytesOf(n int) string {
	switch {
	case n == 0:
		return ""
	case n < 1<<10:
		return fmt.Sprintf("%d B", n)
	case n < 1<<20:
		return fmt.Sprintf("%.1f KiB", float64(n)/(1<<10))
	}
	return text.Mebibytes(n)
}
