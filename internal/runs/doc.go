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
// result.go, status_json.go and sweep_json.go have the JSON of a run, a job and a sweep. Their cautions come from
// package cautions. calibrated.go names a run's calibrated file, and folds.go reads the result of a
// cross-validation. SameExamples (same_examples.go) says whether two jobs were scored on the same examples.
// backfill.go computes the figures that a status lacks.
package runs
