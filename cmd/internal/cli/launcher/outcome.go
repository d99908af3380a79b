package launcher

import (
	"context"
	"errors"

	"convoy/client"
	"convoy/internal/system/failure"
)

// Outcome is one task's result, in a form that other tasks can exit with.
type Outcome struct {
	Message string // "" for success
	Kind    string // the text of one of kinds, or ""
}

// kinds are the errors that have their own exit codes.
var kinds = []error{failure.ErrUsage, failure.ErrInterrupted, failure.ErrCancelled, failure.ErrUnreachable}

// OutcomeOf returns the message and the kind of err, which may be nil.
func OutcomeOf(err error) *Outcome {
	switch {
	case err == nil:
		return &Outcome{}
	case client.BadInput(err):
		err = failure.Usage(err)
	case errors.Is(err, context.Canceled):
		err = failure.Mark(err, failure.ErrInterrupted)
	}
	for _, kind := range kinds {
		if errors.Is(err, kind) {
			return &Outcome{err.Error(), kind.Error()}
		}
	}
	return &Outcome{Message: err.Error()}
}

// Interrupted reports whether the run can go on under another owner.
func (o *Outcome) Interrupted() bool { return o.Kind == failure.ErrInterrupted.Error() }

// Err returns an error with the outcome's message and exit code, or nil for success.
func (o *Outcome) Err() error {
	if o.Message == "" {
		return nil
	}
	err := errors.New(o.Message)
	for _, kind := range kinds {
		if o.Kind == kind.Error() {
			return failure.Mark(err, kind)
		}
	}
	return err
}
