// Command mksecrets stores folders as Kubernetes secrets, unless those exist: mksecrets NAME=FOLDER….
//
// The Helm chart runs it in a pod before each installation and upgrade, with newly made keys. The
// folders belong together, since they come from one certificate authority. So mksecrets never
// changes a secret, and never adds one to the secrets of an earlier run. It stores the files of a
// folder, without its subfolders.
package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"time"

	"convoy/internal/system/bounded"
	"convoy/internal/system/sleep"
)

const (
	// accountFolder is where Kubernetes mounts a pod's service account.
	accountFolder = "/var/run/secrets/kubernetes.io/serviceaccount"
	// patience covers a restart of the API server, and the time until a new role takes effect.
	patience   = time.Minute
	retryEvery = 500 * time.Millisecond
)

func main() {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	err := run(ctx, accountFolder, os.Args[1:])
	cancel()
	if err != nil {
		fmt.Fprintln(os.Stderr, "mksecrets:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, account string, args []string) error {
	wanted, err := readFolders(args)
	if err != nil {
		return err
	}
	api, err := connect(account)
	if err != nil {
		return err
	}
	defer api.client.CloseIdleConnections()
	for last := error(nil); ; {
		err := store(ctx, api, wanted)
		if err == nil || errors.Is(err, errIncomplete) {
			return err
		}
		if ctx.Err() == nil || last == nil {
			last = err
		}
		if !sleep.For(ctx, retryEvery) {
			return last
		}
	}
}

var errUsage = errors.New("usage: mksecrets NAME=FOLDER…")

func readFolders(args []string) ([]secret, error) {
	if len(args) == 0 {
		return nil, errUsage
	}
	secrets := make([]secret, len(args))
	for i, arg := range args {
		name, dir, found := strings.Cut(arg, "=")
		if !found {
			return nil, errUsage
		}
		entries, err := os.ReadDir(dir)
		if err != nil {
			return nil, err
		}
		files := map[string][]byte{}
		for _, e := range entries {
			if e.IsDir() {
				continue
			}
			if files[e.Name()], err = bounded.ReadFile(filepath.Join(dir, e.Name()), bounded.Small); err != nil {
				return nil, err
			}
		}
		secrets[i] = secret{metadata{name}, files}
	}
	return secrets, nil
}

var errIncomplete = errors.New("the secrets are incomplete")

// store creates the missing secrets. It can be repeated after an error.
func store(ctx context.Context, api *server, wanted []secret) error {
	var missing []secret
	var missingNames, earlier []string
	for _, s := range wanted {
		switch found, err := api.get(ctx, s.Metadata.Name); {
		case errors.Is(err, errNotFound):
			missing, missingNames = append(missing, s), append(missingNames, s.Metadata.Name)
		case err != nil:
			return err
		case !maps.EqualFunc(found.Data, s.Data, bytes.Equal):
			earlier = append(earlier, s.Metadata.Name)
		}
	}
	if len(missing) > 0 && len(earlier) > 0 {
		return fmt.Errorf("%w: restore %s; or for new keys delete %s and the cluster's pods",
			errIncomplete, strings.Join(missingNames, ", "), strings.Join(earlier, ", "))
	}
	for _, s := range missing {
		if err := api.create(ctx, s); err != nil {
			return err
		}
	}
	return nil
}
