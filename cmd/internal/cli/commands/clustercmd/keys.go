package clustercmd

import (
	"github.com/spf13/cobra"

	"convoy/cmd/internal/cli"
	"convoy/internal/system/failure"
	"convoy/keys"
)

// This file implements the commands of `coordinator keys`.

// KeysCommand returns `coordinator keys`.
func KeysCommand() *cobra.Command {
	return cli.Group("keys", "Create and revoke a cluster's TLS keys",
		`A cluster uses mutual TLS with its own certificate authority (CA). The authority
issues a key for each coordinator, for the workers, and for each person. A key
is a small folder with a certificate and its private key. Copy it to the machine
that needs it, and pass it with --tls. Keys in use are renewed automatically.`,
		initCommand(), addKeyCommand(), listCommand(), revokeCommand())
}

func openAuthority(dir string) (*keys.Authority, error) {
	a, err := keys.OpenAuthority(dir)
	return a, failure.Usage(err)
}
