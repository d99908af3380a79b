package clustercmd

import (
	"cmp"

	"github.com/spf13/cobra"

	"convoy/api"
	"convoy/client"
	"convoy/internal/cli"
	"convoy/internal/cli/remote"
)

func transferCommand(r *remote.Flags) *cobra.Command {
	var o cli.Output
	c := &cobra.Command{
		Use:   "transfer-leader [ID]",
		Short: "Transfer leadership to another coordinator",
		Long: `Transfers leadership to the named coordinator. Without a name it goes to the one
that is connected to NATS and furthest with the running job. Jobs continue.`,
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
	}
	o.Flag(c)
	return c
}
