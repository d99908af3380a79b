package page

import (
	"context"

	"github.com/spf13/cobra"

	"convoy/client"
	"convoy/internal/cli"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
	"convoy/internal/web"
	"convoy/internal/web/door"
	"convoy/keys"
)

// Personal acts as the person who started it. Its secret paths keep out everyone else,
// including the machine's other users.
type Personal struct {
	*door.Door
	Secrets door.Secrets
	Person  keys.Identity
}

// OpenPersonal listens for the page of a key's holder. ring may be nil.
func (f *Flags) OpenPersonal(ring *keys.Ring) (*Personal, error) {
	cfg, err := f.Config(ring != nil)
	if err != nil {
		return nil, err
	}
	p := &Personal{Secrets: door.NewSecrets(), Person: keys.Identity{Name: cli.UserName()}}
	switch insecure, _ := f.set.GetBool("insecure"); { // in `train` that flag covers other listeners too
	case ring != nil && insecure:
		return nil, failure.Usagef("--tls and --insecure contradict each other: for a page without HTTPS, give --http-plain")
	case ring != nil:
		p.Person = ring.Self()
	case !insecure && cfg.Site == nil && !door.Loopback(cfg.Host):
		return nil, failure.Usagef("--http %s is not on this machine's loopback, so others could read the page's links in transit: add --insecure in a network that you trust", platform.Quote(f.Address))
	}
	p.Door, err = f.Listen(cfg)
	return p, err
}

type PersonalPageJSON struct {
	Link          string `json:"url"`
	WatchOnlyLink string `json:"watch_only_url"`
	Fingerprint   string `json:"fingerprint,omitempty"`
}

func (p *Personal) Links() PersonalPageJSON {
	at := p.Page()
	return PersonalPageJSON{at.Url + p.Secrets.Full + "/", at.Url + p.Secrets.WatchOnly + "/", at.Fingerprint}
}

func (p *Personal) Announce(c *cobra.Command) {
	links := p.Links()
	cli.Note(c, "the page is at "+links.Link)
	cli.Note(c, "to watch only: "+links.WatchOnlyLink)
	if links.Fingerprint != "" {
		cli.Note(c, "its certificate is self-signed, with the SHA-256 "+links.Fingerprint)
	}
}

// During adds the page of a run to do. Open pages get the run's final state.
func (p *Personal) During(c *cobra.Command, do func(context.Context, *client.Client) error) func(context.Context, *client.Client) error {
	return func(ctx context.Context, cl *client.Client) error {
		p.Announce(c)
		page := web.New(cl)
		page.OpenOnRun = true
		return p.Beside(ctx, door.ForSecrets(p.Secrets, p.Person, page), func(ctx context.Context) error { return do(ctx, cl) }, page.Finish)
	}
}
