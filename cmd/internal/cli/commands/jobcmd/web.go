package jobcmd

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"convoy/client"
	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/help"
	"convoy/cmd/internal/cli/page"
	"convoy/cmd/internal/cli/remote"
	"convoy/internal/formats/rundir"
	"convoy/internal/runs"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
	"convoy/internal/text/printable"
	"convoy/internal/web"
	"convoy/internal/web/auth"
	"convoy/keys"
)

// webFlags are the flags of `job web`.
type webFlags struct {
	page            page.Flags
	link, watchOnly bool
	valid           int64 // seconds
	output          cli.Output
}

func webCommand(r *remote.Flags) *cobra.Command {
	f := webFlags{valid: 12 * 3600}
	c := &cobra.Command{
		Use:   "web [RUN...]",
		Short: "Open the web UI for a cluster's jobs or for local runs",
		Long: `Serves the web UI on this machine, and prints a link with full access and a
read-only link. With --link it instead prints links to the web UI that the
coordinators serve. In both cases the web UI keeps working when a coordinator
fails. Anyone with a full link can act in your name, so keep it secret and share
only read-only links.

If you name folders, the web UI shows the runs and sweeps in and below them,
even while they train. This needs no cluster. With the full link you can
correct the labels of suspects and mistakes.`,
		Example: `  coordinator job web --link
  coordinator job web --tls keys/ada --link --watch-only --valid 2h
  coordinator job web --addr 10.0.0.5
  coordinator job web runs`,
		RunE: func(c *cobra.Command, dirs []string) error {
			if err := r.UseLogin(); err != nil {
				return err
			}
			ring, err := cli.OpenKey(r.TLS, keys.User, keys.Admin)
			if err == nil {
				err = f.check(c, dirs)
			}
			if err != nil {
				return err
			}
			if len(dirs) > 0 {
				return f.serveFolders(c, ring, dirs)
			}
			return r.WithKey(ring, func(cl *client.Client) error {
				if f.link {
					return f.printLinks(c, cl)
				}
				page := web.New(cl)
				page.Downloads = true
				return f.serve(c, ring, page, cl)
			})
		},
	}
	c.Flags().BoolVar(&f.link, "link", false, "print links to the coordinators' web UI instead of serving one")
	c.Flags().BoolVar(&f.watchOnly, "watch-only", false, "with --link, make the links read-only: they cannot submit or change jobs")
	c.Flags().Var(cli.AgeFlag(&f.valid), "valid", "with --link: how long the links work, such as 2h or 7d")
	c.Flags().Bool("insecure", false, "serve the web UI outside loopback without keys: anyone who reads the network's traffic can use its links")
	f.page.Flags(c.Flags())
	f.page.TlsFlags(c.Flags())
	f.output.Flag(c)
	help.Security.Add(c.Flags(), "insecure")
	help.Common(c, "link", "watch-only", "valid", "http", "addr", "tls")
	return c
}

// check rejects flags that would have no effect.
func (f *webFlags) check(c *cobra.Command, dirs []string) error {
	for _, dir := range dirs {
		if !runs.IsFolder(dir) {
			return failure.Usagef("%s is not a folder: name one with runs in it, or leave it out for the cluster's jobs", platform.Quote(dir))
		}
		if f.link {
			return failure.Usagef("--link is for a cluster's web UI: leave it out to serve one for %s", platform.Quote(dir))
		}
	}
	if err := checkPassFlags(c, f.link); err != nil {
		return err
	}
	for _, flag := range []string{"http", "http-url", "http-cert", "http-key", "http-plain", "insecure"} {
		if c.Flags().Changed(flag) && f.link {
			return failure.Usagef("--link only prints links: leave out --%s", flag)
		}
	}
	if f.valid == 0 || f.valid > int64(keys.AuthorityLifetime.Seconds()) {
		return failure.Usagef("--valid %v: want a time from 1s to 30 years, such as 12h", cli.AgeFlag(&f.valid))
	}
	return nil
}

// checkPassFlags rejects the flags that describe a pass, unless the command signs one.
func checkPassFlags(c *cobra.Command, signs bool) error {
	for _, flag := range []string{"watch-only", "valid"} {
		if c.Flags().Changed(flag) && !signs {
			return failure.Usagef("--%s needs --link and a cluster with keys: without them, `coordinator job web` prints a watch-only link that works until it ends", flag)
		}
	}
	return nil
}

func (f *webFlags) serveFolders(c *cobra.Command, ring *keys.Ring, dirs []string) error {
	shown := web.ReadOnly(runs.NewFolders(dirs...))
	shown.Local = true
	shown.OpenOnRun = len(dirs) == 1 && (runs.MadeByTrain(dirs[0]) || rundir.IsSweep(dirs[0]))
	return f.serve(c, ring, shown, nil)
}

// serve serves the web UI until c is interrupted. cl is the cluster that it shows, or nil.
func (f *webFlags) serve(c *cobra.Command, ring *keys.Ring, shown *web.Page, cl *client.Client) error {
	p, err := f.page.OpenPersonal(ring)
	if err != nil {
		return err
	}
	defer p.Close()
	shown.Dedicate()
	if cl != nil {
		if _, err := cl.Cluster(c.Context()); err != nil {
			return orRunsHere(err, "job", "web", "runs")
		}
	}
	if f.output != cli.JSON {
		p.Announce(c)
	} else if err := cli.WriteJSON(c.OutOrStdout(), p.Links()); err != nil {
		return err
	}
	return p.Beside(c.Context(), auth.ForSecrets(p.Secrets, p.Person, shown), func(ctx context.Context) error {
		if cl != nil {
			cl.KeepUp(ctx)
		}
		<-ctx.Done()
		return nil
	}, nil)
}

// LinksJSON is what -o json prints.
type LinksJSON struct {
	WatchOnly bool       `json:"watch_only"`
	Expires   time.Time  `json:"expires,omitzero"` // only with keys
	Pages     []linkJSON `json:"pages"`
}

type linkJSON struct {
	Replica     string `json:"replica"`
	Link        string `json:"url"`
	Fingerprint string `json:"fingerprint,omitempty"`
}

// printLinks prints a link to each page that this machine can reach.
func (f *webFlags) printLinks(c *cobra.Command, cl *client.Client) error {
	s, err := cl.Cluster(c.Context())
	if err != nil {
		return err
	}
	ring := cl.Key()
	if err := checkPassFlags(c, ring != nil); err != nil {
		return err
	}
	links, path := LinksJSON{WatchOnly: f.watchOnly}, ""
	if ring != nil {
		pass, expires, err := ring.SignPass(time.Duration(f.valid)*time.Second, f.watchOnly)
		if err != nil {
			return err
		}
		links.Expires, path = expires.UTC(), pass+"/"
	}
	for _, r := range s.GetReplicas() {
		if u := auth.Reachable(c.Context(), r); u != nil {
			links.Pages = append(links.Pages, linkJSON{r.GetId(), u.String() + path, r.GetPage().GetFingerprint()})
		}
	}
	if len(links.Pages) == 0 {
		return errors.New("no coordinator serves a web UI that this machine can reach: leave out --link to serve one here, or start the coordinators with `coordinator serve --http :" + page.Port + "`")
	}
	if f.output == cli.JSON {
		return cli.WriteJSON(c.OutOrStdout(), links)
	}
	for _, p := range links.Pages {
		if _, err := fmt.Fprintln(c.OutOrStdout(), p.Link); err != nil {
			return err
		}
		if p.Fingerprint != "" {
			cli.Note(c, printable.Text(fmt.Sprintf("the certificate of %s is self-signed, with the SHA-256 %s", p.Replica, p.Fingerprint)))
		}
	}
	if ring != nil {
		may := "act"
		if f.watchOnly {
			may = "watch"
		}
		cli.Note(c, fmt.Sprintf("anyone with a link can %s as %v until %s", may, ring.Self(), links.Expires.Local().Format("2006-01-02 15:04 MST")))
	}
	return nil
}
