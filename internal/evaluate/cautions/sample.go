package cautions

import (
	"cmp"
	"fmt"
	"strings"

	"convoy/internal/notice"
	"convoy/internal/text"
)

// CorrectedLabels is the kind of caution for scored examples of which many have corrected labels.
const CorrectedLabels = "corrected_labels"

// An accuracy is uncertain if its confidence interval reaches further than this on each side.
// A sensitivity, a specificity and multi-label metrics are uncertain if a class has fewer examples, or if they
// are in fewer groups.
const widestMargin, fewestOfClass = 0.03, 30

// The accuracy of an imbalanced set says little about a class with fewer examples than this.
const handful = 10

// independent returns how many independent examples the scored ones are worth. A job does not record the
// answers of each group, so this takes the worst case, in which a group is right or wrong as a whole.
func (e Evaluated) independent() float64 {
	if e.Groups == nil {
		return float64(e.Examples)
	}
	if n := e.Groups.Effective; n >= 1 { // a client has sent it, so it may be NaN
		return min(n, float64(e.Examples))
	}
	return min(1, float64(e.Examples))
}

// few begins a caution about the size of the sample, and returns it with its figures. finding ends the sentence.
func (e Evaluated) few(finding string, args ...any) (Caution, notice.Notice) {
	c, sample := Caution{Examples: e.Examples, Groups: int(e.Groups.GetCount())}, text.NumberOf(e.Examples, e.of("example"))
	remedy := "More of them narrow this."
	if e.Groups != nil {
		groups := text.NumberOf(c.Groups, text.If(e.Groups.Suspected, "suspected ")+"group") + text.If(c.Groups > 1, ", such as patients,")
		sample, remedy = groups+" among the "+sample, "More groups narrow this."
	}
	n := notice.Cautionf(FewExamples, "With only %s, "+finding+".", append([]any{sample}, args...)...)
	n.Text += text.If(e.LostGroups, " These are in groups, so any range that takes them as independent is too narrow.")
	return c, n.Advise("%s", remedy)
}

// uncertainAnswers returns at most one caution for a single-label evaluation. It says that the examples are too
// few for the accuracy, that those of a class are too few for its recall, or both.
func (e Evaluated) uncertainAnswers() []Caution {
	c, n, uncertain := e.uncertainAccuracy()
	rates := e.uncertainRates()
	switch {
	case uncertain && !e.showsInterval:
		n.Text = strings.TrimSpace(n.Text + " " + rates)
		return []Caution{c.saying(n)}
	case rates != "":
		n = notice.Cautionf(FewExamples, "%s", rates).Advise("More %s narrow this.", cmp.Or(text.If(e.Groups != nil, "groups"), "of them"))
		return []Caution{Caution{Examples: e.Examples, Groups: int(e.Groups.GetCount())}.saying(n)}
	case !uncertain && e.Scores.Measured.Unequal() && e.Scores.Measured.RarestExamples < handful:
		return e.rarest("the accuracy says little about that class")
	}
	return nil
}

// uncertainRates returns a sentence for the sensitivity and for the specificity if it rests on few examples, or "".
func (e Evaluated) uncertainRates() string {
	r := cmp.Or(e.Rates, e.rates(e.Scores.Measured))
	sizes, _ := e.Scores.Measured.TwoClassSizes()
	var sentences []string
	for _, rate := range r.Each() {
		class := *e.Positive
		if rate.Name != RateNames[0] {
			class = 1 - class
		}
		if e.independentIn(class, sizes) >= fewestOfClass {
			continue
		}
		sample := text.NumberOf(rate.Examples, e.of("example")) + " of " + cmp.Or(text.If(rate.Class != "", fmt.Sprintf("%.40q", rate.Class)), "the other class")
		sentence := fmt.Sprintf("The %s rests on only %s%s", rate.Name, text.If(rate.Examples >= fewestOfClass, "a few groups among the "), sample)
		if rate.Interval != nil {
			sentence += fmt.Sprintf(", and may be %.1f to %.1f %%", 100*rate.Interval[0], 100*rate.Interval[1])
		}
		sentences = append(sentences, sentence+".")
	}
	return strings.Join(sentences, " ")
}

// uncertainAccuracy reports whether the accuracy's interval is wide, and returns the caution that says so.
func (e Evaluated) uncertainAccuracy() (c Caution, n notice.Notice, uncertain bool) {
	low, high := e.AccuracyInterval()
	c, n = e.few("the true accuracy may be %.1f to %.1f %% (95 %% confidence%s)", 100*low, 100*high, text.If(e.Groups != nil, ", if each group counts as one example"))
	c.Interval = []float64{low, high}
	return c, n, high-low > 2*widestMargin
}

func (e Evaluated) rareClass() []Caution {
	if e.Groups != nil && e.independent() < fewestOfClass {
		c, n := e.few("mAP and F1 are uncertain")
		return []Caution{c.saying(n)}
	}
	if rarest := e.Scores.Measured.GetRarestExamples(); rarest == 0 || rarest >= fewestOfClass {
		return nil
	}
	return e.rarest("mAP and F1 are uncertain")
}

// rarest returns the caution about the few examples of the rarest class.
func (e Evaluated) rarest(consequence string) []Caution {
	return []Caution{Caution{Examples: e.Examples}.saying(notice.Cautionf(FewExamples,
		"The rarest class has only %d of the %d %s, so %s.", e.Scores.Measured.RarestExamples, e.Examples, e.of("examples"), consequence).Advise("Evaluate more examples of it."))}
}

// correctedLabels cautions if corrections can have moved an accuracy by more than widestMargin. A table of
// corrections does not say where they came from. But people mostly review the labels with which a model disagrees.
func (e Evaluated) correctedLabels() []Caution {
	if float64(e.Relabelled) <= widestMargin*float64(e.Examples) {
		return nil
	}
	return []Caution{Caution{Examples: e.Examples, Relabelled: e.Relabelled}.saying(notice.Cautionf(CorrectedLabels,
		"Corrections have changed the labels of %d of the %s. If they follow a model's suggestions, the figures favour that model and its successors.",
		min(e.Relabelled, e.Examples), text.NumberOf(e.Examples, e.of("example"))).Advise("Confirm them on images that were labelled without a model."))}
}
