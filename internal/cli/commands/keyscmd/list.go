package keyscmd

import (
	"io"
	"time"

	"github.com/spf13/cobra"

	"convoy/internal/cli"
	"convoy/keys"
)

func listCommand() *cobra.Command {
	var o cli.Output
	c := &cobra.Command{
		Use:     "list DIR",
		Short:   "List the keys of an authority",
		Long:    "Lists the keys that an authority has made. It does not know about their renewals.",
		Example: "  coordinator keys list keys",
		Args:    cli.One("the authority's folder"),
		RunE: func(c *cobra.Command, args []string) error {
			a, err := openAuthority(args[0])
			if err != nil {
				return err
			}
			return printKeys(c.OutOrStdout(), o, a, func(string) bool { return true })
		},
	}
	o.Flag(c)
	return c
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
