package train

import (
	"context"

	"convoy/internal/runs"
)

// This file lets the caller of a local run take control at the end of each epoch, as the body of a
// training script's outer loop does. The Python package's convoy.epochs is built on it.
//
// The leader holds the job back after each epoch's evaluation, and keeps its state, its workers and their
// caches. The caller's EpochBody then returns an EpochDecision, which takes one of three paths:
//
//   - If it changes nothing, the job simply continues.
//   - New learning rates become an entry of the job key schedule.changes. The job pauses, gets the recipe
//     with that entry, and resumes. Both recipes agree up to that epoch (job.Recipe.HashAt), so the ledger
//     and the checkpoints stay valid.
//   - If the loop ends, the job stays paused. The run gets its model and its result, and its job file gets
//     the key stop_after. Resuming the run removes those again.
//
// An epoch must not cost more than the one before it. So the body gets only the new part of the history, and the
// log only the new change.
//
// The hold is not part of the Raft log, so a run that is killed resumes like any other. Package train
// carries the decisions out.

// An EpochBody is called before the job's first epoch, and after each epoch but its last, which ends with the run's
// result. The job waits for as long as the EpochBody takes. An error ends the call, and leaves a run that resumes.
type EpochBody func(ctx context.Context, end EpochEnd) (EpochDecision, error)

// EpochEnd describes a run whose epoch has just been evaluated and saved.
type EpochEnd struct {
	// Epochs is the number of epochs that have been trained.
	Epochs int `json:"epochs"`
	// Starts says that no epoch awaits a verdict: the job is new, or it resumes after an epoch whose EpochDecision
	// it has recorded. The EpochBody can still choose the rates of the next epoch.
	Starts bool `json:"starts"`
	// History has the epochs that no earlier call in this process has got.
	History []runs.EpochJSON `json:"history"`
	// GroupRates are the learning rates of the next step, unless the EpochDecision changes them. A job with a plateau
	// schedule has none here, because its rates do not follow from its recipe and cannot be changed.
	Rates GroupRates `json:"rates"`
	// LastRates are those of the epoch's last training step.
	LastRates GroupRates `json:"last_rates"`
	// Checkpoint is the path of the file with the current state. A new job has none.
	Checkpoint string `json:"-"`
}

// An EpochDecision is what an EpochBody has decided.
type EpochDecision struct {
	// Rates, unless it is empty, has the learning rates of the next step. It needs one name for each
	// parameter group that trains. The rest of the schedule is scaled in proportion.
	Rates GroupRates `json:"rates"`
	// Stop ends the run with this epoch. Rates then apply if the run is resumed. A new job ignores Stop.
	Stop bool `json:"stop"`
}

type bodyKey struct{}

// WithEpochBody returns a context with which train.Run and train.Resume call body. The public options of package
// train thus need no field that only one front end uses.
func WithEpochBody(ctx context.Context, body EpochBody) context.Context {
	return context.WithValue(ctx, bodyKey{}, body)
}

// EpochBodyOf returns the EpochBody of a context, or nil if it has none.
func EpochBodyOf(ctx context.Context) EpochBody {
	body, _ := ctx.Value(bodyKey{}).(EpochBody)
	return body
}
