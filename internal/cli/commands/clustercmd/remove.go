package clustercmd

import (
	"fmt"

	"github.com/spf13/cobra"

	"convoy/client"
	"convoy/internal/cli"
	"convoy/internal/cli/remote"
)

func removeCommand(r *remote.Flags) *cobra.Command {
	var o cli.Output
	c := &cobra.Command{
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
	}
	o.Flag(c)
	return c
}
