package main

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
	"convoy/internal/cli/layout"
	"convoy/internal/cli/outfile"
	"convoy/internal/cli/progress"
	"convoy/internal/text"
	"convoy/internal/text/suggest"
)

// fetchable lists the sets that can be fetched. Tests replace it.
var fetchable = fetch.Sets

// datasetsVariable names the folder for fetched sets.
const datasetsVariable = "CONVOY_DATASETS"

// fetchFlags are the flags of `data fetch`.
type fetchFlags struct {
	out    destination
	mirror string
}

func dataFetchCommand() *cobra.Command {
	var f fetchFlags
	c := &cobra.Command{
		Use:   "fetch " + strings.Join(fetchNames(), "|"),
		Short: "Download a published data set",
		Long: `Downloads a data set from its publisher and checks the digest of every file.
` + "`train --data NAME`" + ` then finds it. The files go to the folder that the variable
` + datasetsVariable + ` names, by default convoy/datasets in the user's cache folder.
Files that are already there are not fetched again, and an interrupted download
continues where it stopped. The command uses HTTPS_PROXY and HTTP_PROXY.`,
		Example: `  coordinator data fetch fashion-mnist
  coordinator train --data fashion-mnist
  coordinator data fetch cifar10 -o ~/cifar10 --mirror https://example.org/cifar`,
		Args: one("the set's name: " + strings.Join(fetchNames(), ", ")),
		RunE: func(c *cobra.Command, args []string) error { return f.run(c, args[0]) },
	}
	f.out.flag(c, "folder for the files")
	c.Flags().StringVar(&f.mirror, "mirror", "", "address of a folder that holds the same files, instead of the publisher's")
	return c
}

func fetchNames() (names []string) {
	for _, s := range fetchable() {
		names = append(names, s.Name)
	}
	return names
}

// fetchJSON is what `data fetch -o json` prints.
type fetchJSON struct {
	Data       string   `json:"data"`
	Folder     string   `json:"folder"`
	Files      []string `json:"files"`
	Downloaded []string `json:"downloaded"` // without those that were already there
	Bytes      int64    `json:"bytes"`      // downloaded
}

func (f fetchFlags) run(c *cobra.Command, name string) error {
	set, found := fetch.Find(fetchable(), name)
	if !found {
		did := ""
		if near := suggest.Closest(name, fetchNames()); near != "" {
			did = fmt.Sprintf(" (did you mean %s?)", near)
		}
		return cli.Usagef("data set %q cannot be fetched%s: choose one of %s, or download it yourself and name its folder with --data-dir",
			name, did, strings.Join(fetchNames(), ", "))
	}
	dir := f.out.path
	if err := outfile.CheckFolder(dir); err != nil {
		return err
	}
	if dir == "" {
		var err error
		if dir, err = fetchedDir(set.Name); err != nil {
			return err
		}
	}
	got, err := fetchInto(c, set, dir, f)
	if err != nil {
		return err
	}
	if f.out.output == jsonOutput {
		return writeJSON(c.OutOrStdout(), fetchJSON{set.Name, dir, got.Files, got.Downloaded, got.Bytes})
	}
	what := text.Megabytes(got.Bytes) + ": " + strings.Join(got.Downloaded, ", ")
	if len(got.Downloaded) == 0 {
		what = "was there already"
	}
	train := "coordinator train --data " + set.Name
	if f.out.path != "" {
		train += " --data-dir " + cli.Quote(dir)
	}
	return layout.Pairs(c.OutOrStdout(), [][]string{{"data set", set.Name}, {"fetched", what}, {"folder", pathCell(dir)}, {"train on it", layout.Whole(train)}})
}

// fetchInto fetches set into dir and shows the progress.
func fetchInto(c *cobra.Command, set fetch.Set, dir string, f fetchFlags) (fetch.Got, error) {
	p := progress.NewDownload(c.ErrOrStderr())
	got, err := set.Fetch(c.Context(), dir, fetch.Options{Mirror: f.mirror, Progress: p.Show, Trouble: p.Trouble})
	p.Close()
	again := "coordinator data fetch " + set.Name
	if f.out.path != "" {
		again += " -o " + cli.Quote(f.out.path)
	}
	if f.mirror != "" {
		again += " --mirror " + cli.Quote(f.mirror)
	}
	if c.Context().Err() != nil {
		return fetch.Got{}, cli.Interruptedf("interrupted: the part of %s that arrived is kept: continue with `%s`", set.Name, again)
	}
	if away := (fetch.Unreachable{}); errors.As(err, &away) {
		return fetch.Got{}, cli.Unreachablef("data set %q: %w: check the network and run `%s` again; behind a firewall set HTTPS_PROXY, name a copy with --mirror, or copy the files from %s to %s yourself",
			set.Name, err, again, set.Hosts[0], dir)
	}
	if err != nil {
		return fetch.Got{}, fmt.Errorf("data set %q: %w", set.Name, err)
	}
	return got, nil
}

// fetchedDir returns the default folder for a fetched set.
func fetchedDir(name string) (string, error) {
	if dir := os.Getenv(datasetsVariable); dir != "" {
		dir, err := filepath.Abs(dir)
		return filepath.Join(dir, name), err
	}
	dir, err := os.UserCacheDir()
	if err != nil {
		return "", cli.Usagef("no default folder for data sets (%w): name one with -o or the variable %s", err, datasetsVariable)
	}
	return filepath.Join(dir, "convoy", "datasets", name), nil
}

// fetched returns the folder of a set that was fetched.
func fetched(name string) (dir string, found bool) {
	set, found := fetch.Find(fetchable(), name)
	if !found {
		return "", false
	}
	dir, err := fetchedDir(set.Name)
	return dir, err == nil && set.Have(dir)
}

// offerFetch asks on a terminal whether to fetch a set. Without a terminal it returns an
// error that names the command to run.
func offerFetch(c *cobra.Command, set fetch.Set) (dir string, err error) {
	if dir, err = fetchedDir(set.Name); err != nil {
		return "", err
	}
	if !progress.IsTerminal(c.InOrStdin()) || !progress.IsTerminal(c.ErrOrStderr()) || !agreed(c.Context(), c.InOrStdin(), c.ErrOrStderr(), set) {
		if err := c.Context().Err(); err != nil {
			return "", err
		}
		return "", cli.Usagef("data set %q is not here: fetch it with `coordinator data fetch %s`, or name the folder of its files with --data-dir", set.Name, set.Name)
	}
	_, err = fetchInto(c, set, dir, fetchFlags{})
	return dir, err
}

// agreed asks whether to download set. It returns false if ctx ends.
func agreed(ctx context.Context, in io.Reader, out io.Writer, set fetch.Set) bool {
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
