package models

import (
	"convoy/job"
	"convoy/nn"
)

// TeacherAnswers describes the part of the feature cache that holds the
// teacher's outputs in a distillation job. For each training example, the cache
// has one logit per class, and a flag that says whether the teacher finds the
// image out of distribution.
func TeacherAnswers(r job.Recipe) Features {
	return Features{
		Teacher: true, Cut: nn.Cut{Shape: nn.Shape{C: r.Data.Classes + 1, H: 1, W: 1}, MACs: 1e6 * r.Teacher.Loaded.MMACs},
		Last: len(r.Stages), Epoch: r.Epochs - 1, Examples: r.Data.Train, Versions: 1, Shared: r.Data.Name != job.BuiltinDataSet,
	}
}

// teacherModelBytes estimates a worker's memory for the teacher network in
// distillation: the teacher's file, its parameters, its packed weights, and the
// activations of a few images.
func (e memoryEstimator) teacherModelBytes() int64 {
	const activationsPerMMAC = 16 << 10
	l := e.recipe.Teacher.Loaded
	return 3*int64(l.Bytes) + activationsPerMMAC*int64(l.MMACs)
}
