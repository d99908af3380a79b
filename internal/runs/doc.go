// Package runs reads a job's status, history and checkpoints, from a cluster or from the folder
// that `train` made.
//
// A Run is one job of either kind, and a Reader has many. A Finder turns the name that a user
// typed into them, by the same rule for every command.
//
// It is not a public package, and can change at any time.
//
// # Readers
//
// The web UI, TensorBoard, webhooks and all read-only commands use a [Reader], the read-only part
// of the client. [Folders] implements it for folders, so they treat a job and a run alike.
//
// # Results
//
// CautionsFor (evaluated.go) gives the cautions of an accuracy for every command, from the facts
// about the set that the client has sent with the job. inputs.go adds the cautions that the
// client has found in the data, the weights and the settings. calibrated.go finds a run's calibrated model, and calibrated_advice.go says
// how to get one. folds.go reads the result of a cross-validation.
//
// ModelCautions (model.go) says what every user of a model must know, such as that its training is unfinished.
// replacing.go finds what a model lacks of the one that it replaces.
//
// RatesOf (rates.go) gives the sensitivity and the specificity of a job with a positive class, which every result
// shows first. SameExamples (same_examples.go) says whether the results of two jobs can be compared.
package runs
