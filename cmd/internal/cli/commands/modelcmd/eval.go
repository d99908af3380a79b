package modelcmd

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/help"
	"convoy/cmd/internal/cli/outfile"
	"convoy/data"
	"convoy/internal/evaluate"
	"convoy/internal/evaluate/cautions"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/formats/picture"
	"convoy/internal/lists"
	"convoy/internal/runs/protected"
	"convoy/internal/system/failure"
	"convoy/internal/target"
	"convoy/internal/text"
)

// evalFlags are the flags of `model eval`.
type evalFlags struct {
	networkFlags
	split, confusion, album, roc string
	plot, precision              string
	mistakes, threads            int
	output                       cli.Output
}

// mostInAlbum is the largest number of mistakes in a picture.
const mostInAlbum = 1000

func evalCommand() *cobra.Command {
	f := evalFlags{networkFlags: networkFlags{reportsCautions: true}}
	c := &cobra.Command{
		Use:   "eval RUN|JOB|FILE",
		Short: "Evaluate a trained network on a data set",
		Long: `Computes the loss and the metrics of a trained network on a data set's test
examples, the confusion matrix, and the most confident mistakes. If the images
are in groups, such as patients, each whole group also gets one answer.
-o wide and -o json have each class's precision, sensitivity (recall),
specificity and AUC; the plain text has some of them, and five mistakes.

Such mistakes are often mislabelled examples. But a network repeats
the labels that it trained on: to check these, train with --folds 5. The results
equal, bit for bit, what the run recorded at the end of that epoch. With more
than 20 classes the text shows only the worst ones; -o json has all. For a
cluster's job the command downloads the examples that it evaluates. With another
--precision than the network's own, it also counts the answers that change.

The calibration error (ECE, ten bins) is the mean distance between the
probability of an answer and the accuracy of such answers. With -o wide or a
calibrated model, a table shows how many answers reach a probability, and how
many of those are right. A multi-label model's answers are its predicted labels.

A regression model gets MAE, RMSE and R² for each target, with 95 % confidence
intervals, beside the errors of a constant guess. Its mistakes are the images
with the largest errors.

Corrections of the data set count, also those made after the run.
--corrections none gives the run's own labels.

--data evaluates other images, of any size. If they have no test split, all of
them are evaluated. Their classes are matched with the network's by name. The
files are read with the run's flags for labels, where those fit. Images that
the model has seen are left out: those that trained or validated it, an earlier
run or a teacher, their copies, and other images of their groups.` + networkHelp,
		Example: `  coordinator model eval runs/lenet-relu-1
  coordinator model eval runs/lenet-relu-1 --confusion confusion.png
  coordinator model eval runs/skin --positive melanoma --roc roc.png
  coordinator model eval runs/pets --data new-photos
  coordinator model eval runs/pets --mistakes 30 --mistakes-picture mistakes.png
  coordinator model eval runs/nuclei --plot counts.png
  coordinator model eval lenet-relu-k3v9qa --best --addr 10.0.0.5:7070
  coordinator model eval model.safetensors --data mnist --data-dir ~/mnist -o json`,
		Args: cli.One(aNetwork),
		RunE: func(c *cobra.Command, args []string) error { return f.run(c, args[0]) },
	}
	c.Flags().StringVar(&f.split, "split", data.Test, "examples to evaluate: test, val, train or all")
	c.Flags().StringVar(&f.confusion, "confusion", "", "PNG file for the confusion matrix")
	c.Flags().StringVar(&f.roc, "roc", "", "PNG or SVG file for the ROC curves; -o json then has their points")
	c.Flags().StringVar(&f.plot, "plot", "", "PNG or SVG file for a regression model's predicted against true values")
	c.Flags().IntVar(&f.mistakes, "mistakes", 10, "number of the most confident mistakes or largest errors to show")
	c.Flags().StringVar(&f.album, "mistakes-picture", "", "PNG file for the images of those mistakes")
	c.Flags().IntVar(&f.threads, "threads", 0, "number of compute threads (default: one for each core)")
	f.flags(c)
	f.device.Add(c.Flags())
	f.positiveFlag(c)
	precisionFlag(c, &f.precision)
	outfile.Flag(c)
	f.output.Flag(c)
	help.Performance.Add(c.Flags(), "threads")
	help.Common(c, "data", "split", "best", "confusion", "roc", "positive", "mistakes", "mistakes-picture", "plot", "output")
	return c
}

func (f *evalFlags) check() error {
	switch {
	case !slices.Contains([]string{data.Test, data.Val, data.Train, scoring.All}, f.split):
		return failure.Usagef("--split %s: want %s, %s, %s or %s", f.split, data.Test, data.Val, data.Train, scoring.All)
	case f.mistakes < 0:
		return failure.Usagef("--mistakes %d: want 0 or more", f.mistakes)
	case f.album != "" && (f.mistakes == 0 || f.mistakes > mostInAlbum):
		return failure.Usagef("--mistakes %d: want 1 to %d for --mistakes-picture", f.mistakes, mostInAlbum)
	case f.album != "" && f.confusion != "" && samePlace(f.album, f.confusion):
		return failure.Usagef("--confusion and --mistakes-picture name the same file: name two")
	case f.roc != "" && (f.album != "" && samePlace(f.roc, f.album) || f.confusion != "" && samePlace(f.roc, f.confusion)):
		return failure.Usagef("--roc names the file of another picture: name a file for each")
	case f.plot != "" && f.album != "" && samePlace(f.plot, f.album):
		return failure.Usagef("--plot and --mistakes-picture name the same file: name two")
	}
	return nil
}

func samePlace(a, b string) bool {
	first, err := protected.Resolve(a)
	second, _ := protected.Resolve(b) // claiming the files says what is wrong with them
	return err == nil && first == second
}

func (f *evalFlags) run(c *cobra.Command, name string) error {
	if err := f.check(); err != nil {
		return err
	}
	confusion, err := outfile.ClaimPicture(c, f.confusion, outfile.OnlyPNG, name, f.data.Name, f.data.Dir)
	if err != nil {
		return err
	}
	album, err := outfile.ClaimPicture(c, f.album, outfile.OnlyPNG, name, f.data.Name, f.data.Dir)
	if err != nil {
		return err
	}
	roc, err := outfile.ClaimPicture(c, f.roc, picture.Formats, name, f.data.Name, f.data.Dir)
	if err != nil {
		return err
	}
	plot, err := outfile.ClaimPicture(c, f.plot, picture.Formats, name, f.data.Name, f.data.Dir)
	if err != nil {
		return err
	}
	f.needs = f.suitsKind
	return f.withModel(c, name, func(m namedModel) error {
		album.DerivedFrom(f.imageSources(m.Run)...)
		r, err := f.evaluate(c, m.Model)
		if err == nil && roc != nil {
			err = r.drawROC(roc)
		}
		if err == nil && plot != nil {
			err = r.drawPlot(plot)
		}
		if err == nil && confusion != nil {
			err = confusion.Draw(r.Picture(r.title(), r.Names).Draw)
		}
		if err == nil && album != nil {
			err = drawAlbum(album, r.album(), r.Set, r.Mistakes)
		}
		switch {
		case err != nil:
			return err
		case f.output == cli.JSON:
			for _, caution := range lists.Where(r.Cautions, cautions.Caution.IsAboutCoverage) { // the JSON goes to a file or a program
				note(c, caution.Text)
			}
			warnOf(c, lists.Where(r.Cautions, cautions.Caution.IsAboutModel))
			j := r.JSON(roc != nil)
			j.CalibratedJSON = m.calibrated
			return cli.WriteJSON(c.OutOrStdout(), j)
		}
		if !r.wide && !c.Flags().Changed("mistakes") {
			r.Mistakes = r.Mistakes[:min(len(r.Mistakes), printedMistakes)]
		}
		return r.print(c.OutOrStdout())
	})
}

// suitsKind returns an error if the flags request a picture that the network's kind of target lacks.
func (f *evalFlags) suitsKind(t *scoring.Network) error {
	kind := t.Kind()
	instead := "for this model, pictures come from " + text.If(kind.Has(target.Ranking), "--confusion, ") +
		cmp.Or(text.If(kind.Has(target.Probabilities), "--roc"), "--plot") + " and --mistakes-picture"
	switch {
	case f.confusion != "" && !kind.Has(target.Ranking):
		return failure.Usagef("--confusion: a %s model has no confusion matrix: leave it out; %s", kind.Adjective(), instead)
	case f.plot != "" && kind.Has(target.Classes):
		return failure.Usagef("--plot shows the values of a regression model, but this one predicts classes: leave it out; %s", instead)
	case f.roc != "" && !kind.Has(target.Probabilities):
		return failure.Usagef("%w; %s", kind.Refuse(target.Probabilities, "--roc"), instead)
	}
	return nil
}

func (f *evalFlags) evaluate(c *cobra.Command, m evaluate.Model) (r evaluated, err error) {
	if t := m.Network; f.output == cli.JSON && t.Kind().Has(target.Ranking) {
		const perCell = 40 // bytes: the number, and its text with and without indentation
		n := int64(t.Net.Classes())
		if err := t.Afford(fmt.Sprintf("the confusion matrix of %d classes in JSON", n), perCell*n*n, "leave out -o json"); err != nil {
			return r, err
		}
	}
	r.wide = f.output == cli.Wide
	err = f.withEvaluator(c, f.threads, func(e evaluate.Evaluator) (err error) {
		r.Evaluation, err = e.Evaluate(c.Context(), m, evaluate.Options{Split: f.split, Mistakes: f.mistakes, Precision: f.precision})
		return err
	})
	return r, err
}
