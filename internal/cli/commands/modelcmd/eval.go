package modelcmd

import (
	"fmt"
	"io"
	"strconv"

	"github.com/spf13/cobra"

	"convoy/data"
	"convoy/internal/cli"
	"convoy/internal/cli/outfile"
	"convoy/internal/cli/progress"
	"convoy/internal/inspect"
	"convoy/internal/runs"
	"convoy/internal/system/failure"
	"convoy/internal/text"
	"convoy/internal/text/layout"
	"convoy/internal/text/printable"
	"convoy/kernels"
)

// evalFlags are the flags of `model eval`.
type evalFlags struct {
	networkFlags
	split, confusion string
	threads          int
	output           cli.Output
}

func evalCommand() *cobra.Command {
	var f evalFlags
	c := &cobra.Command{
		Use:   "eval RUN|JOB|FILE",
		Short: "Evaluate a trained network on a data set",
		Long: `Computes loss and accuracy of a trained network on a data set's test examples,
precision and recall of each class, and the confusion matrix. Loss and counts
equal, to the bit, what the run recorded at the end of that epoch. With more
than 20 classes the text shows only the worst ones; -o json has all. For a
cluster's job the command downloads the examples that it evaluates.` + networkHelp,
		Example: `  coordinator model eval runs/lenet-relu-1
  coordinator model eval runs/lenet-relu-1 --confusion confusion.png
  coordinator model eval lenet-relu-k3v9qa --best --addr 10.0.0.5:7070
  coordinator model eval model.safetensors --data mnist --data-dir ~/mnist -o json`,
		Args: cli.One(aNetwork),
		RunE: func(c *cobra.Command, args []string) error {
			if f.split != data.Test && f.split != data.Val && f.split != data.Train {
				return failure.Usagef("--split %s: want %s, %s or %s", f.split, data.Test, data.Val, data.Train)
			}
			file, err := outfile.ClaimPicture(c, f.confusion, outfile.OnlyPNG, args[0], f.data.Name, f.data.Dir)
			if err != nil {
				return err
			}
			return f.withNetwork(c, args[0], func(t *inspect.Trained, set *data.Set) error {
				r, err := f.evaluate(c, t, set)
				if err == nil && file != nil {
					err = drawInto(file, r.Picture(fmt.Sprintf("%s on %s, %s", t.Recipe.Model, r.data.Name, r.split), r.names).Draw)
				}
				switch {
				case err != nil:
					return err
				case f.output == cli.JSON:
					return cli.WriteJSON(c.OutOrStdout(), r.json())
				}
				return r.print(c.OutOrStdout())
			})
		},
	}
	c.Flags().StringVar(&f.split, "split", data.Test, "examples to evaluate: test, val or train")
	c.Flags().StringVar(&f.confusion, "confusion", "", "PNG file for the confusion matrix")
	c.Flags().IntVar(&f.threads, "threads", 0, "threads (default: one for each core)")
	f.flags(c)
	outfile.Flag(c)
	f.output.Flag(c)
	return c
}

// evaluate uses the set that the network was trained on if set is nil.
func (f *evalFlags) evaluate(c *cobra.Command, t *inspect.Trained, set *data.Set) (r evaluated, err error) {
	if set == nil {
		if set, err = t.Set(); err != nil {
			return r, failure.Usage(err)
		}
	}
	if n := int64(t.Net.Classes()); f.output == cli.JSON {
		const perCell = 40 // bytes: the number, and its text with and without indentation
		if err := t.Afford(fmt.Sprintf("the confusion matrix of %d classes in JSON", n), perCell*n*n, "leave out -o json"); err != nil {
			return r, err
		}
	}
	if set.Split(f.split) == nil {
		return r, failure.Usagef("--split %s: the data set %s has no validation examples: leave out --split, or train with --set data.validation=0.1", f.split, set.Manifest.Name)
	}
	meter := progress.Start(c, "evaluating", "examples")
	defer meter.Close()
	r = evaluated{network: t, data: set.Manifest, split: f.split, names: t.ClassNames()}
	err = cli.WithPool(f.threads, func(pool *kernels.Pool) (err error) {
		r.Evaluation, err = t.Evaluate(c.Context(), pool, set, inspect.EvalOptions{Split: f.split, Progress: meter.Count})
		return err
	})
	return r, err
}

// evaluated is the result of `model eval`.
type evaluated struct {
	inspect.Evaluation
	network *inspect.Trained
	data    data.Manifest
	split   string
	names   []string // of the classes
}

// EvaluationJSON is what `model eval -o json` prints.
type EvaluationJSON struct {
	Model        string   `json:"model"`
	Checkpoint   string   `json:"checkpoint" common:"model_file"`
	Step         int      `json:"step"`
	Digest       string   `json:"digest"` // of the state
	Data         string   `json:"data"`
	Manifest     string   `json:"manifest"`
	Split        string   `json:"split"`
	Examples     int      `json:"examples"`
	Loss         float64  `json:"loss" deprecated:"test_loss or train_loss"` // mean of the examples
	LossSum      float64  `json:"loss_sum"`
	Correct      int      `json:"correct"`
	Accuracy     float64  `json:"accuracy" deprecated:"test_accuracy or train_accuracy"` // 0 to 1
	Top5         float64  `json:"top5_accuracy" deprecated:"test_top5 or train_top5"`
	TestLoss     *float64 `json:"test_loss,omitempty"`
	TestAccuracy *float64 `json:"test_accuracy,omitempty"`
	TestTop5     *float64 `json:"test_top5,omitempty"`
	runs.ValidationJSON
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

func (r evaluated) top5() float64 { return float64(r.Top5) / float64(r.Examples) }

func (r evaluated) json() EvaluationJSON {
	j := EvaluationJSON{
		Model: r.network.Recipe.Model, Checkpoint: r.network.File, Step: r.network.Step, Digest: r.network.Digest.String(),
		Data: r.data.Name, Manifest: r.data.Digest().String(), Split: r.split,
		Examples: r.Examples, Loss: r.Loss(), LossSum: r.LossSum, Correct: r.Correct,
		Accuracy: r.Accuracy(), Top5: r.top5(), Confusion: r.Confusion.Matrix(1),
	}
	var top5 *float64
	if len(r.names) > inspect.TopN {
		top5 = &j.Top5
	}
	switch r.split {
	case data.Test:
		j.TestLoss, j.TestAccuracy, j.TestTop5 = &j.Loss, &j.Accuracy, top5
	case data.Val:
		j.ValidationLoss, j.ValidationAccuracy, j.ValidationTop5 = &j.Loss, &j.Accuracy, top5
	default:
		j.TrainLoss, j.TrainAccuracy, j.TrainTop5 = &j.Loss, &j.Accuracy, top5
	}
	for i, s := range r.Scores() {
		j.Classes = append(j.Classes, scoreJSON{i, r.names[i], s.Examples, s.Predicted, s.Correct, s.Precision, s.Recall})
	}
	return j
}

// With up to printedClasses classes the whole matrix is printed, otherwise the worst ones.
const (
	printedClasses = 20
	printedWorst   = 10
)

func (r evaluated) print(w io.Writer) error {
	names := make([]string, len(r.names))
	for i, name := range r.names {
		names[i] = printable.Text(name)
	}
	r.names = text.Abridged(names, cli.CellRoom(w))
	rows := [][]string{
		{"model", fmt.Sprintf("%s, state %d of %s", r.network.Recipe.Model, r.network.Step, r.network.File)},
		{"data", fmt.Sprintf("%s, %d %s examples", r.data.Name, r.Examples, r.split)},
		{"loss", text.Loss(r.Loss())},
		{"accuracy", text.Percent(r.Accuracy())},
	}
	if len(r.names) > inspect.TopN {
		rows = append(rows, []string{"top-5", text.Percent(r.top5())})
	}
	out := cli.Printer{To: w}
	out.Pairs(rows)
	if len(r.names) <= printedClasses {
		out.Printf("\n")
		out.Table(layout.Table{}, r.classRows(r.Scores()))
		out.Printf("\nrows are the classes, columns the predictions\n")
		out.Table(layout.Table{Right: true}, r.matrixRows())
		return out.Err
	}
	out.Printf("\nthe %d of %d classes with the lowest recall\n", printedWorst, len(r.names))
	out.Table(layout.Table{}, r.classRows(r.Worst(printedWorst)))
	out.Printf("\nthe most frequent confusions\n")
	out.Table(layout.Table{}, r.mistakeRows())
	return out.Err
}

func (r evaluated) classRows(scores []inspect.ClassScore) [][]string {
	rows := [][]string{{"CLASS", "EXAMPLES", "PRECISION", "RECALL"}}
	for _, s := range scores {
		rows = append(rows, []string{r.names[s.Class], strconv.Itoa(s.Examples), percentCell(s.Precision), percentCell(s.Recall)})
	}
	return rows
}

func percentCell(share *float64) string {
	if share == nil {
		return ""
	}
	return text.Percent(*share)
}

// matrixRows returns the confusion matrix.
func (r evaluated) matrixRows() [][]string {
	rows := [][]string{{""}}
	for i, counts := range r.Confusion.Matrix(1) {
		rows[0] = append(rows[0], fmt.Sprintf("%2d", i))
		row := []string{strconv.Itoa(i)}
		if r.names[i] != row[0] {
			row[0] += " " + r.names[i]
		}
		for _, n := range counts {
			cell := strconv.Itoa(n)
			if n == 0 {
				cell = "·"
			}
			row = append(row, cell)
		}
		rows = append(rows, row)
	}
	return rows
}

func (r evaluated) mistakeRows() [][]string {
	rows := [][]string{{"CLASS", "PREDICTED", "EXAMPLES"}}
	for _, m := range r.Confusion.Frequent(printedWorst) {
		rows = append(rows, []string{r.names[m.Class], r.names[m.Predicted], strconv.Itoa(m.Examples)})
	}
	return rows
}
