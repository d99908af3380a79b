package distributed

import (
	"context"
	"errors"

	"convoy/client"
	"convoy/internal/system/failure"
)

// outcome is the owner's result, with which all tasks exit.
type outcome struct {
	Message string // "" for success
	Kind    string // the text of one of kinds, or ""
}

// kinds are the errors that have their own exit codes.
var kinds = []error{failure.ErrUsage, failure.ErrInterrupted, failure.ErrCancelled, failure.ErrUnreachable}

func outcomeOf(err error) *outcome {
	switch {
	case err == nil:
		return &outcome{}
	case client.BadInput(err):
		err = failure.Usage(err)
	case errors.Is(err, context.Canceled):
		err = failure.Mark(err, failure.ErrInterrupted)
	}
	for _, kind := range kinds {
		if errors.Is(err, kind) {
			return &outcome{err.Error(), kind.Error()}
		}
	}
	return &outcome{Message: err.Error()}
}

// interrupted reports whether the run can go on under another owner.
func (o *outcome) interrupted() bool { return o.Kind == failure.ErrInterrupted.Error() }

func (o *outcome) err() error {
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
