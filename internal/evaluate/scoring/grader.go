package scoring

import (
	"fmt"

	"convoy/internal/data/core"
	"convoy/internal/target"
)

// A grader has the parts of an evaluation that depend on the kind of target. Each is in a file
// grader_KIND.go.
type grader interface {
	// suits returns an error if a network of this kind cannot be evaluated on the set m.
	suits(m core.Manifest) error
	// translate fills in l for a set of this kind, whose labels stand for theirs.
	translate(l *labelling, t *Network, m core.Manifest, theirs target.Table) error
	// grade counts the answer for example i of the selection.
	grade(c *tally, i int, label int32, scores []float32)
	// finish adds to e what follows from all answers. e has its Result.
	finish(c *tally, e *Evaluation)
	// ofMeans returns the classes that a group's mean probabilities predict. thresholds are probabilities too.
	ofMeans(means, thresholds []float64) []int32
	// sample describes the answer for one example, without its image.
	sample(t *Network, truth target.Value, scores []float32) Sample
}

func graderOf(k target.Kind) grader {
	return target.Choose[grader](k, classGrader{}, labelGrader{}, numberGrader{})
}

// Suits returns an error if the network's kind of target cannot be evaluated on the set m.
func (t *Network) Suits(m core.Manifest) error { return graderOf(t.Kind()).suits(m) }

// needClasses is suits for the kinds that have classes.
func needClasses(m core.Manifest) error {
	if m.Kind().Has(target.Classes) {
		return nil
	}
	return fmt.Errorf("data set %s has numbers as targets, but the network predicts classes: leave out --target-column, or name a regression model", m.Name)
}
