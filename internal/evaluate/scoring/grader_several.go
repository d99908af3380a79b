package scoring

import (
	"math"
	"slices"

	"convoy/internal/data/core"
	"convoy/internal/lists"
	"convoy/internal/target"
)

// labelGrader is the grader for multi-label data.
type labelGrader struct{}

func (labelGrader) suits(m core.Manifest) error { return needClasses(m) }

func (labelGrader) translate(l *labelling, t *Network, m core.Manifest, theirs target.Table) (err error) {
	if l.match, err = t.match(m); err != nil {
		return err
	}
	l.labels, l.partial = sameLabels(theirs), map[int32]bool{}
	for label, classes := range theirs.Sets {
		own := []int32{}
		for _, class := range classes {
			if l.classes[class] != unknown {
				own = append(own, l.classes[class])
			}
		}
		slices.Sort(own)
		l.partial[int32(label)] = len(own) < len(classes)
		l.truth.Sets = append(l.truth.Sets, slices.Compact(own))
	}
	return nil
}

// grade counts exact matches at probabilities of one half, as training does. The mistakes have to wait,
// because the evaluation may still choose the thresholds.
func (labelGrader) grade(c *tally, i int, label int32, scores []float32) {
	c.seen = append(c.seen, seen{int32(i), label})
	atHalf := target.Decoder{Kind: c.decoder.Kind}
	if slices.Equal(atHalf.Decode(scores).Classes, c.truth.Sets[label]) {
		c.correct++
		c.top5++
		c.partlyCorrect += oneIf(c.partial[label])
	}
}

func (labelGrader) finish(c *tally, e *Evaluation) {
	e.decoder.Thresholds = e.Result.Thresholds
	for k, s := range c.seen {
		scores := c.answers[k*c.form.Row():][:c.form.Classes]
		c.worst.add(c.examples.position(int(s.example)), wrongLabels(e.decoder, c.truth.Sets[s.label], scores)...)
	}
}

// wrongLabels returns the false positives and false negatives of a multi-label example. The
// margin is the distance of a score from its threshold, so that rare classes with low
// thresholds count alike.
func wrongLabels(d target.Decoder, labels []int32, scores []float32) (list []Mistake) {
	predicted := d.Decode(scores).Classes
	for class, score := range scores {
		_, has := slices.BinarySearch(labels, int32(class))
		if _, found := slices.BinarySearch(predicted, int32(class)); found != has {
			margin := math.Abs(aboveThreshold(d, scores, class))
			list = append(list, Mistake{Labels: labels, Class: class, Missed: has, Probability: d.Temperature.Sigmoid(score), Margin: margin})
		}
	}
	return list
}

func (labelGrader) ofMeans(means, thresholds []float64) (classes []int32) {
	for class, p := range means {
		if p > thresholds[class] {
			classes = append(classes, int32(class))
		}
	}
	return classes
}

func (labelGrader) sample(t *Network, truth target.Value, scores []float32) Sample {
	d := t.Decoder()
	predicted, p := d.Decode(scores).Classes, d.Probabilities(scores)
	if predicted == nil {
		return t.classSample(truth.Classes, nil, 1-slices.Max(p))
	}
	return t.classSample(truth.Classes, predicted, slices.Min(lists.Map(predicted, func(class int32) float64 { return p[class] })))
}
