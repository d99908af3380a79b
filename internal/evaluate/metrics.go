package evaluate

import (
	"cmp"
	"fmt"

	"convoy/api"
	"convoy/internal/data/core"
	"convoy/internal/evaluate/crossval"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/lists"
	"convoy/internal/numeric/measure"
	"convoy/internal/target"
	"convoy/internal/text"
)

// A Sample says how scored examples depend on each other. In the zero value they are independent.
type Sample struct {
	Groups     core.Groups
	LostGroups bool              // the examples are in groups that are not known
	Folds      *crossval.HeldOut // nil unless the scores are these predictions, whose folds share training images
}

// Metrics are the figures that follow from a network's scores.
type Metrics struct {
	scoring.Evaluation
	Network   *scoring.Network
	Names     []string // of the network's classes or targets
	GroupedBy string   // the flags that name the groups of ByGroup or TargetsByGroup
	// AboutIntervals says what dependence the intervals allow for, or why there are none. It is "" for independent images.
	AboutIntervals string

	// These are for a model that predicts classes.
	ByImage scoring.Diagnosis
	ByGroup *scoring.WholeGroups // nil without named groups

	// These are for a regression model.
	ByTarget       []scoring.TargetScore
	TargetsByGroup []scoring.TargetScore // nil without named groups

	groups *api.Groups // nil unless some of the examples are known to share one
}

// MetricsOf computes nothing with the network. scored needs its Outcomes.
func MetricsOf(t *scoring.Network, scored scoring.Evaluation, s Sample) Metrics {
	m, members := Metrics{Evaluation: scored, Network: t, Names: t.ClassNames()}, scored.Outcomes.Members(s.Groups)
	m.groups = api.NewGroups(lists.Map(members, func(examples []int) int { return len(examples) }), s.Groups.Suspected)
	if t.Kind().Has(target.Classes) {
		m.addRates(s, members)
	} else {
		m.addErrors(s)
	}
	return m
}

// design returns how the examples depend on each other, or nil if that is not known, and Metrics.AboutIntervals.
// byGroup says which of them share one of the sample's Groups.
func (s Sample) design(byGroup measure.SampleDesign) (_ *measure.SampleDesign, about string) {
	groups := func(d measure.SampleDesign) string { return text.NumberOf(d.Groups(), "group") }
	switch {
	case s.Folds != nil:
		d := s.Folds.Predictions().Design()
		return &d, "the intervals allow for the overlap of the folds" + text.If(d.Groups() < len(s.Folds.Examples), ", and for "+groups(d))
	case s.LostGroups:
		return nil, "no intervals, because the images are in groups that are not known"
	case byGroup.IsIndependent():
		return &byGroup, ""
	}
	return &byGroup, "the intervals allow for their " + groups(byGroup) + text.If(s.Groups.Suspected, "; they seem to be grouped as by `"+s.Groups.Flags+"`")
}

// addRates takes the examples of each group, which are nil if no two share one.
func (m *Metrics) addRates(s Sample, members [][]int) {
	var design *measure.SampleDesign
	design, m.AboutIntervals = s.design(m.Outcomes.Design(s.Groups))
	m.ByImage = m.Diagnose(design)
	if design != nil && m.Outcomes.HasProbabilities() && members != nil && s.Groups.AreNamed() {
		m.ByGroup, m.GroupedBy = new(m.WholeGroups(members, design.Inflation)), s.Groups.Flags
	}
	if m.groups != nil && m.ByImage.Binary {
		m.groups.EffectiveByClass = []float64{m.effectiveIn(0, members), m.effectiveIn(1, members)}
	}
	if class := m.Network.Positive(); class != nil {
		m.ByImage.SetPositive(*class)
		if m.ByGroup != nil {
			m.ByGroup.SetPositive(*class)
		}
	}
}

// effectiveIn returns how many independent examples those of a class are worth, if each group is right or wrong as a whole.
func (m *Metrics) effectiveIn(class int32, members [][]int) float64 {
	sizes := lists.Map(members, func(examples []int) int {
		return len(lists.Where(examples, func(i int) bool { return m.Outcomes.Has(i, class) }))
	})
	if groups := api.NewGroups(sizes, false); groups != nil {
		return groups.Effective
	}
	return float64(m.Result.ByClass[class].Examples)
}

func (m *Metrics) addErrors(s Sample) {
	byGroup := m.Outcomes.Design(s.Groups)
	design, about := s.design(byGroup)
	m.ByTarget, m.AboutIntervals = m.Targets(m.Names), about
	if design == nil {
		return
	}
	if byGroup.Groups() < m.Examples && s.Groups.AreNamed() {
		whole := measure.IndependentDesign(byGroup.Groups())
		whole.Inflation, m.GroupedBy = design.Inflation, s.Groups.Flags
		m.TargetsByGroup = lists.Map(m.ByTarget, func(t scoring.TargetScore) scoring.TargetScore { return t.OfGroups(byGroup).WithIntervals(whole) })
	}
	if design.Groups() < measure.FewestGroups {
		m.AboutIntervals = fmt.Sprintf("no intervals, because they need %d %s", measure.FewestGroups, cmp.Or(text.If(design.Groups() < m.Examples, "groups"), "examples"))
		return
	}
	m.ByTarget = lists.Map(m.ByTarget, func(t scoring.TargetScore) scoring.TargetScore { return t.WithIntervals(*design) })
}

// Detection returns how the model finds its positive class, or nil if it has none.
func (m *Metrics) Detection() *Detection {
	class := m.Network.Positive()
	if class == nil {
		return nil
	}
	positives := m.Result.ByClass[*class].Examples
	return detectionOf(m.Network, m.ByImage.Overall, positives, m.Examples-positives, m.AboutIntervals)
}

// Ranks reports whether the classes compete, so that an image has one true class among them.
func (m *Metrics) Ranks() bool { return m.Network.Kind().Has(target.Ranking) }

// HasTop5 reports whether the top-5 accuracy says anything.
func (m *Metrics) HasTop5() bool { return len(m.Names) > scoring.TopN && m.Ranks() }

// TooLarge says why the Outcomes have no probabilities.
func (m *Metrics) TooLarge() string {
	return fmt.Sprintf("%s examples of %s classes have more than %s probabilities, or need over a quarter of the memory: evaluate fewer examples",
		text.Grouped(m.Examples+m.LeftOut), text.Grouped(len(m.Names)), text.Grouped(scoring.MaxProbabilities))
}
