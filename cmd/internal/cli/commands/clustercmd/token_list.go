package clustercmd

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"convoy/api"
	"convoy/client"
	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/remote"
	"convoy/internal/text"
	"convoy/internal/text/printable"
	"convoy/keys"
)

// TokenJSON is what `token list` prints for a token.
type TokenJSON struct {
	ID      string    `json:"token_id"`
	Role    string    `json:"role"`
	State   string    `json:"validity"` // valid, expired, used up or revoked
	Expires time.Time `json:"expires"`
	Uses    uint32    `json:"uses"`           // the limit; 0 means none
	Joined  []string  `json:"joined"`         // names of the keys that it has admitted
	Evicted []string  `json:"evicted"`        // those of them that are revoked
	Name    string    `json:"name,omitempty"` // the only person whom it admits
}

func isRevoked(list *api.TokenList, k *api.KeyRecord) bool {
	return slices.ContainsFunc(list.RevokedSerials, func(s []byte) bool { return bytes.Equal(s, k.Serial) })
}

func tokensOf(list *api.TokenList) []TokenJSON {
	all := []TokenJSON{}
	for _, t := range list.GetTokens() {
		j := TokenJSON{t.Id, t.Role, "valid", time.Unix(t.ExpiresUnix, 0), t.Uses, []string{}, []string{}, t.Name}
		for _, k := range list.Keys {
			if k.Token != t.Id {
				continue
			}
			j.Joined = append(j.Joined, k.Name)
			if isRevoked(list, k) {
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
		if t.Name != "" && len(names) == 0 {
			names = []string{"(only for " + t.Name + ")"}
		}
		rows = append(rows, []string{t.ID, t.Role, t.State, t.Expires.Format("2006-01-02 15:04"), uses, cmp.Or(strings.Join(names, ", "), "-")})
	}
	return cli.Table(w, rows, "JOINED")
}

// printPeople lists the people with valid keys, and the owners of jobs who have none on record.
func printPeople(w io.Writer, list *api.TokenList) error {
	roles, machines := map[string][]string{}, map[string]bool{} // by name, one role for each key
	for _, k := range list.GetKeys() {
		switch role := keys.Role(k.Role); {
		case role != keys.User && role != keys.Admin:
			machines[k.Name] = true
		case !isRevoked(list, k):
			roles[k.Name] = append(roles[k.Name], k.Role)
		}
	}
	for _, owner := range list.GetOwners() {
		if roles[owner] == nil && !machines[owner] {
			roles[owner] = []string{}
		}
	}
	if len(roles) == 0 {
		return nil
	}
	rows := [][]string{{"PERSON", "ROLE", "KEYS", "OWNS JOBS"}}
	for _, name := range slices.Sorted(maps.Keys(roles)) {
		distinct := strings.Join(slices.Compact(slices.Sorted(slices.Values(roles[name]))), ", ")
		owns := cmp.Or(text.If(slices.Contains(list.Owners, name), "yes"), "no")
		rows = append(rows, []string{printable.Text(name), cmp.Or(distinct, "-"), strconv.Itoa(len(roles[name])), owns})
	}
	if _, err := fmt.Fprintln(w); err != nil {
		return err
	}
	return cli.Table(w, rows)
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
			return o.Show(c, all, func(w io.Writer) error {
				if err := printTokens(w, all); err != nil {
					return err
				}
				return printPeople(w, list)
			})
		})
	}
	return o.With(c)
}

func listTokensCommand(r *remote.Flags) *cobra.Command {
	list := func(cl *client.Client, ctx context.Context, _ ...string) (*api.TokenList, error) {
		return cl.Tokens(ctx)
	}
	return showing(r, list, &cobra.Command{
		Use:     "list",
		Short:   "List the tokens, and who has joined with them",
		Long:    "Lists the tokens without their secrets, and the keys that each has admitted.\nThen lists the people, with the number of their valid keys.",
		Example: "  coordinator token list",
		Args:    cobra.NoArgs,
	})
}

func revokeTokenCommand(r *remote.Flags) *cobra.Command {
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
	c := &cobra.Command{
		Use:   "evict NAME...",
		Short: "Revoke the keys of machines or people",
		Long: `Revokes all keys and personal tokens of these names permanently, and ends their
connections. ` + "`coordinator token list`" + ` shows the names. Revoke a shared token
too, or its holders can join again. Remove a coordinator before you evict it.

A person's jobs continue, and no newcomer gets a name that owns jobs. To let the
person in again, use ` + "`coordinator token create --name NAME`" + `.`,
		Example: "  coordinator cluster evict lab_pc_7",
		Args:    cli.AtLeast(1, "the names of one or more keys"),
	}
	return showing(r, func(cl *client.Client, ctx context.Context, names ...string) (*api.TokenList, error) {
		list, err := cl.Evict(ctx, names...)
		for _, name := range names {
			if err == nil && !slices.ContainsFunc(list.Keys, func(k *api.KeyRecord) bool { return k.Name == name }) {
				cli.Note(c, fmt.Sprintf("the cluster has no record of a key %q, so check the spelling: any key with that name is revoked", name))
			}
		}
		return list, err
	}, c)
}
