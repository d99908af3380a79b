package main

import (
	"context"

	"github.com/spf13/cobra"

	"convoy/client"
	"convoy/internal/cli"
	"convoy/internal/web"
	"convoy/internal/web/door"
	"convoy/keys"
)

// personalPage acts as the person who started it. Its secret paths keep out everybody else,
// including the machine's other users.
type personalPage struct {
	*door.Door
	secrets door.Secrets
	person  keys.Identity
}

// openPersonal listens for the page of a key's holder. ring may be nil.
func (f *pageFlags) openPersonal(ring *keys.Ring) (*personalPage, error) {
	cfg, err := f.config(ring != nil)
	if err != nil {
		return nil, err
	}
	p := &personalPage{secrets: door.NewSecrets(), person: keys.Identity{Name: userName()}}
	switch insecure, _ := f.set.GetBool("insecure"); { // in `train` that flag covers other listeners too
	case ring != nil && insecure:
		return nil, cli.Usagef("--tls and --insecure contradict each other: for a page without HTTPS, give --http-plain")
	case ring != nil:
		p.person = ring.Self()
	case !insecure && cfg.Site == nil && !door.Loopback(cfg.Host):
		return nil, cli.Usagef("--http %s is not on this machine's loopback, so others could read the page's links in transit: add --insecure in a network that you trust", cli.Quote(f.address))
	}
	p.Door, err = f.listen(cfg)
	return p, err
}

type personalPageJSON struct {
	Link          string `json:"url"`
	WatchOnlyLink string `json:"watch_only_url"`
	Fingerprint   string `json:"fingerprint,omitempty"`
}

func (p *personalPage) links() personalPageJSON {
	at := p.Page()
	return personalPageJSON{at.Url + p.secrets.Full + "/", at.Url + p.secrets.WatchOnly + "/", at.Fingerprint}
}

func (p *personalPage) announce(c *cobra.Command) {
	links := p.links()
	note(c, "the page is at "+links.Link)
	note(c, "to watch only: "+links.WatchOnlyLink)
	if links.Fingerprint != "" {
		note(c, "its certificate is self-signed, with the SHA-256 "+links.Fingerprint)
	}
}

// during adds the page of a run to do. Open pages get the run's final state.
func (p *personalPage) during(c *cobra.Command, do func(context.Context, *client.Client) error) func(context.Context, *client.Client) error {
	return func(ctx context.Context, cl *client.Client) error {
		p.announce(c)
		page := web.New(cl)
		page.OpenOnRun = true
		return p.Beside(ctx, door.ForSecrets(p.secrets, p.person, page), func(ctx context.Context) error { return do(ctx, cl) }, page.Finish)
	}
}
