package modelcmd

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strconv"

	"convoy/cmd/internal/cli"
	"convoy/internal/apitext"
	"convoy/internal/evaluate"
	"convoy/internal/evaluate/cautions"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/lists"
	"convoy/internal/runs"
	"convoy/internal/text"
	"convoy/internal/text/layout"
	"convoy/internal/text/printable"
)

// With up to printedClasses classes all are printed, otherwise the worst ones.
const (
	printedClasses = 20
	printedWorst   = 10
)

// printedMistakes is the number of mistakes in the text, unless it is wide or the user asks for a number.
const printedMistakes = 5

// evaluated shows the result of `model eval`.
type evaluated struct {
	*evaluate.Evaluation
	wide bool // the text has all tables
}

// classWording has the words and columns that differ between single-label and multi-label models.
type classWording struct {
	changes                                        string // a format for the changed examples, and all of them
	changed                                        string // what that counts
	confidentColumns, classColumns, mistakeColumns []string
	weakestBy                                      string // the figure that ranks the classes
	mistakeCells                                   func(evaluated, scoring.Mistake) (given, answer string)
}

func (r evaluated) wording() classWording {
	if r.Ranks() {
		return classWording{
			changes: "%d of %s", changed: "answer", weakestBy: "recall", mistakeCells: evaluated.wrongClassCells,
			confidentColumns: []string{"PROBABILITY", "ANSWERS", "SHARE", "ACCURACY"},
			classColumns:     []string{"CLASS", "EXAMPLES", "PRECISION", "RECALL"},
			mistakeColumns:   []string{"EXAMPLE", "CLASS", "PREDICTED", "PROBABILITY", "MARGIN"},
		}
	}
	return classWording{
		changes: "the labels of %d of %s", changed: "example", weakestBy: "average precision", mistakeCells: evaluated.wrongLabelCells,
		confidentColumns: []string{"PROBABILITY", "PREDICTED LABELS", "SHARE", "PRECISION"},
		classColumns:     []string{"CLASS", "EXAMPLES", "PRECISION", "RECALL", "AVERAGE PRECISION", "THRESHOLD"},
		mistakeColumns:   []string{"EXAMPLE", "LABELS", "MISTAKE", "PROBABILITY", "MARGIN"},
	}
}

func (r evaluated) print(w io.Writer) error {
	if r.ByTarget != nil {
		return r.printErrors(w)
	}
	r.Evaluation = new(*r.Evaluation)
	r.Names = layout.Abridged(lists.Map(r.Names, printable.Text), cli.CellRoom(w))
	out := cli.Printer{To: w}
	out.Pairs(r.figureRows())
	r.printConfident(&out)
	r.printClasses(&out)
	if len(r.Mistakes) > 0 {
		out.Printf("\nthe most confident mistakes, by logit margin; check whether their labels are right\n")
		out.Table(layout.Table{Wrapped: []string{"LABELS"}}, r.mistakeRows())
	}
	out.Printf("%s", text.If(!r.wide, "\n-o wide shows more figures\n")+cautions.Remarks("", r.Cautions))
	return out.Err
}

// firstRows are the same for all kinds of targets. changes says what another precision has changed.
func (r evaluated) firstRows(changes func() string) [][]string {
	rows := [][]string{
		{"model", fmt.Sprintf("%s, %s of %s", r.Network.Recipe.Model, r.state(), r.Network.File)},
		{"data", r.Set.Manifest.Name + ", " + r.Scope() + runs.CorrectionsIn(r.Set.Corrected).Clause()},
	}
	if why := r.LeftOutAsSeen(); why != "" {
		rows = append(rows, []string{"left out", why})
	}
	rows = append(rows, ruleRow(r.Network.Rule())...)
	if r.Changed != nil {
		rows = append(rows, []string{"arithmetic", fmt.Sprintf("%s instead of %s changes %s", r.Precision, r.Network.Precision(), changes())})
	}
	return append(append(rows, r.Detection().Rows()...), []string{"loss", text.Loss(r.Loss())})
}

// state says which values the network has.
func (r evaluated) state() string {
	if r.Network.IsPublished() {
		return "the published weights"
	}
	return fmt.Sprintf("state %d", r.Network.Step)
}

// ruleRow returns the line of a network's decision threshold, or nothing.
func ruleRow(rule string) [][]string {
	if rule == "" {
		return nil
	}
	return [][]string{{"answers", printable.Text(rule)}}
}

func (r evaluated) figureRows() [][]string {
	figures, rows := r.Figures(), r.firstRows(r.changes)
	if r.Ranks() {
		rows = append(rows, []string{"accuracy", text.Percent(r.Accuracy())})
	}
	if r.HasTop5() {
		rows = append(rows, []string{"top-5", text.Percent(figures.Top5)})
	}
	for _, v := range r.Result.Values() {
		rows = append(rows, []string{apitext.Words(v.Name), text.Percent(v.Value)})
	}
	rows = append(rows, r.aucRow()...)
	if r.Reliability.Answers > 0 {
		value := fmt.Sprintf("%.3f (ECE)", r.Reliability.ECE())
		if t := r.Network.Calibration().Temperature; t != 0 {
			value += fmt.Sprintf(", with the temperature %.3g", t)
		}
		rows = append(rows, []string{"calibration error", value})
	}
	return rows
}

// changes compares the answers with those in the network's own precision.
func (r evaluated) changes() string {
	p := r.wording()
	return fmt.Sprintf(p.changes, *r.Changed, text.NumberOf(r.Examples, p.changed))
}

// printConfident prints the accuracy against the share of answers that reach a probability.
func (r evaluated) printConfident(out *cli.Printer) {
	// The table is about the more probable class, which a model with a threshold may not answer.
	hasThreshold := r.Network.Threshold() != nil
	usual := r.Network.Calibration().Temperature != 0 && !hasThreshold
	if r.Reliability.Answers == 0 || !r.wide && !usual {
		return
	}
	rows := [][]string{r.wording().confidentColumns}
	for _, l := range r.Confident() {
		rows = append(rows, []string{fmt.Sprintf("%.0f %% or more", 100*l.Probability), strconv.Itoa(l.Answers), text.Percent(l.Share), percentCell(l.Accuracy)})
	}
	out.Printf("\n%s", text.If(hasThreshold, "without the threshold, if the model answered the more probable class\n"))
	out.Table(layout.Table{}, rows)
}

func (r evaluated) printClasses(out *cli.Printer) {
	few := len(r.Names) <= printedClasses
	scores := r.Scores()
	heading := ""
	if !few {
		scores = slices.DeleteFunc(r.Worst(printedWorst), func(s scoring.ClassScore) bool { return s.Examples == 0 })
		heading = fmt.Sprintf("the %d of %d classes with the lowest %s\n", len(scores), len(r.Names), r.wording().weakestBy)
	}
	// Two classes are usually judged by sensitivity and specificity, and more by precision and recall.
	withRates := r.ByImage.ByClass != nil && (r.wide || r.ByImage.Binary)
	if r.wide || !withRates {
		out.Printf("\n%s", heading)
		out.Table(layout.Table{}, r.classRows(scores, !withRates))
	}
	if withRates && r.Network.Positive() == nil { // otherwise the result begins with them
		r.printRates(out, scores)
	}
	r.printGroups(out)
	switch {
	case r.Confusion == nil:
	case few:
		out.Printf("\nrows are the classes, columns the predictions\n")
		out.Table(layout.Table{Right: true}, r.matrixRows())
	case r.Correct < r.Examples:
		out.Printf("\nthe most frequent confusions\n")
		out.Table(layout.Table{}, r.pairRows())
	}
}

// classRows can leave out the recall, which is the sensitivity of another table.
func (r evaluated) classRows(scores []scoring.ClassScore, withRecall bool) [][]string {
	rows := [][]string{r.wording().classColumns}
	for _, s := range scores {
		row := []string{
			r.Names[s.Class], strconv.Itoa(s.Examples), percentCell(s.Precision), percentCell(s.Recall),
			percentCell(s.AveragePrecision), percentCell(s.Threshold),
		}
		rows = append(rows, row[:len(rows[0])])
	}
	if withRecall {
		return rows
	}
	recall := slices.Index(rows[0], "RECALL")
	return lists.Map(rows, func(row []string) []string { return slices.Concat(row[:recall], row[recall+1:]) })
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
		if r.Names[i] != row[0] {
			row[0] += " " + r.Names[i]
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

func (r evaluated) pairRows() [][]string {
	rows := [][]string{{"CLASS", "PREDICTED", "EXAMPLES"}}
	for _, m := range r.Confusion.Frequent(printedWorst) {
		rows = append(rows, []string{r.Names[m.Class], r.Names[m.Predicted], strconv.Itoa(m.Examples)})
	}
	return rows
}

func (r evaluated) mistakeRows() [][]string {
	p := r.wording()
	rows := [][]string{p.mistakeColumns}
	for _, m := range r.Mistakes {
		given, answer := p.mistakeCells(r, m)
		rows = append(rows, []string{printable.Text(exampleOf(m)), given, answer, text.Percent(m.Probability), fmt.Sprintf("%.2f", m.Margin)})
	}
	return rows
}

func (r evaluated) wrongClassCells(m scoring.Mistake) (given, answer string) {
	return r.Names[m.Labels[0]], r.Names[m.Class]
}

func (r evaluated) wrongLabelCells(m scoring.Mistake) (given, answer string) {
	return printable.Text(r.Network.Names(m.Labels)), verdict(m) + " " + r.Names[m.Class]
}

func verdict(m scoring.Mistake) string {
	if m.Missed {
		return "missed"
	}
	return "predicted"
}

// exampleOf names the example of a mistake by its file, or else by its index.
func exampleOf(m scoring.Mistake) string {
	return cmp.Or(m.File, fmt.Sprintf("%s example %d", m.Split, m.Index))
}
