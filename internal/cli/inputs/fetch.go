package inputs

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"strings"

	"github.com/spf13/cobra"

	"convoy/data/fetch"
	"convoy/internal/cli"
	"convoy/internal/cli/progress"
	"convoy/internal/system/failure"
	"convoy/internal/system/host"
	"convoy/internal/system/platform"
)

// FetchFlags are the flags of `data fetch`.
type FetchFlags struct {
	Out    cli.Destination
	Mirror string
}

// FetchInto fetches set into dir and shows the progress.
func FetchInto(c *cobra.Command, set fetch.Set, dir string, f FetchFlags) (fetch.Got, error) {
	meter := progress.Start(c, "downloading "+set.Name, progress.Bytes)
	got, err := set.Fetch(c.Context(), dir, fetch.Options{
		Mirror: f.Mirror,
		Progress: func(file string, done, total int64) {
			meter.Stage("downloading "+file, progress.Bytes)
			meter.Set(done, total)
		},
		Trouble: func(why error) { meter.Above(func() { cli.Note(c, why.Error()+": trying again") }) },
	})
	meter.Close()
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

// Agreed asks whether to download set. It returns false if ctx ends.
func Agreed(ctx context.Context, in io.Reader, out io.Writer, set fetch.Set) bool {
	from := set.Hosts[0]
	if u, err := url.Parse(from); err == nil {
		from = u.Host
	}
	// If the question cannot be shown, nobody answers it.
	_, _ = fmt.Fprintf(out, "data set %q is not here: download %s from %s? [Y/n] ", set.Name, host.Bytes(set.Bytes()), from)
	answer := make(chan string, 1)
	go func() { // ends with the process if there is no answer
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
