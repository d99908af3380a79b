package modelcmd

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"convoy/data"
	"convoy/internal/cli"
	"convoy/internal/cli/inputs"
	"convoy/internal/cli/outfile"
	"convoy/internal/formats/picture"
	"convoy/internal/inspect"
	"convoy/internal/system/failure"
	"convoy/internal/text"
	"convoy/internal/text/layout"
	"convoy/internal/text/printable"
	"convoy/kernels"
)

func modelEvalCommand() *cobra.Command {
	var o cli.Output
	var d inputs.DataFlags
	var split, confusion string
	var threads int
	c := &cobra.Command{
		Use:   "eval RUN",
		Short: "Evaluate a trained network on a data set",
		Long: `Computes loss and accuracy of a trained network on a data set's test examples,
precision and recall of each class, and the confusion matrix. RUN is the folder
of a run, or a checkpoint's .safetensors file. Loss and counts equal, to the
bit, what the run recorded at the end of that epoch. With more than 20 classes
the text shows only the worst ones; -o json has all.`,
		Example: `  coordinator model eval runs/lenet-relu-1
  coordinator model eval runs/lenet-relu-1 --confusion confusion.png
  coordinator model eval model.safetensors --data mnist --data-dir ~/mnist -o json`,
		Args: cli.One("a run's folder or a checkpoint's .safetensors file"),
		RunE: func(c *cobra.Command, args []string) error {
			if split != data.Test && split != data.Train {
				return failure.Usagef("--split %s: want %s or %s", split, data.Test, data.Train)
			}
			file, err := outfile.ClaimPicture(c, confusion, outfile.OnlyPNG, args[0], d.Name, d.Dir)
			if err != nil {
				return err
			}
			t, set, err := openWithData(c, args[0], d)
			if err != nil {
				return err
			}
			if o == cli.JsonOutput {
				if err := affordJSON(t); err != nil {
					return err
				}
			}
			examples := set.Test
			if split == data.Train {
				examples = set.Train
			}
			var e inspect.Evaluation
			err = cli.WithPool(threads, func(pool *kernels.Pool) (err error) {
				e, err = t.Evaluate(c.Context(), pool, set.Manifest, examples)
				return err
			})
			if err = cmp.Or(err, failure.Usage(set.Err())); err != nil {
				return err
			}
			names := t.ClassNames()
			if o != cli.JsonOutput {
				for i, name := range names {
					names[i] = printable.Text(name)
				}
			}
			r := Evaluated{t, set.Manifest, split, e, names}
			if file != nil {
				if err := r.draw(file); err != nil {
					return err
				}
			}
			if o == cli.JsonOutput {
				return cli.WriteJSON(c.OutOrStdout(), r.json())
			}
			return r.Print(c.OutOrStdout())
		},
	}
	d.Flags(c, "the run's own")
	c.Flags().StringVar(&split, "split", data.Test, "examples to evaluate: test or train")
	c.Flags().StringVar(&confusion, "confusion", "", "PNG file for the confusion matrix")
	c.Flags().IntVar(&threads, "threads", 0, "threads (default: one for each core)")
	outfile.Flag(c)
	o.Flag(c)
	return c
}

// openWithData opens a trained network and the data set to evaluate it on. The default is
// the set that it was trained on.
func openWithData(c *cobra.Command, run string, d inputs.DataFlags) (*inspect.Trained, *data.Set, error) {
	t, set, err := openRun(c, run, d)
	if err == nil && set == nil {
		set, err = t.Set()
	}
	return t, set, failure.Usage(err)
}

// affordJSON returns an error if the whole confusion matrix does not fit into memory as JSON.
func affordJSON(t *inspect.Trained) error {
	const perCell = 40 // bytes: the number, and its text with and without indentation
	n := int64(t.Net.Classes())
	return t.Afford(fmt.Sprintf("the confusion matrix of %d classes in JSON", n), perCell*n*n, "leave out -o json")
}

// Evaluated is the result of `model eval`.
type Evaluated struct {
	T     *inspect.Trained
	Data  data.Manifest
	Split string
	inspect.Evaluation
	Names []string
}

// EvaluationJSON is what `model eval -o json` prints.
type EvaluationJSON struct {
	Model         string      `json:"model"`
	Checkpoint    string      `json:"checkpoint" common:"model_file"`
	Step          int         `json:"step"`
	Digest        string      `json:"digest"` // of the state
	Data          string      `json:"data"`
	Manifest      string      `json:"manifest"`
	Split         string      `json:"split"`
	Examples      int         `json:"examples"`
	Loss          float64     `json:"loss" deprecated:"test_loss or train_loss"` // mean of the examples
	LossSum       float64     `json:"loss_sum"`
	Correct       int         `json:"correct"`
	Accuracy      float64     `json:"accuracy" deprecated:"test_accuracy or train_accuracy"` // 0 to 1
	Top5          float64     `json:"top5_accuracy" deprecated:"test_top5 or train_top5"`
	TestLoss      *float64    `json:"test_loss,omitempty"`
	TestAccuracy  *float64    `json:"test_accuracy,omitempty"`
	TestTop5      *float64    `json:"test_top5,omitempty"`
	TrainLoss     *float64    `json:"train_loss,omitempty"`
	TrainAccuracy *float64    `json:"train_accuracy,omitempty"`
	TrainTop5     *float64    `json:"train_top5,omitempty"`
	Classes       []scoreJSON `json:"classes" common:"class_scores"`
	Confusion     [][]int     `json:"confusion"` // [class][class predicted]
}

type scoreJSON struct {
	Class     int      `json:"class"`
	Name      string   `json:"name"`
	Examples  int      `json:"examples"`
	Predicted int      `json:"predicted"`
	Correct   int      `json:"correct"`
	Precision *float64 `json:"precision"` // null if the class was never predicted
	Recall    *float64 `json:"recall"`    // null if the class has no examples
}

func (r Evaluated) accuracy() float64 { return float64(r.Correct) / float64(r.Examples) }
func (r Evaluated) top5() float64     { return float64(r.Top5) / float64(r.Examples) }

func (r Evaluated) json() EvaluationJSON {
	j := EvaluationJSON{
		Model: r.T.Recipe.Model, Checkpoint: r.T.File, Step: r.T.Step, Digest: r.T.Digest.String(),
		Data: r.Data.Name, Manifest: r.Data.Digest().String(), Split: r.Split,
		Examples: r.Examples, Loss: r.Loss(), LossSum: r.LossSum, Correct: r.Correct,
		Accuracy: r.accuracy(), Top5: r.top5(), Confusion: r.Confusion.Matrix(1),
	}
	var top5 *float64
	if len(r.Names) > predicted {
		top5 = &j.Top5
	}
	if r.Split == data.Test {
		j.TestLoss, j.TestAccuracy, j.TestTop5 = &j.Loss, &j.Accuracy, top5
	} else {
		j.TrainLoss, j.TrainAccuracy, j.TrainTop5 = &j.Loss, &j.Accuracy, top5
	}
	for i, s := range r.Scores() {
		c := scoreJSON{Class: i, Name: r.Names[i], Examples: s.Examples, Predicted: s.Predicted, Correct: s.Correct}
		if p, ok := s.Precision(); ok {
			c.Precision = &p
		}
		if q, ok := s.Recall(); ok {
			c.Recall = &q
		}
		j.Classes = append(j.Classes, c)
	}
	return j
}

// drawnClasses is the most rows of a drawn matrix. Of more classes, a row has several.
const drawnClasses = 1000

// draw writes the confusion matrix as a PNG file.
func (r Evaluated) draw(file *outfile.PictureFile) error {
	c := picture.Confusion{
		Title: fmt.Sprintf("%s on %s, %s", r.T.Recipe.Model, r.Data.Name, r.Split),
		Lines: []string{fmt.Sprintf("%d examples, accuracy %s", r.Examples, text.Percent(r.accuracy()))},
	}
	group := (len(r.Names) + drawnClasses - 1) / drawnClasses
	if c.Names, c.Counts = r.Names, r.Confusion.Matrix(group); group > 1 {
		c.Names, c.Lines = make([]string, len(c.Counts)), append(c.Lines, fmt.Sprintf("each row and column is a group of %d classes", group))
		for i := range c.Names {
			c.Names[i] = "from " + r.Names[i*group]
		}
	}
	img, err := c.Draw()
	if err != nil {
		return failure.Usage(err)
	}
	return file.WritePNG(img)
}

// With up to printedClasses classes the whole matrix is printed, otherwise the worst ones.
const (
	PrintedClasses = 20
	printedWorst   = 10
)

func (r Evaluated) Print(w io.Writer) error {
	r.Names = text.Abridged(r.Names, cli.CellRoom(w))
	rows := [][]string{
		{"model", fmt.Sprintf("%s, state %d of %s", r.T.Recipe.Model, r.T.Step, r.T.File)},
		{"data", fmt.Sprintf("%s, %d %s examples", r.Data.Name, r.Examples, r.Split)},
		{"loss", text.Loss(r.Loss())},
		{"accuracy", text.Percent(r.accuracy())},
	}
	if len(r.Names) > predicted {
		rows = append(rows, []string{"top-5", text.Percent(r.top5())})
	}
	if err := layout.Pairs(w, rows); err != nil {
		return err
	}
	if _, err := fmt.Fprintln(w); err != nil {
		return err
	}
	if err := r.printClasses(w); err != nil {
		return err
	}
	if len(r.Names) > PrintedClasses {
		return r.printPairs(w)
	}
	return r.printMatrix(w)
}

// printClasses prints precision and recall. Of many classes it prints those with the lowest
// recall.
func (r Evaluated) printClasses(w io.Writer) error {
	scores := r.Scores()
	order := make([]int, len(scores))
	for i := range order {
		order[i] = i
	}
	if len(scores) > PrintedClasses {
		recall := func(i int) float64 {
			if q, ok := scores[i].Recall(); ok {
				return q
			}
			return 1
		}
		slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(recall(a), recall(b)) })
		order = order[:printedWorst]
		if _, err := fmt.Fprintf(w, "the %d of %d classes with the lowest recall\n", printedWorst, len(scores)); err != nil {
			return err
		}
	}
	rows := [][]string{{"CLASS", "EXAMPLES", "PRECISION", "RECALL"}}
	for _, i := range order {
		rows = append(rows, []string{r.Names[i], strconv.Itoa(scores[i].Examples), percentOf(scores[i].Precision()), percentOf(scores[i].Recall())})
	}
	return cli.Table(w, rows)
}

// percentOf writes a share for a table, "" if there is none.
func percentOf(part float64, ok bool) string {
	if !ok {
		return ""
	}
	return text.Percent(part)
}

// printMatrix prints the confusion matrix.
func (r Evaluated) printMatrix(w io.Writer) error {
	rows := [][]string{{""}}
	for i, counts := range r.Confusion.Matrix(1) {
		rows[0] = append(rows[0], fmt.Sprintf("%2d", i))
		row := []string{r.label(i)}
		for _, n := range counts {
			cell := strconv.Itoa(n)
			if n == 0 {
				cell = "·"
			}
			row = append(row, cell)
		}
		rows = append(rows, row)
	}
	if _, err := fmt.Fprintln(w, "\nrows are the classes, columns the predictions"); err != nil {
		return err
	}
	return (&layout.Table{Right: true}).Print(w, rows)
}

// label returns a class's number, and its name if it has one.
func (r Evaluated) label(class int) string {
	number := strconv.Itoa(class)
	if r.Names[class] == number {
		return number
	}
	return number + " " + r.Names[class]
}

// printPairs prints the classes that are confused most often.
func (r Evaluated) printPairs(w io.Writer) error {
	type pair struct{ class, taken, n int }
	var pairs []pair
	for i, row := range r.Confusion {
		for j, n := range row {
			if i != j && n > 0 {
				pairs = append(pairs, pair{i, j, n})
			}
		}
	}
	slices.SortFunc(pairs, func(a, b pair) int { return cmp.Or(b.n-a.n, a.class-b.class, a.taken-b.taken) })
	if _, err := fmt.Fprintln(w, "\nthe most frequent confusions"); err != nil {
		return err
	}
	rows := [][]string{{"CLASS", "PREDICTED", "EXAMPLES"}}
	for _, p := range pairs[:min(printedWorst, len(pairs))] {
		rows = append(rows, []string{r.Names[p.class], r.Names[p.taken], strconv.Itoa(p.n)})
	}
	return cli.Table(w, rows)
}
