package keyscmd

import (
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"convoy/client"
	"convoy/internal/cli"
	"convoy/internal/cli/remote"
	"convoy/internal/system/failure"
)

func revokeCommand() *cobra.Command {
	var o cli.Output
	var r remote.Flags
	c := &cobra.Command{
		Use:   "revoke DIR NAME...",
		Short: "Revoke keys",
		Long: `Revokes all keys with these names permanently, and tells the cluster, which ends
their connections. Their jobs continue. Remove a coordinator from the cluster
before you revoke its key.`,
		Example: "  coordinator keys revoke keys ada --addr 10.0.0.1",
		Args:    atLeast(2, "the authority's folder, and one or more names"),
		RunE: func(c *cobra.Command, args []string) error {
			a, err := openAuthority(args[0])
			if err != nil {
				return err
			}
			if err := a.Revoke(args[1:]...); err != nil {
				return failure.Usage(err)
			}
			ring, err := a.Ring()
			if err != nil {
				return err
			}
			if err := r.WithKey(ring, func(cl *client.Client) error { return cl.Revoke(c.Context(), ring.Revocations()) }); err != nil {
				return fmt.Errorf("the cluster still accepts the keys, until this command succeeds: %w", err)
			}
			return printKeys(c.OutOrStdout(), o, a, func(name string) bool { return slices.Contains(args[1:], name) })
		},
	}
	r.AddressFlags(c, client.DefaultTimeout)
	o.Flag(c)
	return c
}
