package tokencmd

import (
	"context"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"convoy/client"
	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/joining"
	"convoy/cmd/internal/cli/remote"
	"convoy/internal/system/failure"
	"convoy/keys"
)

// LoginJSON is what `login` prints.
type LoginJSON struct {
	Cluster   string    `json:"cluster"`
	Addresses []string  `json:"addresses"`
	Name      string    `json:"name"`
	Role      keys.Role `json:"role"`
	Folder    string    `json:"folder"`
}

// LoginCommand returns `coordinator login`.
func LoginCommand() *cobra.Command {
	var o cli.Output
	var token joining.TokenFlags
	var name string
	timeout := client.DefaultTimeout
	c := &cobra.Command{
		Use:   "login ADDR",
		Short: "Store a cluster's address and your key",
		Long: `Exchanges a token of the role user or admin for a key, and stores it with the
cluster's addresses. Later commands then need neither --addr nor --tls. Those
flags and their variables win over the login.

There is one login at a time, in your configuration folder. CONVOY_CONFIG names
another folder, for example for a second cluster.`,
		Example: "  coordinator login 10.0.0.1:7070 --token cv1-…",
		Args:    cli.One("the address of a coordinator"),
		RunE: func(c *cobra.Command, args []string) error {
			if err := cli.FromEnvironment(c.Flags(), "token", "token-file"); err != nil {
				return err
			}
			ctx, cancel := context.WithTimeout(c.Context(), timeout)
			defer cancel()
			j, err := login(ctx, args[0], token, name)
			if err != nil {
				return err
			}
			return o.Print(c, j, "logged in to cluster %s at %s as %s %s", j.Cluster, strings.Join(j.Addresses, ", "), j.Role, j.Name)
		},
	}
	token.Flags(c.Flags())
	c.Flags().StringVar(&name, "name", "", "your name in the cluster (default: your user name, with a number if it is taken)")
	c.Flags().Var(cli.DurationFlag(&timeout), "timeout", "how long to wait for an answer")
	o.Flag(c)
	return c
}

func login(ctx context.Context, address string, flags joining.TokenFlags, name string) (j LoginJSON, err error) {
	token, err := flags.Read(keys.User, keys.Admin)
	if err != nil {
		return j, err
	} else if token == nil {
		return j, failure.Usagef("login needs --token: ask an admin for one from `coordinator token create --role user`")
	}
	a := joining.Application{Token: *token, Name: name, Suggested: cli.UserName()}
	if a.Addresses, err = client.Addresses(address); err != nil {
		return j, failure.Usage(err)
	}
	if a.Dir, err = remote.LoginFolder(); err != nil {
		return j, err
	}
	m, _, err := a.Join(ctx)
	if err != nil {
		return j, err
	}
	ring, err := keys.Open(m.Dir)
	if err != nil {
		return j, err
	}
	return LoginJSON{m.Cluster, m.Addresses(), ring.Self().Name, ring.Self().Role, m.Dir}, nil
}

// LogoutJSON is what `logout` prints.
type LogoutJSON struct {
	Folder string `json:"folder"`
}

// LogoutCommand returns `coordinator logout`.
func LogoutCommand() *cobra.Command {
	var o cli.Output
	return o.With(&cobra.Command{
		Use:     "logout",
		Short:   "Delete the stored login",
		Long:    "Deletes the key and the addresses that `coordinator login` has stored. A copy of\nthe key stays valid until `coordinator cluster evict` revokes it.",
		Example: "  coordinator logout",
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			dir, err := remote.LoginFolder()
			if err == nil {
				err = os.RemoveAll(dir)
			}
			if err != nil {
				return err
			}
			return o.Print(c, LogoutJSON{dir}, "logged out")
		},
	})
}
