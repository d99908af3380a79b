package distributed

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"convoy/client"
	"convoy/cmd/internal/cli"
	"convoy/internal/formats/rundir"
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

// exitFile has the run's exit code while no task trains it. Batch scripts read it, because a launcher
// reports a killed task even if the others have saved or finished the run.
func (p *process) exitFile() string { return filepath.Join(p.Dir, rundir.Tasks, "exit-code") }

// recordExit opens the file with a flag that says whether to replace it.
func (p *process) recordExit(o *outcome, flag int) {
	if f, err := os.OpenFile(p.exitFile(), os.O_WRONLY|os.O_CREATE|flag, 0o644); err == nil {
		_, _ = fmt.Fprintln(f, cli.Exit("", io.Discard, o.err())) // without it, the launcher's code counts
		_ = f.Close()
	}
}

func (p *process) forgetExit() { _ = os.Remove(p.exitFile()) } // a new run has none
