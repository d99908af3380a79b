package clustercmd

import (
	"cmp"
	"fmt"

	"github.com/spf13/cobra"

	"convoy/api"
	"convoy/client"
	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/remote"
	"convoy/cmd/internal/cli/serving"
)

func addCommand(r *remote.Flags) *cobra.Command {
	var o cli.Output
	var wait bool
	c := &cobra.Command{
		Use:   "add ID=HOST:PORT/HOST:PORT",
		Short: "Add a coordinator",
		Long: `Adds a coordinator, given its name and the addresses of its gRPC API and its
Raft endpoint. Start it before or after this command, with
` + "`coordinator serve --join`" + ` or with all coordinators in --peers. It becomes a
voter once it has copied the running jobs' states, all ledgers, the newest
checkpoints and the data sets. Jobs continue meanwhile.

If an existing member has lost its data folder, just start it: you need not add
it again.`,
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
	c.Flags().BoolVar(&wait, "wait", false, "wait until the new coordinator is a voter")
	o.Flag(c)
	return c
}

func removeCommand(r *remote.Flags) *cobra.Command {
	var o cli.Output
	return o.With(&cobra.Command{
		Use:   "remove ID",
		Short: "Remove a coordinator",
		Long: `Removes a coordinator, which then stops. A leader hands over its leadership
first. The command fails if no majority would be left running.`,
		Example: "  coordinator cluster remove c",
		Args:    cli.One("the coordinator's name (see `coordinator cluster status`)"),
		RunE: func(c *cobra.Command, args []string) error {
			id := args[0]
			return r.With(func(cl *client.Client) error {
				s, err := cl.Cluster(c.Context())
				if err != nil {
					return err
				}
				if stage(s, id) == "" {
					return fmt.Errorf("there is no coordinator %q in cluster %s: `coordinator cluster status` lists them", id, s.GetCluster())
				}
				if s, err = cl.RemoveReplica(c.Context(), id); err != nil {
					return err
				}
				return o.Print(c, clusterOf(s), "coordinator %s is removed from cluster %s%s", id, s.GetCluster(), voting(s))
			})
		},
	})
}

func transferCommand(r *remote.Flags) *cobra.Command {
	var o cli.Output
	return o.With(&cobra.Command{
		Use:   "transfer-leader [ID]",
		Short: "Transfer leadership to another coordinator",
		Long: `Transfers leadership to the named coordinator. Without a name it goes to the one
that is connected to NATS and most up to date with the running job. Jobs
continue.`,
		Example: "  coordinator cluster transfer-leader b",
		Args:    cobra.MaximumNArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			return r.With(func(cl *client.Client) error {
				if _, err := cl.TransferLeader(c.Context(), cmp.Or(args...)); err != nil {
					return err
				}
				s, err := until(c.Context(), cl, func(s *api.ClusterStatus) bool { return s.GetLeader() != "" })
				if err != nil {
					return err
				}
				return o.Print(c, clusterOf(s), "coordinator %s leads cluster %s in term %d", s.GetLeader(), s.GetCluster(), s.GetTerm())
			})
		},
	})
}
