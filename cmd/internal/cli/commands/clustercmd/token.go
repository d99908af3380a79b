package clustercmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"convoy/api"
	"convoy/client"
	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/help"
	"convoy/cmd/internal/cli/joining"
	"convoy/cmd/internal/cli/remote"
	"convoy/internal/cluster/admission"
	"convoy/internal/system/failure"
	"convoy/internal/text/layout"
	"convoy/keys"
)

// This file implements the commands of `coordinator token`, and `login` and `logout`.

// TokenCommand returns `coordinator token`.
func TokenCommand() *cobra.Command {
	var r remote.Flags
	c := cli.Group("token", "Create, list and revoke tokens for joining a cluster",
		`A token lets a worker, a coordinator or a person join a cluster with one command.
The newcomer exchanges it for a key, and does not need it again. These commands
need the login or the key of an admin, a coordinator's key, or the account that
runs a local cluster. Users may create tokens for their own name.`,
		createCommand(&r), listTokensCommand(&r), revokeTokenCommand(&r), enableCommand(&r))
	r.Flags(c, client.DefaultTimeout)
	return c
}

// CreatedTokenJSON is what `token create` prints.
type CreatedTokenJSON struct {
	ID      string    `json:"token_id"`
	Role    keys.Role `json:"role"`
	Expires time.Time `json:"expires"`
	Token   string    `json:"token"`
	Command string    `json:"command"`
	Name    string    `json:"name,omitempty"` // of a personal token
}

type createOptions struct {
	role, name           string
	seconds              int64
	uses                 int
	authority, advertise string
}

func createCommand(r *remote.Flags) *cobra.Command {
	var o cli.Output
	f := createOptions{seconds: int64(admission.DefaultTokenLifetime / time.Second)}
	c := &cobra.Command{
		Use:   "create",
		Short: "Create a token, and print the command that uses it",
		Long: `Creates a token, and prints the command to run on the new machine. The token is
secret, and is shown only once.

With --name the token is personal. It gives that person one more key, for
example on a second computer, and so access to all their jobs. Anyone can make
one for their own name, and an admin for any name. By default it has one use,
and the role of that person's key, or else the role user.

With --authority the command needs no running cluster. The cluster lists such a
token after its first use.`,
		Example: `  coordinator token create
  coordinator token create --role user --uses 30 --valid 7d
  coordinator token create --name ada
  coordinator token create --authority keys --advertise 10.0.0.1:7070`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if c.Flags().Changed("name") {
				if err := f.makePersonal(c.Flags()); err != nil {
					return err
				}
			}
			j, err := f.create(c.Context(), r)
			if err != nil {
				return err
			}
			return o.Show(c, j, func(w io.Writer) error {
				_, err := fmt.Fprintln(layout.Raw(w), j.Command) // a wrapped line could not be pasted
				return err
			})
		},
	}
	c.Flags().StringVar(&f.role, "role", string(keys.Worker), "who may join with it: worker, coordinator, user or admin")
	c.Flags().StringVar(&f.name, "name", "", "make a personal token, which logs in only this person")
	c.Flags().Var(cli.AgeFlag(&f.seconds), "valid", "how long the token can be used")
	c.Flags().IntVar(&f.uses, "uses", 0, "how many may join with it (default: any number, or 1 with --name)")
	c.Flags().StringVar(&f.authority, "authority", "", "sign with the authority in this folder, without asking the cluster")
	c.Flags().StringVar(&f.advertise, "advertise", "", "addresses to print in the command, host:port,… (default: those of the coordinators)")
	o.Flag(c)
	help.Membership.Add(c.Flags(), "authority", "advertise")
	help.Common(c, "role", "name", "valid", "uses")
	return c
}

// makePersonal checks --name, and sets the defaults of a personal token. The cluster chooses its role.
func (f *createOptions) makePersonal(flags *pflag.FlagSet) error {
	if f.authority != "" {
		return failure.Usagef("--name and --authority: only a running cluster makes personal tokens; leave out --authority, and without a login give --tls the folder key in a coordinator's data folder")
	}
	if !flags.Changed("role") {
		f.role = ""
	}
	if !flags.Changed("uses") {
		f.uses = 1
	}
	return failure.Usage(keys.Identity{Role: cmp.Or(keys.Role(f.role), keys.User), Name: f.name}.Check())
}

func (f createOptions) create(ctx context.Context, r *remote.Flags) (j CreatedTokenJSON, err error) {
	role := keys.Role(f.role)
	if f.name != "" {
		role = cmp.Or(role, keys.User)
	}
	if err := admission.CheckTokenParameters(role, f.seconds, f.uses); err != nil {
		return j, failure.Usage(err)
	}
	addresses, err := client.Addresses(cmp.Or(f.advertise, r.Address))
	if err != nil {
		return j, failure.Usage(err)
	}
	var t admission.Token
	if f.authority != "" {
		t, err = f.offline()
	} else {
		err = r.With(func(cl *client.Client) error {
			text, err := f.online(ctx, cl)
			if err != nil {
				return err
			}
			// The members of `cluster up` get other ports at each start, and only --addr stays.
			if _, err := cl.Cluster(ctx); err == nil && f.advertise == "" && !cl.Key().IsLocal() && len(cl.Members()) > 0 {
				addresses = cl.Members()
			}
			t, err = admission.ParseToken(text)
			return err
		})
	}
	if err != nil {
		return j, err
	}
	line := joining.Line(t.Role, addresses, t.TextWithSecret())
	if f.name != "" { // without it, login would keep a key of another name
		line += " --name " + f.name
	}
	return CreatedTokenJSON{t.ID, t.Role, t.ExpiresAt, t.TextWithSecret(), line, f.name}, nil
}

func (f createOptions) online(ctx context.Context, cl *client.Client) (string, error) {
	valid := time.Duration(f.seconds) * time.Second
	if f.name != "" {
		return cl.CreatePersonalToken(ctx, keys.Identity{Role: keys.Role(f.role), Name: f.name}, valid, uint16(f.uses))
	}
	return cl.CreateToken(ctx, keys.Role(f.role), valid, uint16(f.uses))
}

func (f createOptions) offline() (admission.Token, error) {
	a, err := keys.OpenAuthority(f.authority)
	if err != nil {
		return admission.Token{}, failure.Usage(err)
	}
	return admission.NewToken(a.Issuer, admission.OriginOffline, keys.Role(f.role), f.seconds, f.uses)
}

func enableCommand(r *remote.Flags) *cobra.Command {
	var o cli.Output
	return o.With(&cobra.Command{
		Use:   "enable DIR",
		Short: "Let a cluster with hand-made keys take tokens",
		Long: `Gives the running cluster the certificate authority from ` + "`coordinator keys init`" + `.
Every coordinator then stores its private key, so anyone who steals a
coordinator's data folder can make any key. This cannot be undone. A cluster
from ` + "`serve --init`" + ` has its authority already.

Repeat the command after ` + "`coordinator keys add`" + `, so that no newcomer gets the
name of a new key.`,
		Example: "  coordinator token enable keys --addr 10.0.0.1",
		Args:    cli.One("the authority's folder"),
		RunE: func(c *cobra.Command, args []string) error {
			a, err := keys.OpenAuthority(args[0])
			if err != nil {
				return failure.Usage(err)
			}
			ring, err := a.Ring()
			if err != nil {
				return err
			}
			var list *api.TokenList
			err = r.WithKey(ring, func(cl *client.Client) (err error) {
				list, err = cl.EnableTokens(c.Context(), a)
				return err
			})
			if err != nil {
				return err
			}
			return o.Print(c, tokensOf(list), "the cluster takes tokens: make one with `coordinator token create`")
		},
	})
}
