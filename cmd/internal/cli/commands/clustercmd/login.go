package clustercmd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"convoy/client"
	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/joining"
	"convoy/cmd/internal/cli/remote"
	"convoy/internal/cluster/rpc"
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

type loginOptions struct {
	token   joining.TokenFlags
	name    string
	yes     bool
	timeout time.Duration
}

// LoginCommand returns `coordinator login`.
func LoginCommand() *cobra.Command {
	var o cli.Output
	f := loginOptions{timeout: client.DefaultTimeout}
	c := &cobra.Command{
		Use:   "login ADDR",
		Short: "Store a cluster's address and your key",
		Long: `Exchanges a token of the role user or admin for a key, and stores it with the
cluster's addresses. Later commands then need neither --addr nor --tls. Those
flags and their variables win over the login. Without a token, the command
gives your login the new address of a cluster that has moved.

There is one login at a time, in your configuration folder. The command asks
before a user's key replaces an admin's. CONVOY_CONFIG names another folder, for
example for a second cluster.`,
		Example: "  coordinator login 10.0.0.1:7070 --token cv1-…\n  coordinator login 192.168.1.20:7070",
		Args:    cli.One("the address of a coordinator"),
		RunE: func(c *cobra.Command, args []string) error {
			if err := cli.FromEnvironment(c.Flags(), "token", "token-file"); err != nil {
				return err
			}
			m, err := f.login(c, args[0])
			if err != nil {
				return err
			}
			ring, err := keys.Open(m.Dir)
			if err != nil {
				return err
			}
			j := LoginJSON{m.Cluster, m.Addresses(), ring.Self().Name, ring.Self().Role, m.Dir}
			return o.Print(c, j, "logged in to cluster %s at %s as %s %s", j.Cluster, strings.Join(j.Addresses, ", "), j.Role, j.Name)
		},
	}
	f.token.Flags(c.Flags())
	c.Flags().StringVar(&f.name, "name", "", "your name in the cluster (default: your user name, with a number if it is taken)")
	c.Flags().BoolVarP(&f.yes, "yes", "y", false, "replace an admin's key with a user's without asking")
	c.Flags().Var(cli.DurationFlag(&f.timeout), "timeout", "how long to wait for an answer")
	o.Flag(c)
	return c
}

func (f loginOptions) login(c *cobra.Command, address string) (*joining.Membership, error) {
	token, err := f.token.Read(keys.User, keys.Admin)
	if err != nil {
		return nil, err
	}
	dir, err := remote.LoginFolder()
	if err != nil {
		return nil, err
	}
	if token == nil {
		return f.point(c, dir, address)
	}
	a := joining.Application{Dir: dir, Token: *token, Name: f.name, Suggested: cli.UserName()}
	if a.Addresses, err = client.Addresses(address); err != nil {
		return nil, failure.Usage(err)
	}
	if err := f.confirm(c, a); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(c.Context(), f.timeout)
	defer cancel()
	before, _ := joining.Load(dir) // a damaged file is replaced
	m, _, err := a.Join(ctx)
	if err == nil && before != nil && rpc.AreKnownAndDifferentClusterIDs(rpc.WithoutGeneration(before.Identity), rpc.WithoutGeneration(m.Identity)) {
		cli.Note(c, fmt.Sprintf("this is another cluster than that of the earlier login, at %s, and does not have its jobs", strings.Join(before.Addresses(), ", ")))
	}
	return m, err
}

// confirm returns nil unless the login would lose an admin's key against its holder's will.
func (f loginOptions) confirm(c *cobra.Command, a joining.Application) error {
	if f.yes || a.Token.Role == keys.Admin {
		return nil
	}
	holder, is := a.Displaces(c.Context())
	if !is {
		return nil
	}
	loss := fmt.Sprintf("this computer is logged in as %v, and a user's key would replace that key for good", holder)
	if !cli.CanAsk(c) {
		return failure.Usagef("%s: an admin can submit jobs too; to replace it, add --yes; to have both, set %s to another folder", loss, keys.ConfigVariable)
	}
	answer, _ := cli.Ask(c.Context(), c.InOrStdin(), c.ErrOrStderr(), "warning: "+loss+". Replace it? [y/N] ") // no line means no
	switch {
	case c.Context().Err() != nil:
		return failure.Interruptedf("interrupted: the login is unchanged")
	case answer != "y" && answer != "yes":
		return errors.New("not confirmed: the login is unchanged")
	}
	return nil
}

// point gives the stored login another address.
func (f loginOptions) point(c *cobra.Command, dir, address string) (*joining.Membership, error) {
	m, err := joining.Load(dir)
	if err != nil {
		return nil, err
	} else if m == nil || f.name != "" {
		return nil, failure.Usagef("login needs --token: ask an admin for one from `coordinator token create --role user`")
	}
	ring, err := cli.OpenKey(dir, keys.User, keys.Admin)
	if err != nil {
		return nil, err
	}
	earlier, err := m.Point(c.Context(), ring, address, f.timeout)
	if earlier {
		cli.Note(c, "this is the cluster as it was before the recovery or restore that this login has seen")
	}
	return m, err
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
