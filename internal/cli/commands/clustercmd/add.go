package clustercmd

import (
	"github.com/spf13/cobra"

	"convoy/api"
	"convoy/client"
	"convoy/internal/cli"
	"convoy/internal/cli/remote"
	"convoy/internal/cli/serving"
)

func addCommand(r *remote.Flags) *cobra.Command {
	var o cli.Output
	var wait bool
	c := &cobra.Command{
		Use:   "add ID=HOST:PORT/HOST:PORT",
		Short: "Add a coordinator",
		Long: `Adds a coordinator, given its name and the addresses of its gRPC API and of its
Raft. Start it before or after this command, with ` + "`coordinator serve --join`" + ` or
with all coordinators in --peers. It gets a vote once it has the running jobs'
states, all ledgers, the newest checkpoints and the data sets. Jobs continue
meanwhile. A member that has lost its folder needs only a start.`,
		Example: `  coordinator cluster add d=10.0.0.4:7070/10.0.0.4:7071
  coordinator serve --id d --store d --listen 10.0.0.4:7070 --raft-listen 10.0.0.4:7071 \
      --nats nats://10.0.0.9:4222 --join 10.0.0.1:7070`,
		Args: cli.One("the coordinator's name and addresses, as ID=grpc-host:port/raft-host:port"),
		RunE: func(c *cobra.Command, args []string) error {
			p, err := serving.ParsePeer("the coordinator to add", args[0])
			if err != nil {
				return err
			}
			return r.With(func(cl *client.Client) error {
				s, err := cl.AddReplica(c.Context(), p.ID, p.Address, p.RaftAddress)
				if err == nil && wait {
					s, err = until(c.Context(), cl, func(s *api.ClusterStatus) bool { return stage(s, p.ID) == "voter" })
				}
				switch {
				case err != nil:
					return err
				case stage(s, p.ID) == "voter":
					return o.Print(c, clusterOf(s), "coordinator %s votes in cluster %s%s", p.ID, s.GetCluster(), voting(s))
				}
				return o.Print(c, clusterOf(s), "coordinator %s joins cluster %s: unless it runs, start it with `coordinator serve` and --join or --peers, and see `coordinator cluster status`", p.ID, s.GetCluster())
			})
		},
	}
	c.Flags().BoolVar(&wait, "wait", false, "wait until it votes")
	o.Flag(c)
	return c
}
