package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"convoy/cmd/internal/cli"
	"convoy/data"
	"convoy/keys"
)

func keysInitCommand() *cobra.Command {
	var o output
	c := &cobra.Command{
		Use:   "init DIR",
		Short: "Create a cluster's authority",
		Long: `Creates an authority in a folder. Anyone who can read that folder can make any
key, so keep it to yourself, and keep a copy. The cluster does not need it.`,
		Example: "  coordinator keys init keys",
		Args:    one("a folder for the authority"),
		RunE: func(c *cobra.Command, args []string) error {
			if _, err := keys.Init(args[0]); err != nil {
				return cli.Usage(err)
			}
			if o == jsonOutput {
				return writeJSON(c.OutOrStdout(), map[string]string{"folder": args[0]})
			}
			_, err := fmt.Fprintf(c.OutOrStdout(), "the authority is in %s: add keys with `%s ROLE NAME`\n", data.Printable(args[0]), commandLine("keys", "add", args[0]))
			return err
		},
	}
	o.flag(c)
	return c
}
