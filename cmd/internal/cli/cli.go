// Package cli holds the command-line code that both programs share: exit codes, signals, flags that
// environment variables can set, and the version.
//
// Exit code 0 means success, 2 that the command line or an input is wrong, 3 that a server does not
// answer, 4 that the job was cancelled, 130 that the program was interrupted, and 1 any other error.
// Errors go to stderr as one sentence that ends with what to do.
package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"runtime"
	"slices"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"convoy/client"
	"convoy/cmd/internal/cli/help"
	"convoy/internal/formats/jsonout"
	"convoy/internal/system/failure"
	"convoy/internal/system/objects"
	"convoy/internal/system/platform"
	"convoy/internal/text/layout"
	"convoy/internal/text/printable"
	"convoy/kernels"
)

// The exit codes.
const (
	ok          = 0
	failed      = 1
	badInput    = 2
	unreachable = 3
	cancelled   = 4
	interrupted = 130
)

// Main runs a program with the process's arguments and streams, and returns its exit code. The first
// SIGINT or SIGTERM cancels the context. The second one ends the process.
func Main(program string, run func(ctx context.Context, args []string, stdout, stderr io.Writer) error) int {
	TendMemory()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	context.AfterFunc(ctx, stop)
	ctx, stdout, stderr, err := AttachParent(ctx)
	if err == nil {
		err = run(ctx, os.Args[1:], stdout, stderr)
	}
	if f := FailureOf(err); f != nil && HasParent() {
		SendToParent("failure", f)
		return f.ExitCode
	}
	return Exit(program, stderr, err)
}

// Execute runs the command that args name and returns its error. If the error suggests a flag that
// the command lacks, Execute adds which command of root or of programs has that flag.
func Execute(ctx context.Context, root *cobra.Command, args []string, stdout, stderr io.Writer, programs ...*cobra.Command) error {
	for _, w := range []io.Writer{stdout, stderr} {
		if f, ok := w.(*os.File); ok {
			platform.ShowEscapes(f)
		}
	}
	started := false
	root.PersistentPreRunE = func(c *cobra.Command, _ []string) error {
		started = true
		fit(c)
		c.SetContext(objects.WithTrouble(c.Context(), func(why error) { Note(c, why.Error()) }))
		return failure.Usage(kernels.CheckVariable())
	}
	help.Install(root)
	root.SilenceErrors, root.SilenceUsage = true, true
	root.CompletionOptions.HiddenDefaultCmd = true
	if runtime.GOOS == "windows" {
		args = expanded(root, args)
	}
	args = withVersionCommand(args)
	root.SetArgs(joined(root, args))
	root.SetOut(stdout)
	root.SetErr(stderr)
	command, err := root.ExecuteContextC(ctx)
	switch {
	case err != nil && !started: // flags or arguments, which cobra checked
		err = cmp.Or(misplaced(root, joined(root, args)), mistyped(command, args, err))
		err = failure.Usagef("%w; see `%s --help`", err, command.CommandPath())
	case err != nil:
		if more := placed(command, err.Error(), args, programs...); more != "" {
			err = fmt.Errorf("%w%s", err, more)
		}
	case !started: // -h or --help
		noteMisplacedHelp(root, args)
	case command.Name() == "help":
		noteMisplacedHelp(root, slices.Concat(command.Flags().Args(), []string{"--help"}))
	}
	if err != nil && asksForJSON(args) {
		return jsonError{err}
	}
	return err
}

// Linger makes Exit wait for a time after it has printed err.
func Linger(err error, wait time.Duration) error { return lingering{err, wait} }

type lingering struct {
	error
	wait time.Duration
}

func (l lingering) Unwrap() error { return l.error }

// Exit prints err on stderr and returns its exit code.
func Exit(program string, stderr io.Writer, err error) int {
	if err == nil {
		return ok
	}
	f := FailureOf(err)
	// If stderr is gone too, only the exit code is left.
	_, _ = fmt.Fprintf(layout.Fitted(stderr), "%s: %s\n", program, f.Message)
	if errors.As(err, new(jsonError)) {
		_ = jsonout.Line(stderr, f)
	}
	if l, is := errors.AsType[lingering](err); is {
		time.Sleep(l.wait)
	}
	return f.ExitCode
}

// FailureOf returns the kind, the message and the exit code of an error, or nil for nil.
func FailureOf(err error) *Failure {
	if err == nil {
		return nil
	}
	code, message := failed, printable.Error(err)
	isUnreachable := errors.Is(err, failure.ErrUnreachable) || errors.As(err, new(*client.UnreachableError))
	switch {
	case !isUnreachable && (errors.Is(err, failure.ErrUsage) || client.BadInput(err)): // a coordinator that does not answer may be marked as both
		code = badInput
	case errors.Is(err, failure.ErrInterrupted):
		code = interrupted
	case errors.Is(err, context.Canceled):
		code, message = interrupted, "interrupted"
	case errors.Is(err, failure.ErrCancelled):
		code = cancelled
	case isUnreachable:
		code = unreachable
	}
	return &Failure{errorNames[code], message, code}
}

// Group returns a command that only has subcommands. The help lists them in this order.
func Group(use, short, long string, commands ...*cobra.Command) *cobra.Command {
	c := &cobra.Command{
		Use: use, Short: short, Long: long,
		RunE: func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	// cobra would accept an unknown subcommand as an argument.
	c.Args = func(c *cobra.Command, args []string) error {
		if len(args) == 0 {
			return nil
		}
		return fmt.Errorf("unknown command %q for %q", args[0], c.CommandPath())
	}
	help.AddCommands(c, "", commands...)
	return c
}
