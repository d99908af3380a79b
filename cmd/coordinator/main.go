// Command coordinator trains networks in one process (`train`), runs a coordinator of a
// cluster (`serve`), and has the commands that talk to a cluster.
//
// Each command has a file of its own: job_submit.go has `coordinator job submit`. A new
// command is a new file and its constructor's name in the list of its group, such as
// jobCommand in job.go.
package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/spf13/cobra"
	_ "golang.org/x/crypto/x509roots/fallback" // for https where the system has no root certificates, as in the image

	"convoy/internal/cli"
	"convoy/internal/system/panics"
)

func main() {
	if len(os.Args) > 1 && slices.Contains([]string{"serve", "nats"}, os.Args[1]) { // they run for long and are mostly idle
		cli.CalmMonitor()
	}
	cli.TendMemory()
	ctx, stop := cli.Signals()
	defer stop()
	os.Exit(cli.Exit("coordinator", os.Stderr, run(ctx, os.Args[1:], os.Stdout, os.Stderr)))
}

func run(ctx context.Context, args []string, stdout, stderr io.Writer) error {
	c := root()
	addCompletion(c)
	return cli.WithDetailedCodes(c, func() (err error) {
		if caught := panics.Catch(func() { err = cli.Execute(ctx, c, args, stdout, stderr) }); caught != nil {
			return fmt.Errorf("%w: please report this with the command and its job file", caught)
		}
		return err
	})
}

func root() *cobra.Command {
	return cli.Group("coordinator", "Train convolutional networks on CPU machines, the same bits every time",
		`Convoy trains convolutional networks on ordinary CPU machines. One job file
gives one model, bit for bit, however many workers compute it and whatever
happens to them on the way. Start with `+"`coordinator train`"+`: it needs nothing
else.`,
		trainCommand(), serveCommand(), natsCommand(), chaosCommand(), jobCommand(), clusterCommand(), keysCommand(), modelCommand(), dataCommand(), benchCommand(), doctorCommand(), healthcheckCommand(), cli.Version("coordinator"))
}
