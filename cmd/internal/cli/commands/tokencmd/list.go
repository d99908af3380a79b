package tokencmd

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"convoy/api"
	"convoy/client"
	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/remote"
)

// TokenJSON is what `token list` prints for a token.
type TokenJSON struct {
	ID      string    `json:"token_id"`
	Role    string    `json:"role"`
	State   string    `json:"validity"` // valid, expired, used up or revoked
	Expires time.Time `json:"expires"`
	Uses    uint32    `json:"uses"`    // the limit; 0 means none
	Joined  []string  `json:"joined"`  // names of the keys that it has admitted
	Evicted []string  `json:"evicted"` // those of them that are revoked
}

func tokensOf(list *api.TokenList) []TokenJSON {
	all := []TokenJSON{}
	for _, t := range list.GetTokens() {
		j := TokenJSON{t.Id, t.Role, "valid", time.Unix(t.ExpiresUnix, 0), t.Uses, []string{}, []string{}}
		for _, k := range list.Keys {
			if k.Token != t.Id {
				continue
			}
			j.Joined = append(j.Joined, k.Name)
			if slices.ContainsFunc(list.RevokedSerials, func(s []byte) bool { return bytes.Equal(s, k.Serial) }) {
				j.Evicted = append(j.Evicted, k.Name)
			}
		}
		switch {
		case t.Revoked:
			j.State = "revoked"
		case t.Uses > 0 && len(j.Joined) >= int(t.Uses):
			j.State = "used up"
		case time.Now().After(j.Expires):
			j.State = "expired"
		}
		all = append(all, j)
	}
	return all
}

func printTokens(w io.Writer, all []TokenJSON) error {
	rows := [][]string{{"TOKEN", "ROLE", "STATE", "EXPIRES", "USES", "JOINED"}}
	for _, t := range all {
		uses := strconv.Itoa(len(t.Joined))
		if t.Uses > 0 {
			uses += fmt.Sprintf(" of %d", t.Uses)
		}
		names := slices.Clone(t.Joined)
		for _, evicted := range t.Evicted {
			names[slices.Index(names, evicted)] += " (evicted)"
		}
		rows = append(rows, []string{t.ID, t.Role, t.State, t.Expires.Format("2006-01-02 15:04"), uses, cmp.Or(strings.Join(names, ", "), "-")})
	}
	return cli.Table(w, rows, "JOINED")
}

// showing completes a command that passes its arguments to a call, and prints the tokens.
func showing(r *remote.Flags, call func(*client.Client, context.Context, ...string) (*api.TokenList, error), c *cobra.Command) *cobra.Command {
	var o cli.Output
	c.RunE = func(c *cobra.Command, args []string) error {
		return r.With(func(cl *client.Client) error {
			list, err := call(cl, c.Context(), args...)
			if err != nil {
				return err
			}
			all := tokensOf(list)
			return o.Show(c, all, func(w io.Writer) error { return printTokens(w, all) })
		})
	}
	return o.With(c)
}

func listCommand(r *remote.Flags) *cobra.Command {
	list := func(cl *client.Client, ctx context.Context, _ ...string) (*api.TokenList, error) {
		return cl.Tokens(ctx)
	}
	return showing(r, list, &cobra.Command{
		Use:     "list",
		Short:   "List the tokens, and who has joined with them",
		Long:    "Lists the tokens without their secrets, and the keys that each has admitted.",
		Example: "  coordinator token list",
		Args:    cobra.NoArgs,
	})
}

func revokeCommand(r *remote.Flags) *cobra.Command {
	return showing(r, (*client.Client).RevokeTokens, &cobra.Command{
		Use:   "revoke TOKEN...",
		Short: "Revoke tokens",
		Long: `Revokes tokens permanently, given their IDs or their whole texts. Machines and
people that have joined with them keep their keys; ` + "`coordinator cluster evict`" + `
revokes those.`,
		Example: "  coordinator token revoke k3xq7m2a",
		Args:    cli.AtLeast(1, "the IDs of one or more tokens"),
	})
}

// EvictCommand returns `coordinator cluster evict`.
func EvictCommand(r *remote.Flags) *cobra.Command {
	return showing(r, (*client.Client).Evict, &cobra.Command{
		Use:   "evict NAME...",
		Short: "Revoke the keys of machines or people",
		Long: `Revokes the keys with these names permanently, and ends their connections.
` + "`coordinator token list`" + ` shows the names. Their jobs continue. Revoke their token
too, or they can join again. Remove a coordinator before you evict it.`,
		Example: "  coordinator cluster evict lab_pc_7",
		Args:    cli.AtLeast(1, "the names of one or more keys"),
	})
}
