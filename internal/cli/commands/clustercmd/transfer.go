package clustercmd

import (
	"fmt"

	"github.com/spf13/cobra"

	"convoy/api"
	"convoy/client"
	"convoy/internal/cli"
	"convoy/internal/cli/remote"
)

func clusterTransferCommand(r *remote.Flags) *cobra.Command {
	var o cli.Output
	c := &cobra.Command{
		Use:   "transfer-leader [ID]",
		Short: "Transfer leadership to another coordinator",
		Long: `Transfers leadership to the named coordinator. Without a name it goes to the one
that is connected to NATS and furthest with the running job. Jobs continue.`,
		Example: "  coordinator cluster transfer-leader b",
		Args:    cobra.MaximumNArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			id := ""
			if len(args) == 1 {
				id = args[0]
			}
			return r.With(func(cl *client.Client) error {
				s, err := cl.TransferLeader(c.Context(), id)
				if err == nil {
					s, err = until(c.Context(), cl, func(s *api.ClusterStatus) bool { return s.GetLeader() != "" })
				}
				return showCluster(c.OutOrStdout(), o, s, err, func() string {
					return fmt.Sprintf("coordinator %s leads cluster %s in term %d", s.GetLeader(), s.GetCluster(), s.GetTerm())
				})
			})
		},
	}
	o.Flag(c)
	return c
}
