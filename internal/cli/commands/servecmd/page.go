package servecmd

import (
	"context"
	"errors"
	"net"
	"slices"
	"strings"

	"go.uber.org/zap"

	"convoy/client"
	"convoy/coordinator"
	"convoy/internal/cli/page"
	"convoy/internal/web"
	"convoy/internal/web/door"
)

// HasPage also takes "off", because an empty environment variable counts as not set.
func (f Flags) HasPage() bool { return f.Page.Address != "" && f.Page.Address != "off" }

// FixedPage returns the address that the page must get, "" if any will do.
func (f Flags) FixedPage() string {
	if f.HasPage() && f.Page.Fixed() {
		return f.Page.Address
	}
	return ""
}

// OpenPage listens for the coordinator's page, and writes no file. It returns nil if there is none.
func (f Flags) OpenPage(cfg coordinator.Config) (*door.Door, error) {
	if !f.HasPage() {
		return nil, nil
	}
	listener, err := f.Page.Config(cfg.Keys != nil)
	if err != nil {
		return nil, err
	}
	listener.Dir, listener.Log = cfg.Dir, cfg.Log.With(zap.String("replica", cfg.ID))
	if listener.Host == "" {
		listener.Host = advertisedHost(cfg)
	}
	hasPagePort := func(address string) bool { return strings.HasSuffix(address, ":"+page.Port) }
	if !f.Page.Fixed() && slices.ContainsFunc(append(f.Addresses(cfg), f.NatsClusterListen, f.Probes.Pprof), hasPagePort) {
		f.Page.Address = page.AnyPage
	}
	d, err := f.Page.Listen(listener)
	if err != nil && !f.Page.Fixed() { // a page that nobody asked for stops nothing
		listener.Log.Warn("no page", zap.Error(err))
		return nil, nil
	}
	return d, err
}

// advertisedHost returns the host by which other machines know this coordinator, or "".
func advertisedHost(cfg coordinator.Config) string {
	addresses := []string{cfg.Advertise}
	for _, m := range cfg.Members {
		if m.ID == cfg.ID {
			addresses = append(addresses, m.Address)
		}
	}
	for _, address := range append(addresses, cfg.Listen) {
		if host, _, _ := net.SplitHostPort(address); host != "" && !door.Loopback(host) && !net.ParseIP(host).IsUnspecified() {
			return host
		}
	}
	return ""
}

// WithOwnPage returns a function that runs a coordinator and its page, if d is not nil.
func WithOwnPage(server *coordinator.Server, cfg coordinator.Config, d *door.Door) func(context.Context) error {
	if d == nil {
		return server.Run
	}
	return func(ctx context.Context) error {
		log := cfg.Log.With(zap.String("replica", cfg.ID))
		if err := d.Site.Save(cfg.Dir); err != nil { // a coordinator must start on a full disk
			log.Warn("the page's certificate is not saved", zap.Error(err))
		}
		options := client.Options{Keys: cfg.Keys}
		if cfg.Keys != nil {
			options.OnBehalf = door.Person
		}
		cl, err := client.Dial(server.Addr(), options)
		if err != nil {
			return err
		}
		page := door.WithFailover(cfg.ID, cl.Cluster, web.New(cl))
		if cfg.Keys != nil {
			page = door.ForPasses(cfg.Keys, page)
		} else {
			page = door.ForEverybody(page)
		}
		log.Info("serving the page", zap.String("url", d.Page().GetUrl()))
		return errors.Join(d.Beside(ctx, page, server.Run, nil), cl.Close())
	}
}
