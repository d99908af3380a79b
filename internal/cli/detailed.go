package cli

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"convoy/client"
)

// The exit codes that --detailed-exit-codes splits off from 1. They are optional because
// scripts rely on 1.
const (
	unreachable = 3
	cancelled   = 4
)

type cancellation struct{ error }

// Cancelledf returns the error of a cancelled job or sweep.
func Cancelledf(format string, args ...any) error { return cancellation{fmt.Errorf(format, args...)} }

type outage struct{ error }

// Unreachablef returns the error of a server that does not answer. Errors of package client
// need no such mark.
func Unreachablef(format string, args ...any) error { return outage{fmt.Errorf(format, args...)} }

// detailedError is an error with a detailed exit code.
type detailedError struct {
	error
	code int
}

func (e detailedError) Unwrap() error { return e.error }

// WithDetailedCodes gives root the flag --detailed-exit-codes and calls execute. If the flag
// or its environment variable is set, it marks the error for Exit.
func WithDetailedCodes(root *cobra.Command, execute func() error) error {
	var flags pflag.FlagSet
	wanted := flags.Bool("detailed-exit-codes", false, "exit with 3 if unreachable, 4 if cancelled")
	if err := FromEnvironment(&flags); err != nil {
		return err
	}
	root.PersistentFlags().AddFlagSet(&flags)
	err := execute()
	if code := detailOf(err); *wanted && code != 0 {
		return detailedError{err, code}
	}
	return err
}

// detailOf returns the detailed exit code of an error, 0 if it has none.
func detailOf(err error) int {
	switch {
	case errors.As(err, new(cancellation)):
		return cancelled
	case errors.As(err, new(outage)), errors.As(err, new(*client.UnreachableError)):
		return unreachable
	}
	return 0
}
