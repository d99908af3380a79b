package modelcmd

import (
	"errors"

	"github.com/spf13/cobra"

	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/help"
	"convoy/cmd/internal/cli/inputs"
	"convoy/cmd/internal/cli/outfile"
	"convoy/internal/evaluate"
	"convoy/internal/formats/rundir"
	"convoy/internal/hub"
	"convoy/internal/prepare"
	"convoy/internal/prepare/resolve"
)

// compareFlags are the flags of `model compare`.
type compareFlags struct {
	networkFlags
	picture string
	threads int
	output  cli.Output
}

func compareCommand() *cobra.Command {
	f := compareFlags{networkFlags: networkFlags{reportsCautions: true}}
	c := &cobra.Command{
		Use:   "compare OLD NEW",
		Short: "Test whether a new model is better than an old one",
		Long: `Scores two networks on the same images, and shows which ones the new network has
gained and lost. An image of a class that a network lacks counts as its mistake.
A multi-label answer is right if all its labels are. Use
` + "`coordinator job compare`" + ` for the settings and curves of runs, and
` + "`coordinator job diff`" + ` to find the step at which two runs diverge.

The images are the test split of --data, or all if it has none. Those that have
trained or validated either network are left out, with the rest of their groups.
So --data may be the training folder after it has grown. Its files are read with
the flags for labels of NEW's run, where those fit.

Without --data, two runs are compared on their test images, which must be the same.
A run with --folds answers for its own images by the fold that held each out. That
applies without --data, which then means NEW's folder, and if no other image is left.

An exact paired test says whether chance explains the difference: McNemar's, or
for groups such as patients a permutation test of whole groups. The verdict is
better, worse or unclear, at the 5 % level. It does not change the exit code.

If a model has a positive class, its sensitivity and specificity are tested too.
A model that gains one and loses the other is not called better or worse: the
result names that trade-off, and the verdict is unclear.

Two regression models need the same targets. A paired t-test compares their
absolute errors, and the images whose error changed most are shown.` + networkHelp + `
--model, --weights-key, --set and --class-names apply to the pretrained weights,
and --best to runs and jobs.`,
		Example: `  coordinator model compare runs/pets-1 runs/pets-2 --data pets
  coordinator model compare runs/folds runs/folds-corrected
  coordinator model compare served.onnx runs/pets-2 --data new-photos --picture changes.png
  coordinator model compare runs/skin-1 runs/skin-2 --data scans --group-column patient -o json`,
		Args: cli.Arguments(2, 2, "two, the old and the new model, each "+aNetwork),
		RunE: func(c *cobra.Command, args []string) error { return f.run(c, args) },
	}
	c.Flags().StringVar(&f.picture, "picture", "", "PNG file for the images that were gained and lost")
	c.Flags().IntVar(&f.threads, "threads", 0, "number of compute threads (default: one for each core)")
	f.flags(c)
	f.device.Add(c.Flags())
	f.positiveFlag(c)
	c.Flag("data").Usage = "name, folder or s3://bucket/prefix of the labelled images"
	outfile.Flag(c)
	f.output.Flag(c)
	help.Performance.Add(c.Flags(), "threads")
	help.Common(c, "data", "picture", "positive", "group-column", "group-pattern", "best", "output")
	return c
}

func (f *compareFlags) run(c *cobra.Command, names []string) error {
	from, err := f.data.Source()
	if err != nil {
		return err
	}
	album, err := outfile.ClaimPicture(c, f.picture, outfile.OnlyPNG, names[0], names[1], from.Name, from.Dir)
	if err != nil {
		return err
	}
	return f.withContender(c, names, 0, func(older namedModel) error {
		return f.withContender(c, names, 1, func(newer namedModel) error {
			album.DerivedFrom(f.imageSources(older.Run, newer.Run)...)
			return f.withEvaluator(c, f.threads, func(e evaluate.Evaluator) error {
				r, err := e.Compare(c.Context(), older.Model, newer.Model, from)
				if err != nil {
					return err
				}
				return errors.Join(f.show(c, compared{r}, album), r.Close())
			})
		})
	})
}

// show draws the picture, if there is one, and prints the result.
func (f *compareFlags) show(c *cobra.Command, r compared, album *outfile.PictureFile) error {
	if album != nil {
		if err := r.draw(album); err != nil {
			return err
		}
	}
	if f.output == cli.JSON {
		return cli.WriteJSON(c.OutOrStdout(), r.JSON())
	}
	return r.print(c.OutOrStdout())
}

// withContender opens one of the two networks. A flag that suits only the other one is not applied to it.
func (f *compareFlags) withContender(c *cobra.Command, names []string, which int, do func(namedModel) error) error {
	own, name, other := f.networkFlags, names[which], names[1-which]
	own.data, own.calibrates = inputs.DataFlags{}, true
	if isForeign(c, other) && !isForeign(c, name) {
		own.published, own.classNames = publishedFlags{}, ""
	}
	hasEpochs := func(name string) bool { return !isForeign(c, name) && !prepare.IsOurs(name) }
	if hasEpochs(other) && !hasEpochs(name) {
		own.best = false
	}
	return own.withModel(c, name, do)
}

// isForeign reports whether a name looks like the weights of another program.
func isForeign(c *cobra.Command, name string) bool {
	pinned := resolve.PinOf(name) != "" && !rundir.Exists(name)
	bare := hub.EndsAsWeights(name) && !prepare.IsOurs(name)
	return pinned || bare || prepare.IsPublished(c.Context(), name)
}
