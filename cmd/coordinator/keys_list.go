package main

import (
	"io"
	"time"

	"github.com/spf13/cobra"

	"convoy/keys"
)

func keysListCommand() *cobra.Command {
	var o output
	c := &cobra.Command{
		Use:     "list DIR",
		Short:   "List the keys of an authority",
		Long:    "Lists the keys that an authority has made. It does not hear of their renewals.",
		Example: "  coordinator keys list keys",
		Args:    one("the authority's folder"),
		RunE: func(c *cobra.Command, args []string) error {
			a, err := openAuthority(args[0])
			if err != nil {
				return err
			}
			return printKeys(c.OutOrStdout(), o, a, func(string) bool { return true })
		},
	}
	o.flag(c)
	return c
}

type keyJSON struct {
	Name    string    `json:"name"`
	Role    keys.Role `json:"role"`
	Made    time.Time `json:"made"`
	Expires time.Time `json:"expires"`
	Revoked bool      `json:"revoked"`
}

func printKeys(w io.Writer, o output, a *keys.Authority, wanted func(name string) bool) error {
	all, err := a.List()
	if err != nil {
		return err
	}
	list, rows := []keyJSON{}, [][]string{{"NAME", "ROLE", "MADE", "ENDS UNLESS RENEWED"}}
	for _, k := range all {
		if !wanted(k.Name) {
			continue
		}
		ends := k.Expires.Format(time.DateOnly)
		if k.Revoked {
			ends = "revoked"
		}
		list = append(list, keyJSON{k.Name, k.Role, k.Made, k.Expires, k.Revoked})
		rows = append(rows, []string{k.Name, string(k.Role), k.Made.Format(time.DateOnly), ends})
	}
	if o == jsonOutput {
		return writeJSON(w, list)
	}
	return table(w, rows)
}
