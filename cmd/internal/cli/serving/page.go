package serving

import (
	"context"
	"errors"
	"net"
	"slices"
	"strings"

	"go.uber.org/zap"

	"convoy/client"
	"convoy/cmd/internal/cli/page"
	"convoy/internal/coordinator"
	"convoy/internal/web"
	"convoy/internal/web/auth"
)

// hasPage also takes "off", because an empty environment variable counts as not set.
func (f Flags) hasPage() bool { return f.page.Address != "" && f.page.Address != "off" }

// fixedPage returns the address that the web UI must get, "" if any will do.
func (f Flags) fixedPage() string {
	if f.hasPage() && f.page.Fixed() {
		return f.page.Address
	}
	return ""
}

// CheckPage returns an error if the flags of the web UI contradict each other.
func (f Flags) CheckPage(withKeys bool) (err error) {
	if f.hasPage() {
		_, err = f.page.Config(withKeys)
	}
	return err
}

// OpenPage listens for the coordinator's page, and writes no file. It returns nil if there is none.
func (f Flags) OpenPage(cfg coordinator.Config) (*auth.Listener, error) {
	if !f.hasPage() {
		return nil, nil
	}
	listener, err := f.page.Config(cfg.Keys != nil)
	if err != nil {
		return nil, err
	}
	listener.Dir, listener.Log = cfg.Dir, cfg.Log.With(zap.String("replica", cfg.ID))
	if listener.Host == "" {
		listener.Host = advertisedHost(cfg)
	}
	hasPagePort := func(address string) bool { return strings.HasSuffix(address, ":"+page.Port) }
	if !f.page.Fixed() && slices.ContainsFunc(append(f.Addresses(cfg), f.natsClusterListen, f.probes.Pprof), hasPagePort) {
		f.page.Address = page.AnyPage
	}
	d, err := f.page.Listen(listener)
	if err != nil && !f.page.Fixed() { // the default page must not stop the coordinator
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
		if host, _, _ := net.SplitHostPort(address); host != "" && !auth.Loopback(host) && !net.ParseIP(host).IsUnspecified() {
			return host
		}
	}
	return ""
}

// RunWithPage runs a coordinator and its page, if d is not nil.
func RunWithPage(ctx context.Context, server *coordinator.Server, cfg coordinator.Config, d *auth.Listener) error {
	if d == nil {
		return server.Run(ctx)
	}
	log := cfg.Log.With(zap.String("replica", cfg.ID))
	if err := d.Site.Save(cfg.Dir); err != nil { // a coordinator must start on a full disk
		log.Warn("the page's certificate is not saved", zap.Error(err))
	}
	options := client.Options{Keys: cfg.Keys, Insecure: cfg.Keys == nil, Timeout: client.DefaultTimeout, OneCluster: true}
	if cfg.Keys != nil {
		options.OnBehalf = auth.Person
	}
	cl, err := client.Dial(server.Addr(), options)
	if err != nil {
		return err
	}
	page := auth.WithFailover(cfg.ID, cl.Cluster, web.New(cl))
	if cfg.Keys != nil {
		page = auth.ForPasses(cfg.Keys, page)
	}
	log.Info("serving the page", zap.String("url", d.Page().GetUrl()))
	return errors.Join(d.Beside(ctx, page, server.Run, nil), cl.Close())
}
