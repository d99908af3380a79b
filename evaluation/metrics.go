package evaluation

import (
	"cmp"
	"fmt"

	"convoy/api"
	"convoy/data/core"
	"convoy/internal/lists"
	"convoy/internal/numeric/residual"
	"convoy/internal/target"
	"convoy/internal/text"
	"convoy/scoring"
	"convoy/scoring/folds"
)

// A Sample says how scored examples depend on each other. In the zero value they are independent.
type Sample struct {
	Groups     core.Groups
	LostGroups bool           // the examples are in groups that are not known
	Folds      *folds.HeldOut // nil unless the scores are these predictions, whose folds share training images
}

// Metrics are the figures that follow from a network's scores.
type Metrics struct {
	scoring.Evaluation
	Network   *scoring.Network
	Names     []string // of the network's classes or targets
	GroupedBy string   // the flags that name the groups of ByGroup or TargetsByGroup

	// These are for a model that predicts classes.
	ByImage    scoring.Diagnosis
	ByGroup    *scoring.WholeGroups // nil without named groups
	Dependence string               // why the images are not independent; "" if they are

	// These are for a regression model.
	ByTarget       []scoring.TargetScore
	TargetsByGroup []scoring.TargetScore // nil without named groups
	AboutIntervals string                // a clause that begins with a semicolon, or ""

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

// addRates takes the examples of each group, which are nil if no two share one.
func (m *Metrics) addRates(s Sample, members [][]int) {
	m.Dependence = dependence(s.Folds != nil, s.Groups, members != nil, s.LostGroups)
	m.ByImage = m.Diagnose(m.Dependence == "")
	if m.Outcomes.HasProbabilities() && members != nil && !s.Groups.Suspected {
		m.ByGroup, m.GroupedBy = new(m.WholeGroups(members, s.Folds == nil)), s.Groups.Flags
	}
	if class := m.Network.Positive(); class != nil {
		m.ByImage.SetPositive(*class)
		if m.ByGroup != nil {
			m.ByGroup.SetPositive(*class)
		}
	}
}

// dependence says why some images are not independent, or returns "". With shared, some are in the same group.
func dependence(ofFolds bool, groups core.Groups, shared, lost bool) string {
	switch {
	case ofFolds:
		return "the folds share training images"
	case shared && groups.Suspected:
		return "the images seem to be grouped as by `" + groups.Flags + "`"
	case shared || lost:
		return "the images are in groups"
	}
	return ""
}

func (m *Metrics) addErrors(s Sample) {
	m.ByTarget = m.Targets(m.Names)
	byGroup := m.Outcomes.Design(s.Groups)
	design, lost := byGroup, s.LostGroups
	if s.Folds != nil {
		design, lost = s.Folds.Predictions().Design(), false
	}
	if byGroup.Groups() < m.Examples && !s.Groups.Suspected {
		whole := residual.Independent(byGroup.Groups())
		whole.Inflation, m.GroupedBy = design.Inflation, s.Groups.Flags
		m.TargetsByGroup = lists.Map(m.ByTarget, func(t scoring.TargetScore) scoring.TargetScore { return t.OfGroups(byGroup).WithIntervals(whole) })
	}
	grouped := design.Groups() < m.Examples
	switch {
	case lost:
		m.AboutIntervals = "; no intervals, because the images are in groups that are not known"
	case design.Groups() < residual.FewestGroups:
		m.AboutIntervals = fmt.Sprintf("; no intervals, because they need %d %s", residual.FewestGroups, cmp.Or(text.If(grouped, "groups"), "examples"))
	default:
		m.AboutIntervals = text.If(grouped, fmt.Sprintf("; the intervals allow for their %d groups", design.Groups()))
		m.ByTarget = lists.Map(m.ByTarget, func(t scoring.TargetScore) scoring.TargetScore { return t.WithIntervals(design) })
	}
	if s.Groups.Suspected && s.Folds == nil && grouped {
		m.AboutIntervals += "; they seem to be grouped as by `" + s.Groups.Flags + "`"
	}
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
