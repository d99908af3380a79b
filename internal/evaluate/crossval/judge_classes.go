package crossval

import (
	"fmt"
	"slices"
	"strings"

	"convoy/internal/formats/csvout"
	"convoy/internal/lists"
	"convoy/internal/numeric/measure"
	"convoy/internal/target"
)

// classJudge is the judge for one class and for several labels.
type classJudge struct {
	doubt func(Example, measure.Temperature) (suggested []int32, score float64)
}

func (classJudge) check(p Predictions, e Example) error {
	switch {
	case p.Kind().Has(target.Ranking) && len(e.Labels) != 1:
		return fmt.Errorf("has %d labels, but the set is not multi-label", len(e.Labels))
	case slices.ContainsFunc(e.Labels, func(class int32) bool { return class < 0 || int(class) >= len(p.Classes) }):
		return fmt.Errorf("has a label that is none of the %d classes", len(p.Classes))
	}
	return nil
}

func (classJudge) summarise(p Predictions, r *Pooled) {
	r.Correct = len(lists.Where(p.Examples, p.correct))
	r.Accuracy = float64(r.Correct) / float64(r.Examples)
	r.Low, r.High = p.Design().Share(func(i int) bool { return p.correct(p.Examples[i]) })
}

// RecallInterval returns the 95 % confidence interval of a class's recall in a single-label set. Like that of the
// accuracy, it allows for groups and for the overlap of the folds. It returns 0 and 0 for a class without examples.
func (p Predictions) RecallInterval(class int32) (low, high float64) {
	inClass := func(e Example) bool { return slices.Contains(e.Labels, class) }
	examples := lists.Where(p.Examples, inClass)
	if len(examples) == 0 {
		return 0, 0
	}
	design := p.Design().Among(func(i int) bool { return inClass(p.Examples[i]) })
	return design.Share(func(i int) bool { return p.correct(examples[i]) })
}

func (p Predictions) correct(e Example) bool {
	return slices.Equal(p.Decoder.Decode(e.Logits).Classes, e.Labels)
}

func (classJudge) columns(s Suspect) (headings, cells []string) {
	cell := func(classes []string) string { return csvout.Text(strings.Join(classes, "|")) }
	return []string{"label", "suggested"}, []string{cell(s.Label), cell(s.Suggested)}
}

// A label is suspect if another answer is this many times as probable. All mistakes would add many
// images that are merely hard, and few wrong labels.
const leastOdds = 2

// suspicion ranks by self-confidence (Northcutt, Jiang and Chuang, "Confident learning", 2021). The
// difference of two probabilities ranks worse: it is small if the label is ruled out and several
// other classes are in doubt.
func (j classJudge) suspicion(p Predictions) func(Example) Suspect {
	t := p.Temperature()
	return func(e Example) Suspect {
		suggested, score := j.doubt(e, t)
		return Suspect{Label: p.names(e.Labels), Suggested: p.names(suggested), Score: score}
	}
}

// judgeClass returns the score 0 for an example that is not suspect.
func judgeClass(e Example, t measure.Temperature) (suggested []int32, score float64) {
	probabilities, class := t.Softmax(e.Logits), measure.Greatest(e.Logits)
	own := probabilities[e.Labels[0]]
	if probabilities[class] < leastOdds*own {
		return nil, 0
	}
	return []int32{int32(class)}, 1 - own
}

// judgeLabels is judgeClass for a multi-label example. It suggests changing only the suspect classes.
func judgeLabels(e Example, t measure.Temperature) (suggested []int32, score float64) {
	for class, logit := range e.Logits {
		has := slices.Contains(e.Labels, int32(class))
		if has {
			logit = -logit
		}
		if against := t.Sigmoid(logit); against >= leastOdds*(1-against) {
			has, score = !has, max(score, against)
		}
		if has {
			suggested = append(suggested, int32(class))
		}
	}
	return suggested, score
}

func (p Predictions) names(classes []int32) []string {
	names := make([]string, len(classes))
	for i, class := range classes {
		names[i] = p.Classes[class]
	}
	return names
}
