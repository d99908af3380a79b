// Package commands is the command line of the coordinator program.
//
// Each group of commands has a package below this one, and each command or family of small commands
// has a file: jobcmd/submit.go has `coordinator job submit`. The tests here type commands as users
// do.
package commands

import (
	"context"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/spf13/cobra"
	_ "golang.org/x/crypto/x509roots/fallback" // for https where the system has no root certificates, as in the image

	"convoy/internal/cli"
	"convoy/internal/cli/commands/benchcmd"
	"convoy/internal/cli/commands/clustercmd"
	"convoy/internal/cli/commands/datacmd"
	"convoy/internal/cli/commands/doctorcmd"
	"convoy/internal/cli/commands/jobcmd"
	"convoy/internal/cli/commands/keyscmd"
	"convoy/internal/cli/commands/modelcmd"
	"convoy/internal/cli/commands/servecmd"
	"convoy/internal/cli/commands/tokencmd"
	"convoy/internal/cli/commands/traincmd"
	"convoy/internal/cli/commands/workercmd"
	"convoy/internal/system/panics"
)

// Main runs the command that the process was started with, and returns its exit code.
func Main() int {
	if len(os.Args) > 1 && slices.Contains([]string{"serve", "nats"}, os.Args[1]) { // they run for long and are mostly idle
		cli.CalmMonitor()
	}
	cli.TendMemory()
	ctx, stop := cli.Signals()
	defer stop()
	return cli.Exit("coordinator", os.Stderr, run(ctx, os.Args[1:], os.Stdout, os.Stderr))
}

func run(ctx context.Context, args []string, stdout, stderr io.Writer) error {
	c := root()
	addCompletion(c)
	return cli.WithDetailedCodes(c, func() (err error) {
		if caught := panics.Catch(func() { err = cli.Execute(ctx, c, args, stdout, stderr, workercmd.Command()) }); caught != nil {
			return fmt.Errorf("%w: please report this with the command and its job file", caught)
		}
		return err
	})
}

func root() *cobra.Command {
	return cli.Group("coordinator", "Distributed, deterministic CNN training on CPUs",
		`Convoy trains convolutional neural networks (CNNs) on CPUs, on one machine or
distributed over many. Training is deterministic: the same job gives the same
model, bit for bit, with any number of workers and even if some of them crash.

Start with `+"`coordinator train`"+`, which needs no cluster and no download.`,
		traincmd.Command(), servecmd.Command(), servecmd.NATSCommand(), benchcmd.ChaosCommand(),
		jobcmd.Command(), clustercmd.Command(), tokencmd.Command(), tokencmd.LoginCommand(), tokencmd.LogoutCommand(),
		keyscmd.Command(), modelcmd.Command(), datacmd.Command(),
		benchcmd.Command(), doctorcmd.Command(), servecmd.HealthcheckCommand(), cli.Version("coordinator"), jobFileTopic())
}
