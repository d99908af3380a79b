package clustercmd

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/outfile"
	"convoy/internal/runs/protected"
	"convoy/internal/system/bounded"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
	"convoy/keys"
)

func initCommand() *cobra.Command {
	var o cli.Output
	var wanted []string
	c := &cobra.Command{
		Use:   "init DIR",
		Short: "Create a cluster's certificate authority",
		Long: `Creates a certificate authority (CA) in a folder. Anyone who can read that
folder can create any key, so keep it private and back it up. The running
cluster does not need it.

With --key the command can run before each start of a cluster: it keeps the
authority and the keys that exist, and makes those that are missing. These keys
last as long as the authority.`,
		Example: "  coordinator keys init keys\n  coordinator keys init keys --key coordinator:a=/mnt/a --key admin:ada",
		Args:    cli.One("a folder for the authority"),
		RunE: func(c *cobra.Command, args []string) error {
			if err := initKeys(c, args[0], wanted); err != nil {
				return failure.Usage(err)
			}
			return o.Print(c, AuthorityJSON{args[0]}, "the authority is in %s: add keys with `%s ROLE NAME`", args[0], platform.Coordinator("keys", "add", platform.Operand(args[0])))
		},
	}
	c.Flags().StringArrayVar(&wanted, "key", nil, "also make the key `ROLE:NAME[=FOLDER]`, and copy it to the folder; can be repeated")
	o.Flag(c)
	return c
}

// AuthorityJSON is what `keys init` prints.
type AuthorityJSON struct {
	Folder string `json:"folder"`
}

// wantedKey is a value of --key.
type wantedKey struct {
	keys.Identity
	folder string // "" for no copy
}

func initKeys(c *cobra.Command, dir string, flags []string) error {
	var wanted []wantedKey
	for _, text := range flags {
		who, folder, _ := strings.Cut(text, "=")
		role, name, _ := strings.Cut(who, ":")
		k := wantedKey{keys.Identity{Role: keys.Role(role), Name: name}, folder}
		if err := cmp.Or(k.Check(), outfile.CheckKept(c, folder), protected.CheckFolder(folder)); err != nil {
			return fmt.Errorf("--key %q as ROLE:NAME[=FOLDER]: %w", text, err)
		}
		wanted = append(wanted, k)
	}
	if err := cmp.Or(outfile.CheckKept(c, dir), protected.CheckFolder(dir)); err != nil {
		return err
	}
	open := keys.Init
	if len(wanted) > 0 {
		open = keys.InitOrOpen
	}
	a, err := open(dir)
	if err != nil {
		return err
	}
	for _, k := range wanted {
		if err := k.provide(a); err != nil {
			return fmt.Errorf("key of %v: %w", k.Identity, err)
		}
	}
	return nil
}

// provide creates and copies missing keys. It never replaces a file, because a key's holder renews
// its own copy.
func (k wantedKey) provide(a *keys.Authority) error {
	original, err := a.Add(k.Identity, keys.AuthorityLifetime)
	if err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	ring, err := keys.Open(original)
	switch {
	case err != nil:
		return err
	case ring.Self() != k.Identity:
		return fmt.Errorf("%v has that name: choose another one", ring.Self())
	case k.folder == "":
		return nil
	}
	if found, err := keys.Open(k.folder); err == nil && found.Self() != k.Identity {
		return fmt.Errorf("%s has the key of %v: give each key its own folder", k.folder, found.Self())
	}
	files, err := os.ReadDir(original)
	if err := errors.Join(err, os.MkdirAll(k.folder, 0o700)); err != nil {
		return err
	}
	for _, f := range files {
		if err := copyKeyFile(filepath.Join(original, f.Name()), filepath.Join(k.folder, f.Name())); err != nil {
			return err
		}
	}
	_, err = keys.Open(k.folder)
	return err
}

// copyKeyFile writes a whole file unless it exists. A key's only .crt file is the certificate of
// its authority, which never changes.
func copyKeyFile(from, to string) error {
	text, err := bounded.ReadFile(from, bounded.Small)
	if err != nil {
		return err
	}
	if found, err := bounded.ReadFile(to, bounded.Small); !errors.Is(err, fs.ErrNotExist) {
		if err == nil && filepath.Ext(to) == ".crt" && !bytes.Equal(found, text) {
			return fmt.Errorf("%s has a key of another authority: restore that authority, or empty the folder", filepath.Dir(to))
		}
		return err
	}
	return platform.WriteSecret(to, text)
}
