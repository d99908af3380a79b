package measure

import "math"

// CalibrationBins is the number of equal ranges into which the calibration error divides the probabilities.
const CalibrationBins = 10

// ConfidenceLevels are the probabilities at which a Reliability counts confident answers.
var ConfidenceLevels = [...]float64{0.5, 0.8, 0.9, 0.95, 0.99}

// An AnswerCount is a number of answers, and how many of them are right.
type AnswerCount struct{ Answers, Right int }

func (c *AnswerCount) add(right bool) {
	c.Answers++
	if right {
		c.Right++
	}
}

// Reliability compares the probabilities of answers with how often they are right.
type Reliability struct {
	AnswerCount
	Above [len(ConfidenceLevels)]AnswerCount // the answers whose probability is at least each of the ConfidenceLevels

	excess [CalibrationBins]float64 // the sum of the probabilities, minus the right answers
}

// Add counts an answer. A probability that is NaN counts as 0.
func (r *Reliability) Add(probability float64, right bool) {
	if math.IsNaN(probability) {
		probability = 0
	}
	r.add(right)
	for i, level := range ConfidenceLevels {
		if probability >= level {
			r.Above[i].add(right)
		}
	}
	bin := min(int(probability*CalibrationBins), CalibrationBins-1)
	r.excess[bin] += probability
	if right {
		r.excess[bin]--
	}
}

// ECE returns the expected calibration error: the distance between a bin's mean probability and its
// accuracy, averaged over the answers. It is 0 without answers.
func (r *Reliability) ECE() (sum float64) {
	for _, excess := range r.excess {
		sum += math.Abs(excess)
	}
	return sum / float64(max(1, r.Answers))
}
