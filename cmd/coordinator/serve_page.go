package main

import (
	"context"
	"errors"
	"net"
	"slices"
	"strings"

	"go.uber.org/zap"

	"convoy/client"
	"convoy/coordinator"
	"convoy/internal/web"
	"convoy/internal/web/door"
)

// hasPage also takes "off", because an empty environment variable counts as not set.
func (f serveFlags) hasPage() bool { return f.page.address != "" && f.page.address != "off" }

// fixedPage returns the address that the page must get, "" if any will do.
func (f serveFlags) fixedPage() string {
	if f.hasPage() && f.page.fixed() {
		return f.page.address
	}
	return ""
}

// openPage listens for the coordinator's page, and writes no file. It returns nil if there is none.
func (f serveFlags) openPage(cfg coordinator.Config) (*door.Door, error) {
	if !f.hasPage() {
		return nil, nil
	}
	page, err := f.page.config(cfg.Keys != nil)
	if err != nil {
		return nil, err
	}
	page.Dir, page.Log = cfg.Dir, cfg.Log.With(zap.String("replica", cfg.ID))
	if page.Host == "" {
		page.Host = advertisedHost(cfg)
	}
	hasPagePort := func(address string) bool { return strings.HasSuffix(address, ":"+pagePort) }
	if !f.page.fixed() && slices.ContainsFunc(append(f.addresses(cfg), f.natsClusterListen, f.probes.Pprof), hasPagePort) {
		f.page.address = anyPage
	}
	d, err := f.page.listen(page)
	if err != nil && !f.page.fixed() { // a page that nobody asked for stops nothing
		page.Log.Warn("no page", zap.Error(err))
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

// withOwnPage returns a function that runs a coordinator and its page, if d is not nil.
func withOwnPage(server *coordinator.Server, cfg coordinator.Config, d *door.Door) func(context.Context) error {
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
