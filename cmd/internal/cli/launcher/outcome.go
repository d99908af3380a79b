package launcher

import (
	"errors"

	"convoy/cmd/internal/cli"
	"convoy/internal/system/failure"
)

// Outcome is one task's result, in a form that other tasks can exit with.
type Outcome struct {
	Message string // "" for success
	Kind    string // as in cli.Failure.Error
}

// kinds has the errors that have their own exit codes, by their names in cli.Failure.
var kinds = map[string]error{
	"bad_input": failure.ErrUsage, "interrupted": failure.ErrInterrupted, "cancelled": failure.ErrCancelled, "unreachable": failure.ErrUnreachable,
}

// OutcomeOf returns the message and the kind of err, which may be nil.
func OutcomeOf(err error) *Outcome {
	if err == nil {
		return &Outcome{}
	}
	return &Outcome{err.Error(), cli.FailureOf(err).Error}
}

// Interrupted reports whether the run can go on under another owner.
func (o *Outcome) Interrupted() bool { return kinds[o.Kind] == failure.ErrInterrupted }

// Err returns an error with the outcome's message and exit code, or nil for success.
func (o *Outcome) Err() error {
	if o.Message == "" {
		return nil
	}
	err := errors.New(o.Message)
	if kind := kinds[o.Kind]; kind != nil {
		return failure.Mark(err, kind)
	}
	return err
}
