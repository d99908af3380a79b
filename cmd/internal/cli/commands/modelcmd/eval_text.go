package modelcmd

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"convoy/api/apitext"
	"convoy/client/runs"
	"convoy/cmd/internal/cli"
	"convoy/internal/formats/picture"
	"convoy/internal/lists"
	"convoy/internal/text"
	"convoy/internal/text/layout"
	"convoy/internal/text/printable"
	"convoy/job/card"
	"convoy/scoring"
)

// With up to printedClasses classes all are printed, otherwise the worst ones.
const (
	printedClasses = 20
	printedWorst   = 10
)

// printedMistakes is the number of mistakes in the text, unless it is wide or the user asks for a number.
const printedMistakes = 5

func (r evaluated) print(w io.Writer) error {
	names := lists.Map(r.names, printable.Text)
	r.names = layout.Abridged(names, cli.CellRoom(w))
	out := cli.Printer{To: w}
	out.Pairs(r.figureRows())
	r.printConfident(&out)
	r.printClasses(&out)
	if len(r.Mistakes) > 0 {
		out.Printf("\nthe most confident mistakes, by logit margin; check whether their labels are right\n")
		out.Table(layout.Table{Wrapped: []string{"LABELS"}}, r.mistakeRows())
	}
	out.Printf("%s", text.If(!r.wide, "\n-o wide shows more figures\n")+runs.Remarks("", r.cautions))
	return out.Err
}

// firstRows are the same for all kinds of targets. changes says what another precision has changed.
func (r evaluated) firstRows(changes func() string) [][]string {
	rows := [][]string{
		{"model", fmt.Sprintf("%s, %s of %s", r.network.Recipe.Model, r.state(), r.network.File)},
		{"data", r.data.Name + ", " + r.examples() + r.corrected.Clause()},
	}
	rows = append(rows, ruleRow(r.network.Rule())...)
	if r.Changed != nil {
		rows = append(rows, []string{"arithmetic", fmt.Sprintf("%s instead of %s changes %s", r.precision, r.network.Precision(), changes())})
	}
	return append(rows, []string{"loss", text.Loss(r.Loss())})
}

func (r evaluated) figureRows() [][]string {
	figures, rows := r.Figures(), r.firstRows(r.changes)
	if r.ranks() {
		rows = append(rows, []string{"accuracy", text.Percent(r.Accuracy())})
	}
	if r.hasTop5() {
		rows = append(rows, []string{"top-5", text.Percent(figures.Top5)})
	}
	for _, v := range r.Result.Values() {
		rows = append(rows, []string{apitext.Words(v.Name), text.Percent(v.Value)})
	}
	rows = append(rows, r.aucRow()...)
	if r.Reliability.Answers > 0 {
		value := fmt.Sprintf("%.3f (ECE)", r.Reliability.ECE())
		if t := r.network.Calibration().Temperature; t != 0 {
			value += fmt.Sprintf(", with the temperature %.3g", t)
		}
		rows = append(rows, []string{"calibration error", value})
	}
	return rows
}

// changes compares the answers with those in the network's own precision.
func (r evaluated) changes() string {
	p := r.presentation()
	return fmt.Sprintf(p.changes, *r.Changed, text.NumberOf(r.Examples, p.changed))
}

// printConfident prints the accuracy against the share of answers that reach a probability.
func (r evaluated) printConfident(out *cli.Printer) {
	calibrated := r.network.Calibration().Temperature != 0
	if r.Reliability.Answers == 0 || !r.wide && !calibrated {
		return
	}
	rows := [][]string{r.presentation().confidentColumns}
	for _, l := range confidentOf(r.Reliability) {
		rows = append(rows, []string{fmt.Sprintf("%.0f %% or more", 100*l.Probability), strconv.Itoa(l.Answers), text.Percent(l.Share), percentCell(l.Accuracy)})
	}
	out.Printf("\n")
	out.Table(layout.Table{}, rows)
}

// examples says which were evaluated.
func (r evaluated) examples() string {
	switch {
	case r.LeftOut > 0:
		return fmt.Sprintf("%d of %s", r.Examples, text.NumberOf(r.Examples+r.LeftOut, r.kind()+"example"))
	case r.kind() == "" && r.Examples > 1:
		return fmt.Sprintf("all %d examples", r.Examples)
	}
	return text.NumberOf(r.Examples, r.kind()+"example")
}

// kind is the word before "examples", with its space. It is empty if they are the whole set.
func (r evaluated) kind() string {
	return text.If(!r.whole(), strings.Replace(r.split, card.Folds, "held-out", 1)+" ")
}

func (r evaluated) printClasses(out *cli.Printer) {
	few := len(r.names) <= printedClasses
	scores := r.Scores()
	heading := ""
	if !few {
		scores = slices.DeleteFunc(r.Worst(printedWorst), func(s scoring.ClassScore) bool { return s.Examples == 0 })
		heading = fmt.Sprintf("the %d of %d classes with the lowest %s\n", len(scores), len(r.names), r.presentation().weakestBy)
	}
	// Two classes are usually judged by sensitivity and specificity, and more by precision and recall.
	withRates := r.byImage.ByClass != nil && (r.wide || r.byImage.Binary)
	if r.wide || !withRates {
		out.Printf("\n%s", heading)
		out.Table(layout.Table{}, r.classRows(scores, !withRates))
	}
	if withRates {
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
	rows := [][]string{r.presentation().classColumns}
	for _, s := range scores {
		row := []string{
			r.names[s.Class], strconv.Itoa(s.Examples), percentCell(s.Precision), percentCell(s.Recall),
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

func (r evaluated) pairRows() [][]string {
	rows := [][]string{{"CLASS", "PREDICTED", "EXAMPLES"}}
	for _, m := range r.Confusion.Frequent(printedWorst) {
		rows = append(rows, []string{r.names[m.Class], r.names[m.Predicted], strconv.Itoa(m.Examples)})
	}
	return rows
}

func (r evaluated) mistakeRows() [][]string {
	p := r.presentation()
	rows := [][]string{p.mistakeColumns}
	for _, m := range r.Mistakes {
		given, answer := p.mistakeCells(r, m)
		rows = append(rows, []string{printable.Text(exampleOf(m)), given, answer, text.Percent(m.Probability), fmt.Sprintf("%.2f", m.Margin)})
	}
	return rows
}

func (r evaluated) wrongClassCells(m scoring.Mistake) (given, answer string) {
	return r.names[m.Labels[0]], r.names[m.Class]
}

func (r evaluated) wrongLabelCells(m scoring.Mistake) (given, answer string) {
	return printable.Text(r.network.Names(m.Labels)), verdict(m) + " " + r.names[m.Class]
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

// album returns the mistakes' captions, without their images.
func (r evaluated) album() picture.Album {
	a := picture.Album{Title: "the most confident mistakes of " + r.title(), Lines: []string{r.examples() + text.If(len(r.Mistakes) == 0, ", and no mistake")}}
	for _, m := range r.Mistakes {
		a.Photos = append(a.Photos, picture.Captioned{File: exampleOf(m), Caption: []string{
			"labelled " + r.network.Names(m.Labels),
			fmt.Sprintf("%s %s", verdict(m), r.names[m.Class]),
			"probability " + text.Percent(m.Probability),
			fmt.Sprintf("logit margin %.2f", m.Margin),
		}})
	}
	return a
}
