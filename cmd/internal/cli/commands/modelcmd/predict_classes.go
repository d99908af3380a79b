package modelcmd

import (
	"cmp"
	"fmt"
	"strings"

	"convoy/infer"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/formats/csvout"
	"convoy/internal/lists"
	"convoy/internal/text"
	"convoy/internal/text/printable"
)

// classPresenter shows the classes of a single-label model. top and all are those of the choice.
type classPresenter struct {
	infer.Description
	top         int
	all         bool
	familiarity familiarity
}

func (p classPresenter) entries() int {
	if p.all {
		return len(p.Classes)
	}
	return min(len(p.Classes), cmp.Or(p.top, scoring.TopN))
}

func (p classPresenter) lines(a infer.Answer) string {
	var lines strings.Builder
	for _, c := range a.Leading(p.entries()) {
		lines.WriteString(printable.Sprintf("\n  %6.2f %%  %s", 100*c.Probability, c.Name))
		lines.WriteString(text.If(c.Label, fmt.Sprintf("  ← label (above %s)", text.Percent(c.Threshold))))
	}
	lines.WriteString(text.If(len(a.Labels()) == 0, "\n  no class is above its threshold"))
	return lines.String() + p.familiarity.line(a, "it may be none of these")
}

type classJSON struct {
	Class       int      `json:"class"`
	Name        string   `json:"name"`
	Probability float64  `json:"probability"`
	Threshold   *float64 `json:"threshold,omitempty"` // for models with decision thresholds
}

func (p classPresenter) classJSON(class infer.Class) classJSON {
	j := classJSON{Class: class.Index, Name: class.Name, Probability: class.Probability}
	if p.Thresholds != nil {
		j.Threshold = &class.Threshold
	}
	return j
}

func (p classPresenter) fill(j *PredictionJSON, a infer.Answer) {
	j.Predictions = lists.Map(a.Leading(p.entries()), p.classJSON)
	p.familiarity.fill(j, a)
}

func (p classPresenter) headings() []string {
	headings := append([]string{"label", "score", errorColumn}, p.familiarity.headings()...)
	if p.all {
		for _, name := range p.Classes {
			headings = append(headings, "score_"+name) // a class may be called "file"
		}
	}
	return headings
}

func (p classPresenter) rows(a infer.Answer) [][]string { return p.rowsOf(a, a.Top(max(1, p.top))) }

// rowsOf returns a row for each of some classes, or one row without a class.
func (p classPresenter) rowsOf(a infer.Answer, classes []infer.Class) [][]string {
	more := p.familiarity.cells(a)
	if p.all {
		more = append(more, lists.Map(a.Probabilities(), shortest)...)
	}
	if len(classes) == 0 {
		return [][]string{append([]string{"", "", ""}, more...)}
	}
	return lists.Map(classes, func(c infer.Class) []string {
		return append([]string{csvout.Text(c.Name), shortest(c.Probability), ""}, more...)
	})
}

func (p classPresenter) explained(j *ExplanationJSON, e infer.Explanation) (name, figure string, remarks []string) {
	j.Explained = p.classJSON(e.Class)
	switch best := e.Best(); {
	case best.Label && p.Positive != "":
		remarks = append(remarks, fmt.Sprintf("the answer is %s, because it is above %s", inTitle(best.Name), text.Percent(best.Threshold)))
	case best.Index != e.Class.Index:
		remarks = append(remarks, fmt.Sprintf("the most probable class is %s, %s", inTitle(best.Name), text.Percent(best.Probability)))
	}
	if e.Unfamiliar {
		remarks = append(remarks, "the image is unfamiliar, so it may be of none of the classes")
	}
	return e.Class.Name, text.Percent(e.Class.Probability), remarks
}

// labelPresenter shows the classes of a multi-label model. Its rows have only the labels.
type labelPresenter struct{ classPresenter }

func (p labelPresenter) fill(j *PredictionJSON, a infer.Answer) {
	p.classPresenter.fill(j, a)
	j.Labels = &[]string{}
	for _, class := range a.Labels() {
		*j.Labels = append(*j.Labels, class.Name)
	}
}

func (p labelPresenter) rows(a infer.Answer) [][]string {
	labels := a.Labels()
	if p.top > 0 {
		labels = labels[:min(p.top, len(labels))]
	}
	return p.rowsOf(a, labels)
}
