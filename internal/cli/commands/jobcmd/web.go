package jobcmd

import (
	"context"

	"github.com/spf13/cobra"

	"convoy/client"
	"convoy/internal/cli"
	"convoy/internal/cli/page"
	"convoy/internal/cli/remote"
	"convoy/internal/system/failure"
	"convoy/internal/web"
	"convoy/internal/web/door"
	"convoy/keys"
)

// webFlags are the flags of `job web`.
type webFlags struct {
	page            page.Flags
	link, watchOnly bool
	valid           int64 // seconds
	output          cli.Output
}

func jobWebCommand(r *remote.Flags) *cobra.Command {
	f := webFlags{valid: 12 * 3600}
	c := &cobra.Command{
		Use:   "web",
		Short: "Show a cluster's jobs in a browser",
		Long: `With --link, prints links to the pages that the coordinators serve. Without it,
serves a page on this machine, and prints a full link and one that only watches.
Either page continues when a coordinator fails. A link acts in your name, so
keep it secret, and give others a watch-only one.`,
		Example: `  coordinator job web --addr 10.0.0.5 --tls keys/ada --link
  coordinator job web --tls keys/ada --link --watch-only --valid 2h
  coordinator job web --addr 10.0.0.5`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			ring, err := cli.OpenKey(r.TLS, keys.User, keys.Admin)
			if err == nil {
				err = f.check(c, ring)
			}
			if err != nil {
				return err
			}
			return r.WithKey(ring, func(cl *client.Client) error {
				if f.link {
					return f.printLinks(c, cl, ring)
				}
				return f.serve(c, cl, ring)
			})
		},
	}
	c.Flags().BoolVar(&f.link, "link", false, "print links to the coordinators' pages, and serve none")
	c.Flags().BoolVar(&f.watchOnly, "watch-only", false, "with --link: the links cannot submit or change jobs")
	c.Flags().Var(cli.AgeFlag(&f.valid), "valid", "with --link: how long the links work, such as 2h or 7d")
	c.Flags().Bool("insecure", false, "serve the page outside loopback without keys: anyone who reads the network's traffic can use its links")
	f.page.Flags(c.Flags())
	f.page.TlsFlags(c.Flags())
	f.output.Flag(c)
	return c
}

// check rejects flags that would have no effect.
func (f *webFlags) check(c *cobra.Command, ring *keys.Ring) error {
	for _, flag := range []string{"watch-only", "valid"} {
		if c.Flags().Changed(flag) && (!f.link || ring == nil) {
			return failure.Usagef("--%s needs --link and a key (--tls): without them, `coordinator job web` prints a watch-only link that works until it ends", flag)
		}
	}
	for _, flag := range []string{"http", "http-url", "http-cert", "http-key", "http-plain", "insecure"} {
		if c.Flags().Changed(flag) && f.link {
			return failure.Usagef("--link serves no page: leave out --%s", flag)
		}
	}
	if f.valid == 0 || f.valid > int64(keys.AuthorityLifetime.Seconds()) {
		return failure.Usagef("--valid %v: want a time from 1s to 30 years, such as 12h", cli.AgeFlag(&f.valid))
	}
	return nil
}

// serve serves the page until c is interrupted.
func (f *webFlags) serve(c *cobra.Command, cl *client.Client, ring *keys.Ring) error {
	p, err := f.page.OpenPersonal(ring)
	if err != nil {
		return err
	}
	defer p.Close()
	if _, err := cl.Cluster(c.Context()); err != nil {
		return err
	}
	if f.output != cli.JsonOutput {
		p.Announce(c)
	} else if err := cli.WriteJSON(c.OutOrStdout(), p.Links()); err != nil {
		return err
	}
	return p.Beside(c.Context(), door.ForSecrets(p.Secrets, p.Person, web.New(cl)), func(ctx context.Context) error {
		cl.KeepUp(ctx)
		<-ctx.Done()
		return nil
	}, nil)
}
