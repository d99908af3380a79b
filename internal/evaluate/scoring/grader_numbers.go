package scoring

import (
	"fmt"
	"math"
	"slices"

	"convoy/internal/data/core"
	"convoy/internal/formats/classnames"
	"convoy/internal/lists"
	"convoy/internal/target"
)

// numberGrader is the grader for regression.
type numberGrader struct{}

func (numberGrader) suits(m core.Manifest) error {
	if m.Kind().Has(target.Classes) {
		return fmt.Errorf("data set %s has classes, but the network is a regression model: name a set whose table has its targets, with --data and --target-column", m.Name)
	}
	return nil
}

// translate finds the network's targets among the set's by name, and ignores the set's other ones.
func (numberGrader) translate(l *labelling, t *Network, m core.Manifest, theirs target.Table) error {
	l.labels = sameLabels(theirs)
	names := ClassNamesOf(m)
	if t.TrainedOn(m) || slices.Equal(names, t.names) {
		l.truth = theirs
		return nil
	}
	own := classnames.List{Names: t.names, IDs: t.aliases}.Match(names)
	columns := make([]int, len(t.names))
	for i, name := range t.names {
		if columns[i] = slices.Index(own, int32(i)); columns[i] < 0 {
			return fmt.Errorf("data set %s lacks the network's target %q, and has %s: give its column that name, or rename the network's targets with --class-names",
				m.Name, name, listed(quoted(names)))
		}
	}
	for label := range theirs.Len() {
		row := theirs.Value(label).Numbers
		for _, column := range columns {
			l.truth.Numbers = append(l.truth.Numbers, row[column])
		}
	}
	return nil
}

// grade ranks an example by its largest error, in standard deviations of the training values. So targets with
// different units count alike.
func (numberGrader) grade(c *tally, i int, label int32, scores []float32) {
	m := Mistake{Truth: c.truth.Value(int(label)).Numbers, Predicted: c.decoder.Decode(scores).Numbers}
	for k, scale := range c.decoder.Scales {
		c.columns[k].Add(m.Truth[k], m.Predicted[k])
		if margin := math.Abs(m.Predicted[k]-m.Truth[k]) / scale.Std; margin > m.Margin {
			m.Class, m.Margin = k, margin
		}
	}
	c.worst.add(c.examples.position(i), m)
}

func (numberGrader) finish(c *tally, e *Evaluation) { e.Columns = c.columns }

func (numberGrader) ofMeans(_, _ []float64) []int32 { return nil }

func (numberGrader) sample(t *Network, truth target.Value, scores []float32) Sample {
	const shown = 3
	d := t.Decoder()
	words := func(v target.Value) string {
		var parts []string
		for i, scale := range d.Scales {
			parts = append(parts, t.names[i]+" "+scale.Format(v.Numbers[i]))
		}
		return lists.First(parts, shown)
	}
	return Sample{Truth: words(truth), Answer: Prediction{Name: words(d.Decode(scores))}}
}
