// Package cli has what the command lines of both programs share: exit codes, signals, flags
// that environment variables can set, and the version.
//
// Exit code 0 means success, 2 that the command line or an input is wrong, 130 that the
// program was interrupted, and 1 any other error. Errors go to stderr as one sentence that
// ends with what to do. WithDetailedCodes adds the codes 3 and 4.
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
	"runtime/debug"
	"strings"
	"syscall"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"convoy/client"
	"convoy/internal/formats/jsonout"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
	"convoy/internal/text/layout"
	"convoy/internal/text/printable"
	"convoy/job"
	"convoy/kernels"
)

// The exit codes.
const (
	ok          = 0
	failed      = 1
	badInput    = 2
	interrupted = 130
)

// Signals returns a context that the first SIGINT or SIGTERM cancels. The second one ends the
// process.
func Signals() (context.Context, context.CancelFunc) {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop)
	return ctx, stop
}

// Execute runs the command that args name and returns its error.
func Execute(ctx context.Context, root *cobra.Command, args []string, stdout, stderr io.Writer) error {
	for _, w := range []io.Writer{stdout, stderr} {
		if f, ok := w.(*os.File); ok {
			platform.ShowEscapes(f)
		}
	}
	started := false
	root.PersistentPreRunE = func(c *cobra.Command, _ []string) error {
		started = true
		fit(c)
		return failure.Usage(kernels.CheckVariable())
	}
	fitHelp(root)
	root.SilenceErrors, root.SilenceUsage = true, true
	root.CompletionOptions.HiddenDefaultCmd = true
	if runtime.GOOS == "windows" {
		args = expanded(root, args)
	}
	root.SetArgs(joined(root, args))
	root.SetOut(stdout)
	root.SetErr(stderr)
	command, err := root.ExecuteContextC(ctx)
	if err != nil && !started { // flags or arguments, which cobra checked
		err = failure.Usagef("%w; see `%s --help`", mistyped(command, args, err), command.CommandPath())
	}
	if err != nil && asksForJSON(args) {
		return jsonError{err}
	}
	return err
}

// Exit prints err on stderr and returns its exit code.
func Exit(program string, stderr io.Writer, err error) int {
	if err == nil {
		return ok
	}
	code, message := failed, printable.Error(err)
	var detailed detailedError
	switch {
	case errors.As(err, &detailed):
		code = detailed.code
	case errors.Is(err, failure.ErrUsage) || client.BadInput(err):
		code = badInput
	case errors.Is(err, failure.ErrInterrupted):
		code = interrupted
	case errors.Is(err, context.Canceled):
		code, message = interrupted, "interrupted"
	}
	// If stderr is gone too, only the exit code is left.
	_, _ = fmt.Fprintf(layout.Fitted(stderr), "%s: %s\n", program, message)
	if errors.As(err, new(jsonError)) {
		_ = jsonout.Line(stderr, Failure{errorNames[cmp.Or(detailOf(err), code)], message, code})
	}
	return code
}

// Group returns a command that only has subcommands.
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
		did := ""
		if near := c.SuggestionsFor(args[0]); len(near) > 0 {
			did = fmt.Sprintf(" (did you mean %q?)", near[0])
		}
		return fmt.Errorf("unknown command %q for %q%s", args[0], c.CommandPath(), did)
	}
	c.SuggestionsMinimumDistance = 2
	c.AddCommand(commands...)
	return c
}

// Environment returns the variable that sets a flag: CONVOY_RAFT_LISTEN for --raft-listen.
func Environment(flag string) string {
	return "CONVOY_" + strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
}

// FromEnvironment sets flags that are not on the command line from their environment
// variables. It ignores empty variables.
func FromEnvironment(flags *pflag.FlagSet) error {
	var err error
	flags.VisitAll(func(f *pflag.Flag) {
		value, found := os.LookupEnv(Environment(f.Name))
		if !found || value == "" || f.Changed || f.Name == "help" || err != nil {
			return
		}
		if e := flags.Set(f.Name, value); e != nil {
			err = failure.Usagef("%s: %w", Environment(f.Name), e)
		}
	})
	return err
}

// Build is what `version -o json` prints.
type Build struct {
	Program           string `json:"program"`
	Release           string `json:"release"`
	ArithmeticVersion int    `json:"arithmetic_version"`
	Go                string `json:"go_version"`
	OS                string `json:"os"`
	Arch              string `json:"arch"`
}

// Version returns the command that prints the release.
func Version(program string) *cobra.Command {
	var output string
	c := &cobra.Command{
		Use:     "version",
		Short:   "Print the release and its arithmetic version",
		Long:    "Prints the release, the Go release that built it, and the arithmetic version. All\nprocesses of a cluster must have the same one, because the model's bits depend on it.",
		Example: "  " + program + " version",
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			b := Build{program, Release(), job.ArithmeticVersion, runtime.Version(), runtime.GOOS, runtime.GOARCH}
			if output == JSON {
				return jsonout.Write(c.OutOrStdout(), b)
			}
			_, err := fmt.Fprintf(c.OutOrStdout(), "%s %s, arithmetic version %d, %s %s/%s\n", b.Program, b.Release, b.ArithmeticVersion, b.Go, b.OS, b.Arch)
			return err
		},
	}
	FormatFlag(c, &output)
	return c
}

// version is that of tools/version.sh. The linker sets it for packages and images.
var version string

// Release returns version, or else the module's version or revision that Go has recorded.
func Release() string {
	if version != "" {
		return version
	}
	info, found := debug.ReadBuildInfo()
	if !found {
		return "unknown"
	}
	if v := info.Main.Version; v != "" && v != "(devel)" {
		return v
	}
	for _, s := range info.Settings {
		if s.Key == "vcs.revision" {
			return s.Value[:min(12, len(s.Value))]
		}
	}
	return "development build"
}
