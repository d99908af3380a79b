package nn

import (
	"slices"

	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/fmath"
	"convoy/kernels"
)

// Teaching holds a teacher model's logits for knowledge distillation. If a
// training Batch has a Teaching, the batch's labels are keys of Lessons. The
// loss of an unlabelled example is
//
//	T² · KL(teacher's probabilities ‖ network's probabilities)
//
// where both models' logits are divided by the temperature T, as in Hinton,
// Vinyals and Dean, 2015. The loss of a labelled example is the mean of that
// term and the network's Loss, which must not be SquaredDistance.
type Teaching struct {
	Temperature float32
	Lessons     map[int32]Lesson
}

// A Lesson holds the distillation targets of one example: the teacher's logits,
// and the true label if there is one.
type Lesson struct {
	// Label is the example's true label, or NoLabel if the example is
	// unlabelled. For an unlabelled example, the teacher's prediction counts as
	// the correct class.
	Label int32
	// Scores holds the teacher model's logit for each class.
	Scores []float32
}

// NoLabel is the Lesson.Label of an unlabelled example, which is trained only
// on the teacher's logits.
const NoLabel = -1

// distillationHardLabelWeight is the weight of the true label's loss when a labelled
// example is trained by distillation. The teacher's term gets the remaining
// weight.
const distillationHardLabelWeight = 0.5

// distillationState holds the teacher's logits for the current training pass,
// and the buffers for computing the distillation loss.
type distillationState struct {
	// Teaching holds the teacher's logits. It is nil if the current pass
	// does not use distillation.
	*Teaching
	studentLoss Loss

	hardLabels                         []int32
	hardMultiLabelSets                 [][]int32
	teacherLogits, studentLogitsOrGrad []float64
}

// blendWithDistillationLoss returns a loss function that blends the hard-label loss f with the
// distillation loss. The returned function takes keys of Teaching.Lessons in
// place of labels.
func (d *distillationState) blendWithDistillationLoss(f lossFunc) lossFunc {
	return func(p *kernels.Pool, classes int, y []float32, keys []int32, targets Targets, losses []float64, gy []float32) kernels.Hits {
		targets = d.resolveHardLabels(keys, targets)
		hits := f(p, classes, y, d.hardLabels, targets, losses, gy)
		for i, key := range keys {
			lesson, share := d.Lessons[key], distillationHardLabelWeight
			outputs, gradient := y[i*classes:][:classes], gy[i*classes:][:classes]
			if lesson.Label == NoLabel {
				share = 0
			}
			losses[i] = float64(share*losses[i]) + float64((1-share)*d.distillationLoss(lesson.Scores, outputs))
			for c, slope := range d.studentLogitsOrGrad {
				gradient[c] = float32(float64(share*float64(gradient[c])) + float64((1-share)*slope))
			}
		}
		return hits
	}
}

// resolveHardLabels fills d.hardLabels with the true label of each example in
// keys, or with the teacher's prediction if the example is unlabelled. It
// returns the Targets for those labels, which for multi-label data hold one
// label set per example.
func (d *distillationState) resolveHardLabels(keys []int32, given Targets) Targets {
	d.hardLabels, d.hardMultiLabelSets = floats.Grown(d.hardLabels, len(keys)), d.hardMultiLabelSets[:0]
	for i, key := range keys {
		switch lesson := d.Lessons[key]; {
		case given.Sets != nil && lesson.Label == NoLabel:
			d.hardLabels[i], d.hardMultiLabelSets = int32(i), append(d.hardMultiLabelSets, classesWithPositiveLogit(lesson.Scores))
		case given.Sets != nil:
			d.hardLabels[i], d.hardMultiLabelSets = int32(i), append(d.hardMultiLabelSets, given.Sets[lesson.Label])
		case lesson.Label == NoLabel:
			d.hardLabels[i] = int32(max(0, slices.Index(lesson.Scores, slices.Max(lesson.Scores))))
		default:
			d.hardLabels[i] = lesson.Label
		}
	}
	if given.Sets != nil {
		given.Sets = d.hardMultiLabelSets
	}
	return given
}

// classesWithPositiveLogit returns the classes whose logit is above 0, which are a
// multi-label prediction.
func classesWithPositiveLogit(scores []float32) (classes []int32) {
	for class, score := range scores {
		if score > 0 {
			classes = append(classes, int32(class))
		}
	}
	return classes
}

// distillationLoss returns T² times the KL divergence between the teacher's and
// the student's probabilities at temperature T, for one example. It leaves the
// gradient of the student's outputs in d.studentLogitsOrGrad.
func (d *distillationState) distillationLoss(teacherLogits, studentOutputs []float32) (loss float64) {
	temperature, sign := float64(d.Temperature), 1.0
	// The student's outputs are RBF distances, for which lower is better.
	// Negating them gives logits.
	if d.studentLoss == (Discriminative{}) {
		sign = -1
	}
	d.teacherLogits, d.studentLogitsOrGrad = floats.Grown(d.teacherLogits, len(teacherLogits)), floats.Grown(d.studentLogitsOrGrad, len(teacherLogits))
	for c := range teacherLogits {
		d.teacherLogits[c], d.studentLogitsOrGrad[c] = float64(teacherLogits[c])/temperature, float64(studentOutputs[c])/(sign*temperature)
	}
	// Treat each multi-label output as a two-class problem, because
	// sigmoid(z) is the first element of softmax(z, 0).
	if _, binary := d.studentLoss.(BinaryCrossEntropy); binary {
		for c := range teacherLogits {
			teacher, student := [2]float64{d.teacherLogits[c]}, [2]float64{d.studentLogitsOrGrad[c]}
			loss += klDivergenceOfLogits(teacher[:], student[:])
			d.studentLogitsOrGrad[c] = student[0]
		}
	} else {
		loss = klDivergenceOfLogits(d.teacherLogits, d.studentLogitsOrGrad)
	}
	for c := range d.studentLogitsOrGrad {
		d.studentLogitsOrGrad[c] *= sign * temperature
	}
	return float64(temperature*temperature) * loss
}

// klDivergenceOfLogits returns KL(softmax(teacher) ‖ softmax(student)) for two
// vectors of logits. It overwrites student with the gradient of that divergence
// with respect to the student's logits.
func klDivergenceOfLogits(teacher, student []float64) (sum float64) {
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
