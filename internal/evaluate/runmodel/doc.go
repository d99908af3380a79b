// Package runmodel says what a model's run shows about that model, without scoring any image.
//
// [Open] returns the model that a run's name means, with its calibration, and [Store] changes that calibration.
// [Cautions] returns what every user of the model must know, such as that its training is unfinished, and
// [CheckDeployable] refuses such a model. [AdviseCalibration] returns the command that calibrates it, and
// [CalibrateByFolds] applies the calibration that its cross-validation has found.
//
// A cluster stores no calibration. The users of a job derive it from the job's folds, or from the decision keys of its
// recipe with evaluate.Evaluator.ReachAim, and all get the same result.
//
// It is apart from package evaluate, because package prepare needs it for a job's initial weights and its teacher.
package runmodel
