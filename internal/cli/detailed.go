package cli

import (
	"errors"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"convoy/client"
	"convoy/internal/system/failure"
)

// The exit codes that --detailed-exit-codes splits off from 1. They are optional because
// scripts rely on 1.
const (
	unreachable = 3
	cancelled   = 4
)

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
	case errors.Is(err, failure.ErrCancelled):
		return cancelled
	case errors.Is(err, failure.ErrUnreachable), errors.As(err, new(*client.UnreachableError)):
		return unreachable
	}
	return 0
}
