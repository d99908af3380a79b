package datacmd

import (
	"fmt"

	"github.com/spf13/cobra"

	"convoy/client"
	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/remote"
	"convoy/internal/text"
)

func deleteCommand() *cobra.Command {
	var r remote.Flags
	var d remote.Deleting
	c := &cobra.Command{
		Use:   "delete SET...",
		Short: "Delete data sets from a cluster",
		Long: `Deletes data sets from all coordinators, unless an unfinished job or sweep needs
them. Give a set's name, or at least 8 digits of its manifest's digest. Stored
weights have no name, so give their digest. The command shows the sets and asks
for confirmation. Your own files stay, and the next job uploads them again.`,
		Example: "  coordinator data delete cifar10",
		Args:    cobra.MinimumNArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			return r.With(func(cl *client.Client) error {
				plan, err := cl.PlanDataDeletion(c.Context(), args)
				if err != nil {
					return err
				}
				for _, set := range plan.Sets {
					if set.Jobs > 0 {
						cli.Note(c, fmt.Sprintf("%s used %s: models and ledgers stay, but the cluster can no longer supply the files to verify, evaluate or continue them",
							text.NumberOf(int(set.Jobs), "ended job"), set.Title()))
					}
				}
				return d.CarryOut(c, cl, plan, true)
			})
		},
	}
	r.Flags(c, client.DefaultTimeout)
	d.Flags(c)
	return c
}
