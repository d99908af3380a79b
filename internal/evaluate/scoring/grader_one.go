package scoring

import (
	"cmp"
	"fmt"
	"slices"

	"convoy/internal/data/core"
	"convoy/internal/numeric/fmath"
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

func (classGrader) translate(l *labelling, t *Network, m core.Manifest, _ target.Table) (err error) {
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

// wrongClass describes an example for which another class is predicted.
func wrongClass(d target.Decoder, label, predicted int, scores []float32) Mistake {
	p := d.Probabilities(scores)
	return Mistake{
		Labels: []int32{int32(label)}, Class: predicted, Probability: p[predicted], LabelProbability: p[label],
		Margin: marginOverOthers(d, scores, predicted),
	}
}

// marginOverOthers returns by how much the score of a class exceeds the log-sum-exp of all other scores.
// Without thresholds, that is the log-odds of the class times the temperature. So it orders answers as
// their probabilities do, and it still tells them apart when those round to 1.
func marginOverOthers(d target.Decoder, scores []float32, class int) float64 {
	var others []float64
	for other := range scores {
		if other != class {
			others = append(others, aboveThreshold(d, scores, other))
		}
	}
	temperature, runnerUp, sum := float64(cmp.Or(d.Temperature, 1)), slices.Max(others), 0.0
	for _, score := range others {
		sum += fmath.Exp((score - runnerUp) / temperature)
	}
	return aboveThreshold(d, scores, class) - runnerUp - float64(temperature*fmath.Log(sum))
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

func (classGrader) sample(t *Network, truth target.Value, scores []float32) Sample {
	d := t.Decoder()
	predicted := d.Decode(scores).Classes
	return t.classSample(truth.Classes, predicted, d.Probabilities(scores)[predicted[0]])
}
