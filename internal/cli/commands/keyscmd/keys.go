// Package keyscmd has the commands of `coordinator keys`.
package keyscmd

import (
	"github.com/spf13/cobra"

	"convoy/internal/cli"
	"convoy/internal/system/failure"
	"convoy/keys"
)

// Command returns `coordinator keys`.
func Command() *cobra.Command {
	return cli.Group("keys", "Make and revoke the keys of a cluster",
		`A cluster on a network has an authority of its own, which makes a key for each
coordinator, for the workers, and for each person. A key is a small folder: copy
it to its holder, who names it with --tls. Keys in use renew themselves.`,
		initCommand(), addCommand(), listCommand(), revokeCommand())
}

func openAuthority(dir string) (*keys.Authority, error) {
	a, err := keys.OpenAuthority(dir)
	return a, failure.Usage(err)
}
