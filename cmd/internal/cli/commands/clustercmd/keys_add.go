package clustercmd

import (
	"errors"
	"time"

	"github.com/spf13/cobra"

	"convoy/cmd/internal/cli"
	"convoy/internal/system/failure"
	"convoy/internal/text/layout"
	"convoy/keys"
)

func addKeyCommand() *cobra.Command {
	var o cli.Output
	seconds := int64(keys.DefaultLifetime / time.Second)
	c := &cobra.Command{
		Use:   "add DIR ROLE NAME...",
		Short: "Create keys for coordinators, workers and users",
		Long: `Creates a key for each name, in the folder DIR/NAME. The roles are:

  coordinator:  each coordinator needs its own key, named like its --id
  worker:       any number of workers can share one key
  user:         submits jobs, sees all of them, and manages its own
  admin:        manages all jobs, and the cluster`,
		Example: "  coordinator keys add keys coordinator a b c\n  coordinator keys add keys user ada",
		Args:    cli.AtLeast(3, "the authority's folder, a role, and one or more names"),
		RunE: func(c *cobra.Command, args []string) error {
			if seconds < 10 || seconds > int64(keys.AuthorityLifetime/time.Second) {
				return failure.Usagef("--valid: want 10s to %.0fd", keys.AuthorityLifetime.Hours()/24)
			}
			made, err := addKeys(args[0], keys.Role(args[1]), args[2:], time.Duration(seconds)*time.Second)
			if o == cli.JSON && len(made) > 0 {
				return errors.Join(err, cli.WriteJSON(c.OutOrStdout(), made))
			}
			var rows [][]string
			for _, k := range made {
				rows = append(rows, []string{string(k.Role) + "  " + k.Name, layout.Whole(k.Folder)})
			}
			return errors.Join(err, layout.Pairs(c.OutOrStdout(), rows))
		},
	}
	c.Flags().Var(cli.AgeFlag(&seconds), "valid", "how long a key stays valid after its last renewal")
	o.Flag(c)
	return c
}

// AddedKeyJSON is what `keys add` prints for a key.
type AddedKeyJSON struct {
	Name   string    `json:"name"`
	Role   keys.Role `json:"role"`
	Folder string    `json:"folder"`
}

// addKeys checks all names first. After a later error it returns the keys that it has made.
func addKeys(dir string, role keys.Role, names []string, valid time.Duration) (made []AddedKeyJSON, err error) {
	a, err := openAuthority(dir)
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		if err := a.CheckNew(keys.Identity{Role: role, Name: name}); err != nil {
			return nil, failure.Usage(err)
		}
	}
	for _, name := range names {
		folder, err := a.Add(keys.Identity{Role: role, Name: name}, valid)
		if err != nil {
			return made, err
		}
		made = append(made, AddedKeyJSON{name, role, folder})
	}
	return made, nil
}
