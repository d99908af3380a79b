// Package failure marks errors with their kind, so that a caller can choose an exit code
// without reading the message.
package failure

import (
	"errors"
	"fmt"
)

// The kinds. Test for them with errors.Is.
var (
	ErrUsage       = errors.New("bad input")
	ErrInterrupted = errors.New("interrupted")
	ErrCancelled   = errors.New("cancelled")
	ErrDiskFull    = errors.New("disk full")
	ErrUnreachable = errors.New("unreachable")
)

type marked struct {
	error
	kind error
}

func (e marked) Unwrap() error        { return e.error }
func (e marked) Is(target error) bool { return target == e.kind }

// Mark gives err a kind, and keeps its message.
func Mark(err, kind error) error { return marked{err, kind} }

// Usage marks err as an error of the command line or an input. It returns nil for nil. An outage or a full
// disk keeps its kind, because the same input may work later.
func Usage(err error) error {
	if err == nil || errors.Is(err, ErrUnreachable) || errors.Is(err, ErrDiskFull) {
		return err
	}
	return marked{err, ErrUsage}
}

// Usagef is Usage of a formatted error.
func Usagef(format string, args ...any) error { return Usage(fmt.Errorf(format, args...)) }

// Interruptedf returns the error of an interrupt. Say what is saved and how to continue.
func Interruptedf(format string, args ...any) error {
	return marked{fmt.Errorf(format, args...), ErrInterrupted}
}

// Cancelledf returns the error of a cancelled job or sweep.
func Cancelledf(format string, args ...any) error {
	return marked{fmt.Errorf(format, args...), ErrCancelled}
}

// Unreachablef returns the error of a server that does not answer. Errors of package client
// need no such mark.
func Unreachablef(format string, args ...any) error {
	return marked{fmt.Errorf(format, args...), ErrUnreachable}
}
