package nn

import (
	"slices"

	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/fmath"
	"convoy/kernels"
)

// Teaching has a teacher's answers for the examples of a training Batch, whose labels are then keys of
// Lessons. The loss of an example without a label is
//
//	T² · KL(teacher's probabilities ‖ network's probabilities)
//
// where both divide their scores by the temperature T, as in Hinton, Vinyals and Dean, 2015. An example
// with a label takes the mean of that and of the network's Loss, which must not be SquaredDistance.
type Teaching struct {
	Temperature float32
	Lessons     map[int32]Lesson
}

// A Lesson is what is known of one example.
type Lesson struct {
	Label  int32     // as in a Batch without Teaching, or NoLabel; then the teacher's answer counts as correct
	Scores []float32 // the teacher's logit for each class
}

// NoLabel is the Label of an unlabelled example.
const NoLabel = -1

// hardLabelWeight is the weight of the label in the loss of an example that has one.
const hardLabelWeight = 0.5

// distillationState holds the Teaching of a training pass, and the memory for its losses.
type distillationState struct {
	*Teaching   // nil without a teacher
	studentLoss Loss

	hardLabels                         []int32
	labelSets                          [][]int32
	teacherLogits, studentLogitsOrGrad []float64
}

// wrapLoss returns a loss that takes keys of the lessons in place of f's labels.
func (t *distillationState) wrapLoss(f lossFunc) lossFunc {
	return func(p *kernels.Pool, classes int, y []float32, keys []int32, targets Targets, losses []float64, gy []float32) kernels.Hits {
		targets = t.resolveHardLabels(keys, targets)
		hits := f(p, classes, y, t.hardLabels, targets, losses, gy)
		for i, key := range keys {
			lesson, share := t.Lessons[key], hardLabelWeight
			outputs, gradient := y[i*classes:][:classes], gy[i*classes:][:classes]
			if lesson.Label == NoLabel {
				share = 0
			}
			losses[i] = float64(share*losses[i]) + float64((1-share)*t.distillationLoss(lesson.Scores, outputs))
			for c, slope := range t.studentLogitsOrGrad {
				gradient[c] = float32(float64(share*float64(gradient[c])) + float64((1-share)*slope))
			}
		}
		return hits
	}
}

// resolveHardLabels sets t.labels, and returns what they stand for.
func (t *distillationState) resolveHardLabels(keys []int32, given Targets) Targets {
	t.hardLabels, t.labelSets = floats.Grown(t.hardLabels, len(keys)), t.labelSets[:0]
	for i, key := range keys {
		switch lesson := t.Lessons[key]; {
		case given.Sets != nil && lesson.Label == NoLabel:
			t.hardLabels[i], t.labelSets = int32(i), append(t.labelSets, positiveClasses(lesson.Scores))
		case given.Sets != nil:
			t.hardLabels[i], t.labelSets = int32(i), append(t.labelSets, given.Sets[lesson.Label])
		case lesson.Label == NoLabel:
			t.hardLabels[i] = int32(max(0, slices.Index(lesson.Scores, slices.Max(lesson.Scores))))
		default:
			t.hardLabels[i] = lesson.Label
		}
	}
	if given.Sets != nil {
		given.Sets = t.labelSets
	}
	return given
}

// positiveClasses returns the classes with a score above 0.
func positiveClasses(scores []float32) (classes []int32) {
	for class, score := range scores {
		if score > 0 {
			classes = append(classes, int32(class))
		}
	}
	return classes
}

// distillationLoss returns the teacher's term of one example's loss, and leaves its gradient in t.student.
func (t *distillationState) distillationLoss(scores, outputs []float32) (loss float64) {
	temperature, sign := float64(t.Temperature), 1.0
	if t.studentLoss == (Discriminative{}) { // its outputs are penalties
		sign = -1
	}
	t.teacherLogits, t.studentLogitsOrGrad = floats.Grown(t.teacherLogits, len(scores)), floats.Grown(t.studentLogitsOrGrad, len(scores))
	for c := range scores {
		t.teacherLogits[c], t.studentLogitsOrGrad[c] = float64(scores[c])/temperature, float64(outputs[c])/(sign*temperature)
	}
	if _, binary := t.studentLoss.(BinaryCrossEntropy); binary { // a sigmoid is the softmax of a score and 0
		for c := range scores {
			teacher, student := [2]float64{t.teacherLogits[c]}, [2]float64{t.studentLogitsOrGrad[c]}
			loss += kullbackLeibler(teacher[:], student[:])
			t.studentLogitsOrGrad[c] = student[0]
		}
	} else {
		loss = kullbackLeibler(t.teacherLogits, t.studentLogitsOrGrad)
	}
	for c := range t.studentLogitsOrGrad {
		t.studentLogitsOrGrad[c] *= sign * temperature
	}
	return float64(temperature*temperature) * loss
}

// kullbackLeibler returns KL(softmax(teacher) ‖ softmax(student)). It replaces student by the gradient.
func kullbackLeibler(teacher, student []float64) (sum float64) {
	ofTeacher, ofStudent := logSumExp(teacher), logSumExp(student)
	for c := range teacher {
		logQ, logP := teacher[c]-ofTeacher, student[c]-ofStudent
		q := fmath.Exp(logQ)
		sum += float64(q * (logQ - logP))
		student[c] = fmath.Exp(logP) - q
	}
	return sum
}

func logSumExp(values []float64) float64 {
	greatest, sum := slices.Max(values), 0.0
	for _, v := range values {
		sum += fmath.Exp(v - greatest)
	}
	return greatest + fmath.Log(sum)
}
