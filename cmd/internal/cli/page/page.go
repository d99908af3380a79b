// Package page has the flags of commands that serve the web UI or a model, and opens their
// listener.
package page

import (
	"net"
	"net/url"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/help"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
	"convoy/internal/web/auth"
	"convoy/keys"
)

const (
	Port        = "7075"
	defaultPage = "127.0.0.1:" + Port
	AnyPage     = "127.0.0.1:0"
)

// Flags say where a command serves the web UI.
type Flags struct {
	Address, URL string
	cert, key    string
	plain        bool
	set          *pflag.FlagSet
}

func (f *Flags) Flags(flags *pflag.FlagSet) {
	f.set = flags
	flags.StringVar(&f.Address, "http", defaultPage, "address of the web UI; if the default port is taken, a free one is used")
	flags.StringVar(&f.URL, "http-url", "", "URL at which browsers reach the web UI (default: from --http)")
	help.WebUI.Add(flags, "http", "http-url")
}

// TlsFlags are for commands that may have a key.
func (f *Flags) TlsFlags(flags *pflag.FlagSet) {
	flags.StringVar(&f.cert, "http-cert", "", "PEM file with the web UI's certificate (default: with --tls and outside loopback, a self-signed one)")
	flags.StringVar(&f.key, "http-key", "", "PEM file with the private key of --http-cert")
	flags.BoolVar(&f.plain, "http-plain", false, "serve the web UI over plain HTTP even with --tls, such as behind a reverse proxy")
	help.WebUI.Add(flags, "http-cert", "http-key", "http-plain")
}

// Fixed reports whether the web UI must have exactly its address.
func (f *Flags) Fixed() bool { return f.set.Changed("http") || f.URL != "" }

// Config checks the flags and translates them.
func (f *Flags) Config(withKeys bool) (cfg auth.Config, err error) {
	cfg.SelfSign = withKeys && !f.plain
	if cfg.Host, _, err = cli.HostPort("--http", f.Address); err != nil {
		return cfg, err
	}
	if net.ParseIP(cfg.Host).IsUnspecified() {
		cfg.Host = ""
	}
	if cfg.URL, err = parseURL(f.URL); err != nil {
		return cfg, err
	}
	plainURL := cfg.URL != nil && cfg.URL.Scheme == "http"
	switch {
	case f.cert != "" && (f.plain || plainURL):
		return cfg, failure.Usagef("--http-cert means HTTPS: leave out --http-plain, and begin --http-url with https://")
	case plainURL && cfg.SelfSign && !(auth.Loopback(cfg.Host) && auth.Loopback(cfg.URL.Hostname())):
		return cfg, failure.Usagef("--http-url %s would carry links unencrypted: begin it with https://, or give --http-plain", f.URL)
	}
	cfg.Site, err = openSite(f.cert, f.key)
	return cfg, err
}

// parseURL reads --http-url. Without one it returns nil.
func parseURL(text string) (*url.URL, error) {
	if text == "" {
		return nil, nil
	}
	u, err := auth.ParseURL(text)
	if err != nil {
		return nil, failure.Usagef("--http-url: %w", err)
	}
	return u, nil
}

// openSite reads --http-cert and --http-key. Without them it returns nil.
func openSite(cert, key string) (*keys.Site, error) {
	switch {
	case (cert == "") != (key == ""):
		return nil, failure.Usagef("--http-cert and --http-key belong together: give both")
	case cert == "":
		return nil, nil
	}
	site, err := keys.OpenSite(cert, key)
	if err != nil {
		return nil, failure.Usagef("--http-cert and --http-key: %w: name the PEM files of a certificate and its key", err)
	}
	return site, nil
}

// Listen lets the system choose a free port if the default is taken. It does not try the next port,
// which a coordinator may need later.
func (f *Flags) Listen(cfg auth.Config) (*auth.Listener, error) {
	l, err := net.Listen("tcp", f.Address)
	if err != nil && !f.Fixed() {
		l, err = net.Listen("tcp", AnyPage)
	}
	if err != nil {
		return nil, failure.Usagef("--http: %w: name a free host:port of this machine", err)
	}
	return auth.New(l, cfg)
}

// Personal is a web UI that acts as the user who started it. Its secret URL paths keep out everyone
// else, including the machine's other users.
type Personal struct {
	*auth.Listener
	Secrets auth.Secrets
	Person  keys.Identity
}

// OpenPersonal opens the listener of a web UI that acts as the key's holder. ring may be nil.
func (f *Flags) OpenPersonal(ring *keys.Ring) (*Personal, error) {
	cfg, err := f.Config(ring != nil)
	if err != nil {
		return nil, err
	}
	p := &Personal{Secrets: auth.NewSecrets(), Person: keys.Identity{Name: cli.UserName()}}
	switch insecure, _ := f.set.GetBool("insecure"); { // in `train` that flag covers other listeners too
	case ring != nil && insecure:
		return nil, failure.Usagef("--tls and --insecure contradict each other: for a web UI without HTTPS, give --http-plain")
	case ring != nil:
		p.Person = ring.Self()
	case !insecure && cfg.Site == nil && !auth.Loopback(cfg.Host):
		return nil, failure.Usagef("--http %s is not on this machine's loopback, so others could read the web UI's links in transit: add --insecure in a network that you trust", platform.Quote(f.Address))
	}
	p.Listener, err = f.Listen(cfg)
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
