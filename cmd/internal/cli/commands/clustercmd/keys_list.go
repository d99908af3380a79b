package clustercmd

import (
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"convoy/client"
	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/remote"
	"convoy/internal/system/failure"
	"convoy/keys"
)

func listCommand() *cobra.Command {
	var o cli.Output
	return o.With(&cobra.Command{
		Use:     "list DIR",
		Short:   "List the keys that a certificate authority has issued",
		Long:    "Lists the keys that a certificate authority has issued. The expiry dates do not reflect later renewals.",
		Example: "  coordinator keys list keys",
		Args:    cli.One("the authority's folder"),
		RunE: func(c *cobra.Command, args []string) error {
			a, err := openAuthority(args[0])
			if err != nil {
				return err
			}
			return printKeys(c.OutOrStdout(), o, a, func(string) bool { return true })
		},
	})
}

// KeyJSON is what `keys list` and `keys revoke` print for a key.
type KeyJSON struct {
	Name    string    `json:"name"`
	Role    keys.Role `json:"role"`
	Made    time.Time `json:"made"`
	Expires time.Time `json:"expires"`
	Revoked bool      `json:"revoked"`
}

func printKeys(w io.Writer, o cli.Output, a *keys.Authority, wanted func(name string) bool) error {
	all, err := a.List()
	if err != nil {
		return err
	}
	list, rows := []KeyJSON{}, [][]string{{"NAME", "ROLE", "MADE", "ENDS UNLESS RENEWED"}}
	for _, k := range all {
		if !wanted(k.Name) {
			continue
		}
		ends := k.Expires.Format(time.DateOnly)
		if k.Revoked {
			ends = "revoked"
		}
		list = append(list, KeyJSON{k.Name, k.Role, k.Made, k.Expires, k.Revoked})
		rows = append(rows, []string{k.Name, string(k.Role), k.Made.Format(time.DateOnly), ends})
	}
	if o == cli.JSON {
		return cli.WriteJSON(w, list)
	}
	return cli.Table(w, rows)
}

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
		Args:    cli.AtLeast(2, "the authority's folder, and one or more names"),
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
