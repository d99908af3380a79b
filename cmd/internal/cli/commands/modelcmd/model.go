// Package modelcmd implements the commands of `coordinator model`. They parse flags and print: packages evaluate,
// scoring and infer do their work.
//
// resume.go names the settings that must be equal for `predict` and `embed` to reuse results.
package modelcmd

import (
	"errors"
	"os"

	"github.com/spf13/cobra"

	"convoy/client"
	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/device"
	"convoy/cmd/internal/cli/help"
	"convoy/cmd/internal/cli/inputs"
	"convoy/cmd/internal/cli/progress"
	"convoy/cmd/internal/cli/remote"
	"convoy/internal/evaluate"
	"convoy/internal/evaluate/cautions"
	"convoy/internal/evaluate/runmodel"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/formats/classnames"
	"convoy/internal/lists"
	"convoy/internal/notice"
	"convoy/internal/prepare"
	"convoy/internal/prepare/resolve"
	"convoy/internal/runs"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
	"convoy/internal/text/printable"
	"convoy/job"
	"convoy/kernels"
)

// DefaultClasses is the number of classes that a model is shown with.
const DefaultClasses = 10

// Command returns `coordinator model`.
func Command() *cobra.Command {
	c := cli.Group("model", "List models; evaluate, run, serve and export trained ones",
		"`list`"+` and `+"`summary`"+` show the models that a job file or `+"`train --model`"+` can
name. The other commands use a trained network, or export it for other programs.
They compute on this machine, and connect to a cluster only to download from a
job that you name.`)
	help.AddCommands(c, "Prediction", predictCommand(), serveCommand(), exportCommand(), embedCommand())
	help.AddCommands(c, "Evaluation", evalCommand(), compareCommand(), calibrateCommand(), explainCommand(), featuresCommand())
	help.AddCommands(c, "Architecture", listCommand(), summaryCommand(), fetchCommand())
	return c
}

// How to name a trained network, in help texts and in errors.
const (
	networkHelp = `

The network is the newest checkpoint of a run's folder or a cluster's job, a
checkpoint file, or an exported model. A run includes its calibration and its
decision threshold. For a sweep, its winning trial is used.
You can also name pretrained weights: ORG/NAME on Hugging Face, a downloaded
folder, or a built-in model such as resnet18, unless a file or a job has that
name. A bare file of pretrained weights needs --model to name its architecture.`
	aNetwork = "a run's folder, a .safetensors or .onnx file, a cluster's job, a sweep, or published weights"
)

// networkFlags are the flags of the commands that use a trained network.
type networkFlags struct {
	best            bool
	classNames      string
	positive        string      // only some commands have the flag
	device          device.Flag // likewise
	published       publishedFlags
	data            inputs.DataFlags
	cluster         remote.Flags
	calibrates      bool // the command makes a calibration or needs none, so it names no earlier one
	deploys         bool // the command hands the model to other programs, so the model must be finished
	wantsUnfamiliar bool // the command sets unfamiliar images apart, so it says if the model cannot
	reportsCautions bool // the command's result has the cautions about the model, so they are not printed before it
	// needs, if not nil, can refuse the network before the data set is read.
	needs func(*scoring.Network) error
}

func (f *networkFlags) flags(c *cobra.Command) {
	c.Flags().BoolVar(&f.best, "best", false, "use the best epoch's checkpoint")
	c.Flags().StringVar(&f.classNames, "class-names", "", "file of class names, one per line or as JSON (default the network's own)")
	help.Model.Add(c.Flags(), "best", "class-names")
	f.published.flags(c)
	f.data.Flags(c, "the run's own")
	f.cluster.Flags(c, client.DefaultTimeout)
	progress.Flag(c)
}

func (f *networkFlags) positiveFlag(c *cobra.Command) {
	c.Flags().StringVar(&f.positive, "positive", "", "positive class of two, such as the disease (default the model's own)")
}

// setPositive applies --positive, if it is given.
func (f *networkFlags) setPositive(t *scoring.Network) error {
	if f.positive == "" {
		return nil
	}
	return failure.Usage(t.SetPositive(f.positive))
}

// precisionFlag adds --precision to a command that computes with a trained network.
func precisionFlag(c *cobra.Command, precision *string) {
	c.Flags().Var(cli.InferencePrecision(precision), "precision", "arithmetic: fp32, or int16 for 16-bit integer products (default: the network's own)")
	help.Performance.Add(c.Flags(), "precision")
}

// A namedModel is what the arguments and flags of a command name.
type namedModel struct {
	evaluate.Model
	calibrated evaluate.CalibratedJSON // for the command's result
	cautions   []cautions.Caution      // likewise; the user already has them
}

// withModel resolves a name and the flags, and calls do with the resulting model.
func (f *networkFlags) withModel(c *cobra.Command, name string, do func(namedModel) error) error {
	if _, err := f.device.Open(); err != nil { // before any download
		return err
	}
	if err := f.notYetCalibrated(c, name); err != nil {
		return err
	}
	if f.published.meant(c, name) {
		return f.withPublished(c, name, do)
	}
	found := false
	err := f.cluster.WithRun(c, name, func(run runs.Run) error {
		found = true
		if err := f.published.unused(name); err != nil {
			return err
		}
		t, err := f.open(c, run)
		if err == nil {
			err = f.moveToDevice(c, name, t)
		}
		if err != nil {
			return err
		}
		if err := f.complete(c, evaluate.Model{Network: t, Name: name, Run: run, Best: f.best}); err != nil {
			return err
		}
		return f.use(c, name, t, run, do)
	})
	unreachable := !found && errors.As(err, new(*client.UnreachableError)) && !c.Flags().Changed("addr")
	switch {
	case (unreachable || !found && runs.NotFound(err)) && resolve.PinOf(name) != "":
		return f.withPublished(c, name, do)
	case unreachable: // most likely a mistyped path
		return failure.Usagef("%s is not a file or folder%s, and %v", platform.Quote(name), pinHint(name), err)
	}
	return err
}

func (f *networkFlags) withPublished(c *cobra.Command, name string, do func(namedModel) error) error {
	if f.best {
		return failure.Usagef("--best: %s is not a run or a job: leave it out", platform.Quote(name))
	}
	t, err := f.published.open(c, name)
	if err == nil {
		err = f.moveToDevice(c, name, t)
	}
	if err != nil {
		return err
	}
	return f.use(c, name, t, nil, do)
}

// moveToDevice makes the network with a name compute on the device of --device.
func (f *networkFlags) moveToDevice(c *cobra.Command, name string, t *scoring.Network) error {
	gpu, err := f.device.Open()
	t.UseDevice(gpu, func(message string) { note(c, name+": "+message) })
	return err
}

// use gives a network the names and the data set of the flags, and calls do.
func (f *networkFlags) use(c *cobra.Command, name string, t *scoring.Network, run runs.Run, do func(namedModel) error) error {
	if f.classNames != "" {
		names, err := classnames.ReadFile(f.classNames, t.Net.Classes())
		if err != nil {
			return failure.Usagef("--class-names %s: %w", platform.Quote(f.classNames), err)
		}
		t.SetClassNames(names.Names, names.IDs)
	}
	if t.IsPublished() && !t.KnowsNames() && !f.published.backbone {
		note(c, "the weights do not name their classes, so these have numbers: --class-names FILE names them")
	}
	if f.needs != nil {
		if err := f.needs(t); err != nil {
			return err
		}
	}
	set, err := f.data.Open(c, t.Recipe, run, t)
	if err == nil && set != nil {
		err = failure.Usage(t.SetData(set))
	}
	if err != nil {
		return err
	}
	if err := f.setPositive(t); err != nil {
		return err
	}
	m := namedModel{Model: evaluate.Model{Network: t, Name: name, Run: run, Best: f.best, Images: set}}
	if !f.reportsCautions {
		m.cautions = m.Cautions(c.Context())
		warnOf(c, m.cautions)
	}
	if !f.published.backbone && !f.calibrates {
		m.calibrated.CalibratedFile = t.CalibratedFile
		note(c, m.CalibrationNote(c.Context(), f.wantsUnfamiliar))
	}
	return do(m)
}

// open reads a run's model.
func (f *networkFlags) open(c *cobra.Command, run runs.Run) (*scoring.Network, error) {
	t, err := runmodel.Open(c.Context(), run, runmodel.Options{Best: f.best, OptionalData: f.data.Name != "" || f.data.Dir != ""})
	if unreadable, is := errors.AsType[runmodel.UnreadableError](err); is {
		return nil, explainUnreadable(unreadable.Path, err)
	}
	return t, err
}

// complete checks that the command may use a run's model, and chooses the threshold that the model still awaits.
func (f *networkFlags) complete(c *cobra.Command, m evaluate.Model) error {
	if f.deploys {
		if err := m.CheckDeployable(c.Context()); err != nil {
			return err
		}
	}
	if f.calibrates || f.published.backbone || !m.Network.AwaitsThreshold() {
		return nil
	}
	return f.withEvaluator(c, 0, func(e evaluate.Evaluator) error {
		_, err := e.ReachAim(c.Context(), m)
		return err
	})
}

// imageSources returns the places of the images that a command evaluates: the data set of the flags, or else
// those of the models' runs.
func (f *networkFlags) imageSources(of ...runs.Run) (sources []string) {
	if from, _ := f.data.Source(); from.Name != "" || from.Dir != "" { // opening the set reports an error
		return prepare.SourcesOfSet(from)
	}
	for _, run := range of {
		sources = append(sources, runs.Sources(run)...)
	}
	return sources
}

// modelAt returns the model in a regular file, or nil.
func modelAt(path string) *scoring.Network {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return nil
	}
	t, _ := scoring.Open(path) // any other file has nothing to lose
	return t
}

// withEvaluator calls do with an evaluator that prints its notes and its progress.
func (f *networkFlags) withEvaluator(c *cobra.Command, threads int, do func(evaluate.Evaluator) error) error {
	return cli.WithPool(threads, func(pool *kernels.Pool) error {
		return do(evaluate.Evaluator{
			Pool: pool, Opener: inputs.Opener(c, nil), Reading: f.data.Reading.Source(job.Source{}),
			Notify:   func(n notice.Notice) { cli.Tell(c, n) },
			Progress: func(stage, unit string) evaluate.Meter { return progress.Start(c, stage, progress.Unit(unit)) },
		})
	})
}

// prepare is for commands that do not evaluate the data set in the flags. It tells the user how that
// set was used, and finds the thresholds.
func (f *networkFlags) prepare(c *cobra.Command, m evaluate.Model, threads int) error {
	if m.Images != nil {
		cli.Tell(c, m.Network.NamingNote(m.Images.Manifest))
	}
	return f.withEvaluator(c, threads, func(e evaluate.Evaluator) error {
		why, err := e.FindThresholds(c.Context(), m)
		cli.Tell(c, why)
		return err
	})
}

// warnOf prints cautions as warnings.
func warnOf(c *cobra.Command, all []cautions.Caution) {
	cli.Warn(c, lists.Map(all, func(caution cautions.Caution) string { return caution.Text })...)
}

// note prints those notes that are not empty.
func note(c *cobra.Command, notes ...string) {
	for _, n := range notes {
		if n != "" {
			cli.Note(c, printable.Text(n))
		}
	}
}
