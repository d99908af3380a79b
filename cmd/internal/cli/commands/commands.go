// Package commands is the command line of the coordinator program.
//
// Each group of commands has a package below this one, and each command or family of small commands
// has a file: jobcmd/submit.go has `coordinator job submit`. The tests here type commands as users
// do.
//
// testdata/flags.txt says what each flag means, in all commands.
package commands

import (
	"context"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"
	_ "golang.org/x/crypto/x509roots/fallback" // for https where the system has no root certificates, as in the image

	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/commands/benchcmd"
	"convoy/cmd/internal/cli/commands/clustercmd"
	"convoy/cmd/internal/cli/commands/datacmd"
	"convoy/cmd/internal/cli/commands/doctorcmd"
	"convoy/cmd/internal/cli/commands/jobcmd"
	"convoy/cmd/internal/cli/commands/modelcmd"
	"convoy/cmd/internal/cli/commands/modulecmd"
	"convoy/cmd/internal/cli/commands/servecmd"
	"convoy/cmd/internal/cli/commands/traincmd"
	"convoy/cmd/internal/cli/commands/workercmd"
	"convoy/cmd/internal/cli/help"
	"convoy/cmd/internal/cli/inputs"
	"convoy/cmd/internal/cli/outfile"
	"convoy/internal/lab/local"
	"convoy/internal/system/failure"
)

// Main runs the command that the process was started with, and returns its exit code.
func Main() int {
	if os.Args[0] == local.WorkerName { // for `cluster up`, since `go run` builds only one program
		return workercmd.Main()
	}
	return cli.Main("coordinator", run)
}

func run(ctx context.Context, args []string, stdout, stderr io.Writer) error {
	return outfile.InContainer(ctx, args, func(ctx context.Context) error {
		return inputs.WithOffers(args, func(args []string) (*cobra.Command, error) {
			c := root()
			if asksForCompletion(args) {
				addCompletion(c)
			}
			err := execute(ctx, c, args, stdout, stderr)
			named, _, _ := c.Find(args) // if it names none, err says so
			return named, err
		})
	})
}

func execute(ctx context.Context, c *cobra.Command, args []string, stdout, stderr io.Writer) (err error) {
	if caught := failure.CatchPanic(func() { err = cli.Execute(ctx, c, args, stdout, stderr, workercmd.Command()) }); caught != nil {
		return fmt.Errorf("%w: please report this with the command and its job file", caught)
	}
	return err
}

func root() *cobra.Command {
	c := cli.Group("coordinator", "Distributed, deterministic CNN training on CPUs",
		`Convoy trains convolutional neural networks (CNNs) on CPUs, on one machine or
distributed over many. Training is deterministic: the same job gives the same
model, bit for bit, with any number of workers and even if some of them crash.
Start with `+"`coordinator train`"+`, which needs no cluster and no download.`)
	help.AddCommands(c, "Training", traincmd.Command(), modelcmd.Command(), datacmd.Command(), jobcmd.Command())
	help.AddCommands(c, "Cluster", servecmd.Command(), clustercmd.Command(), servecmd.NATSCommand())
	help.AddCommands(c, "Access", clustercmd.LoginCommand(), clustercmd.LogoutCommand(), clustercmd.TokenCommand(), clustercmd.KeysCommand())
	help.AddCommands(c, "Diagnostic", doctorcmd.Command(), servecmd.HealthcheckCommand(), benchcmd.Command(), benchcmd.ChaosCommand())
	help.AddCommands(c, "Other", cli.Version("coordinator"))
	c.AddCommand(jobFileTopic())
	if cli.HasParent() {
		module := modulecmd.Command()
		module.AddCommand(modelcmd.CardCommand())
		c.AddCommand(module)
	}
	help.Common(c)
	return c
}
