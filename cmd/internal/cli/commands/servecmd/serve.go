// Package servecmd implements the commands that run a server or probe one: `serve`, `nats` and
// `healthcheck`.
package servecmd

import (
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"convoy/cmd/internal/cli/help"
	"convoy/cmd/internal/cli/outfile"
	"convoy/cmd/internal/cli/serving"
	"convoy/internal/system/failpoint"
	"convoy/internal/system/failure"
	"convoy/ps"
)

// Command returns `coordinator serve`.
func Command() *cobra.Command {
	var f serving.Flags
	c := &cobra.Command{
		Use:   "serve",
		Short: "Run a coordinator of a cluster",
		Long: `Runs a coordinator: a replica of the cluster's parameter server. It votes in
Raft, holds the parameters, stores the data sets and answers clients and
workers. A cluster can have a single coordinator; its work is then as durable as
that disk. Three coordinators survive the loss of any one.

By default it listens on loopback, and admits only your account. Your workers
and commands on this machine find the keys by themselves, in your configuration
folder or in CONVOY_CONFIG. ` + "`coordinator token create`" + ` admits another account.

With --init it founds a cluster with TLS, and prints the commands by which
coordinators, workers and people join. Such a cluster needs one open port. Each
coordinator keeps its key and the others' addresses in --store, so a restart
needs no token.

Every flag can be set by an environment variable: CONVOY_RAFT_LISTEN sets
--raft-listen.`,
		Example: `  coordinator serve --init --worker
  coordinator serve --join 10.0.0.1:7070 --token cv1-… --worker

  coordinator serve --store /var/lib/convoy

  coordinator serve --id a --tls keys/a --peers a=10.0.0.1,b=10.0.0.2,c=10.0.0.3

  coordinator serve --id a --store a --listen 10.0.0.1:7070 --raft-listen 10.0.0.1:7071 \
      --tls keys/a --nats nats://10.0.0.9:4222 \
      --peers a=10.0.0.1:7070/10.0.0.1:7071,b=10.0.0.2:7070/10.0.0.2:7071 \
      --peers c=10.0.0.3:7070/10.0.0.3:7071`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if err := failpoint.Arm(os.Getenv(failpoint.Variable)); err != nil {
				return failure.Usage(err)
			}
			cfg, err := f.Read(c.Flags())
			if err == nil {
				err = outfile.CheckKept(c, cfg.Dir)
			}
			if err != nil {
				return err
			}
			if err = f.Run(c.Context(), cfg, c.OutOrStdout()); errors.Is(err, ps.ErrRemovedFromCluster) { // `cluster remove` stopped it
				_, err = fmt.Fprintln(c.ErrOrStderr(), err)
			}
			return err
		},
	}
	f.Flags(c.Flags())
	help.Common(c, "init", "join", "token", "worker", "store", "listen")
	return c
}
