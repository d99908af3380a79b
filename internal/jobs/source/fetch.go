package source

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"convoy/data/fetch"
	"convoy/internal/cli"
	"convoy/internal/cli/progress"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
	"convoy/internal/text"
)

// Fetchable lists the sets that can be fetched. Tests replace it.
var Fetchable = fetch.Sets

// DatasetsVariable names the folder for fetched sets.
const DatasetsVariable = "CONVOY_DATASETS"

// FetchFlags are the flags of `data fetch`.
type FetchFlags struct {
	Out    cli.Destination
	Mirror string
}

func FetchNames() (names []string) {
	for _, s := range Fetchable() {
		names = append(names, s.Name)
	}
	return names
}

// FetchInto fetches set into dir and shows the progress.
func FetchInto(c *cobra.Command, set fetch.Set, dir string, f FetchFlags) (fetch.Got, error) {
	p := progress.NewDownload(c.ErrOrStderr())
	got, err := set.Fetch(c.Context(), dir, fetch.Options{Mirror: f.Mirror, Progress: p.Show, Trouble: p.Trouble})
	p.Close()
	again := "coordinator data fetch " + set.Name
	if f.Out.Path != "" {
		again += " -o " + platform.Quote(f.Out.Path)
	}
	if f.Mirror != "" {
		again += " --mirror " + platform.Quote(f.Mirror)
	}
	if c.Context().Err() != nil {
		return fetch.Got{}, failure.Interruptedf("interrupted: the part of %s that arrived is kept: continue with `%s`", set.Name, again)
	}
	if away := (fetch.Unreachable{}); errors.As(err, &away) {
		return fetch.Got{}, failure.Unreachablef("data set %q: %w: check the network and run `%s` again; behind a firewall set HTTPS_PROXY, name a copy with --mirror, or copy the files from %s to %s yourself",
			set.Name, err, again, set.Hosts[0], dir)
	}
	if err != nil {
		return fetch.Got{}, fmt.Errorf("data set %q: %w", set.Name, err)
	}
	return got, nil
}

// FetchedDir returns the default folder for a fetched set.
func FetchedDir(name string) (string, error) {
	if dir := os.Getenv(DatasetsVariable); dir != "" {
		dir, err := filepath.Abs(dir)
		return filepath.Join(dir, name), err
	}
	dir, err := os.UserCacheDir()
	if err != nil {
		return "", failure.Usagef("no default folder for data sets (%w): name one with -o or the variable %s", err, DatasetsVariable)
	}
	return filepath.Join(dir, "convoy", "datasets", name), nil
}

// Fetched returns the folder of a set that was fetched.
func Fetched(name string) (dir string, found bool) {
	set, found := fetch.Find(Fetchable(), name)
	if !found {
		return "", false
	}
	dir, err := FetchedDir(set.Name)
	return dir, err == nil && set.Have(dir)
}

// OfferFetch asks on a terminal whether to fetch a set. Without a terminal it returns an
// error that names the command to run.
func OfferFetch(c *cobra.Command, set fetch.Set) (dir string, err error) {
	if dir, err = FetchedDir(set.Name); err != nil {
		return "", err
	}
	if !progress.IsTerminal(c.InOrStdin()) || !progress.IsTerminal(c.ErrOrStderr()) || !Agreed(c.Context(), c.InOrStdin(), c.ErrOrStderr(), set) {
		if err := c.Context().Err(); err != nil {
			return "", err
		}
		return "", failure.Usagef("data set %q is not here: fetch it with `coordinator data fetch %s`, or name the folder of its files with --data-dir", set.Name, set.Name)
	}
	_, err = FetchInto(c, set, dir, FetchFlags{})
	return dir, err
}

// Agreed asks whether to download set. It returns false if ctx ends.
func Agreed(ctx context.Context, in io.Reader, out io.Writer, set fetch.Set) bool {
	host := set.Hosts[0]
	if u, err := url.Parse(host); err == nil {
		host = u.Host
	}
	// If the question cannot be shown, nobody answers it.
	_, _ = fmt.Fprintf(out, "data set %q is not here: download %s from %s? [Y/n] ", set.Name, text.Megabytes(set.Bytes()), host)
	answer := make(chan string, 1)
	go func() { // ends with the process if nobody answers
		line, err := bufio.NewReader(in).ReadString('\n')
		if err != nil {
			line = "no"
		}
		answer <- strings.ToLower(strings.TrimSpace(line))
	}()
	select {
	case <-ctx.Done():
		return false
	case line := <-answer:
		return line == "" || line == "y" || line == "yes"
	}
}
