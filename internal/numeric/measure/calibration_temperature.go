package measure

import (
	"math"
	"slices"
)

// This file measures how well probabilities match the accuracy, and corrects them by
// temperature scaling: Guo et al., "On calibration of modern neural networks", 2017. Results are
// bit-identical on every machine.

// A Temperature divides a network's scores before they become probabilities. Above 1 it makes the
// network less confident. 0 stands for none, and acts like 1.
type Temperature float32

// These are the limits of a temperature.
const MinTemperature, MaxTemperature Temperature = 1.0 / 32, 32

func (t Temperature) scale(score float32) float32 {
	if t == 0 {
		return score
	}
	return min(max(score/float32(t), -math.MaxFloat32), math.MaxFloat32)
}

// Sigmoid returns the probability of one score of a multi-label model.
func (t Temperature) Sigmoid(score float32) float64 { return Probability(t.scale(score)) }

// Softmax returns the probabilities of a single-label model's scores.
func (t Temperature) Softmax(scores []float32) []float64 {
	scaled := make([]float32, len(scores))
	for i, score := range scores {
		scaled[i] = t.scale(score)
	}
	return Softmax(scaled)
}

// An CalibrationExample has the scores for an image that did not train the network, and the image's classes.
type CalibrationExample struct {
	Scores  []float32
	Classes []int32
}

// FitTemperature returns the temperature with the least cross-entropy on the examples, within the limits.
//
// If all answers are right, plain cross-entropy falls until the temperature is 0. So the targets are
// smoothed as in Platt, "Probabilistic outputs for support vector machines", 1999: of n examples,
// each gives 1 ÷ (n + 2) of its target to the best wrong answer. That is about one more mistake.
func FitTemperature(examples []CalibrationExample, multiLabel bool) Temperature {
	slope, doubt := softmaxSlope, 1/float64(len(examples)+2)
	if multiLabel {
		slope = sigmoidSlope
	}
	// The loss is convex in 1/T, so bisection finds where its derivative is 0.
	low, high := MinTemperature, MaxTemperature
	for range 20 {
		middle, sum := Temperature(math.Sqrt(float64(low)*float64(high))), 0.0
		for _, e := range examples {
			sum += slope(e, middle, doubt)
		}
		switch {
		case sum == 0: // such as for scores that are all equal
			return middle
		case sum > 0:
			low = middle
		default:
			high = middle
		}
	}
	if low == MinTemperature {
		return low
	}
	return high
}

// softmaxSlope returns the derivative of an example's loss by 1/T.
func softmaxSlope(e CalibrationExample, t Temperature, doubt float64) (slope float64) {
	own, rival := float64(e.Scores[e.Classes[0]]), -1
	for class, p := range t.Softmax(e.Scores) {
		slope += float64(p * (float64(e.Scores[class]) - own))
		if class != int(e.Classes[0]) && (rival < 0 || e.Scores[class] > e.Scores[rival]) {
			rival = class
		}
	}
	if rival < 0 {
		return 0
	}
	return slope - float64(doubt*(float64(e.Scores[rival])-own))
}

// sigmoidSlope is softmaxSlope for a multi-label example. Its classes share the doubt.
func sigmoidSlope(e CalibrationExample, t Temperature, doubt float64) (slope float64) {
	doubt /= float64(len(e.Scores))
	for class, score := range e.Scores {
		target := doubt
		if slices.Contains(e.Classes, int32(class)) {
			target = 1 - doubt
		}
		slope += float64((t.Sigmoid(score) - target) * float64(score))
	}
	return slope
}
