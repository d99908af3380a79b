package inspect

import (
	"fmt"
	"slices"

	"convoy/data/core"
	"convoy/internal/target"
)

// classGrader is the grader for one class in each image.
type classGrader struct{}

func (classGrader) suits(m core.Manifest) error {
	if err := needClasses(m); err != nil || m.Kind().Has(target.Ranking) {
		return err
	}
	return fmt.Errorf("data set %s is %s, but the network is single-label: name a set with one label for each image", m.Name, m.Kind().Adjective())
}

func (classGrader) translate(l *labelling, t *Trained, m core.Manifest, _ target.Table) (err error) {
	l.match, err = t.match(m)
	l.labels = l.classes
	for class := range l.truth.Outputs { // for a multi-label network
		l.truth.Sets = append(l.truth.Sets, []int32{int32(class)})
	}
	return err
}

func (classGrader) grade(c *tally, i int, label int32, scores []float32) {
	greater := 0
	for _, v := range scores {
		greater += oneIf(v > scores[label])
	}
	c.top5 += oneIf(greater < TopN)
	if predicted := c.decoder.Decode(scores).Classes[0]; predicted == label {
		c.correct++
	} else {
		c.worst.add(c.examples.position(i), wrongClass(c.decoder, int(label), int(predicted), scores))
	}
}

// wrongClass describes an example for which another class is predicted. Without thresholds, its margin is
// the difference of the two scores, the logarithm of the ratio of their probabilities. Unlike the
// greatest probability, that is also high if the label is ruled out and other classes are in doubt.
func wrongClass(d target.Decoder, label, predicted int, scores []float32) Mistake {
	p := d.Probabilities(scores)
	return Mistake{
		Labels: []int32{int32(label)}, Class: predicted, Probability: p[predicted], LabelProbability: p[label],
		Margin: aboveThreshold(d, scores, predicted) - aboveThreshold(d, scores, label),
	}
}

func (classGrader) finish(c *tally, e *Evaluation) {
	e.Confusion = make(Confusion, c.form.Classes)
	for row := range slices.Chunk(c.answers, c.form.Row()) {
		e.Confusion.add(int(row[0]), int(row[1]))
	}
}

// ofMeans takes the greatest ratio of mean and threshold. For a group of one, that is the decoder's class.
func (classGrader) ofMeans(means, thresholds []float64) []int32 {
	best := 0
	for class, p := range means {
		if p*thresholds[best] > means[best]*thresholds[class] {
			best = class
		}
	}
	return []int32{int32(best)}
}

func (classGrader) sample(t *Trained, truth target.Value, scores []float32) Sample {
	d := t.Decoder()
	predicted := d.Decode(scores).Classes
	return t.classSample(truth.Classes, predicted, d.Probabilities(scores)[predicted[0]])
}
