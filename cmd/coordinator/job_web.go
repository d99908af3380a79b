package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"net"

	"github.com/spf13/cobra"
	"go.uber.org/zap"
	"golang.org/x/sync/errgroup"

	"convoy/client"
	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/web/door"
	"convoy/coordinator"
)

const defaultPage = "127.0.0.1:7075"

func jobWebCommand(r *remote) *cobra.Command {
	var address string
	c := &cobra.Command{
		Use:   "web",
		Short: "Show a cluster's jobs in a browser",
		Long: `Serves a live page on this machine and prints its link. The page acts with your
key, so keep the link secret. It continues when a coordinator fails.`,
		Example: "  coordinator job web --addr 10.0.0.5:7070 --tls keys/ada",
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			return r.with(func(cl *client.Client) error {
				if _, err := cl.Cluster(c.Context()); err != nil {
					return err
				}
				return withPage(c, address, func(ctx context.Context, cl *client.Client) error {
					cl.KeepUp(ctx)
					<-ctx.Done()
					return nil
				})(c.Context(), cl)
			})
		},
	}
	c.Flags().StringVar(&address, "http", defaultPage, "loopback address of the page")
	return c
}

// listenForPage takes a free port if the default one is taken.
func listenForPage(address string) (net.Listener, error) {
	if !door.Loopback(address) {
		return nil, cli.Usagef("--http %s: want a loopback address such as %s; on other machines, run `coordinator job web`", cli.Quote(address), defaultPage)
	}
	l, err := net.Listen("tcp", address)
	if err != nil && address == defaultPage {
		l, err = net.Listen("tcp", "127.0.0.1:0")
	}
	if err != nil {
		return nil, cli.Usagef("--http: %w: name a free host:port", err)
	}
	return l, nil
}

// withPage adds a page to do. Its random path keeps out the machine's other users. A cookie would
// not, because browsers send it to every port of a host.
func withPage(c *cobra.Command, address string, do func(context.Context, *client.Client) error) func(context.Context, *client.Client) error {
	return func(ctx context.Context, cl *client.Client) error {
		l, err := listenForPage(address)
		if err != nil {
			return err
		}
		root := "/" + rand.Text() + "/"
		note(c, fmt.Sprintf("the page is at http://%s%s", l.Addr(), root))
		return servePage(ctx, l, root, cl, func(ctx context.Context) error { return do(ctx, cl) })
	}
}

// servePage serves the page until run returns.
func servePage(ctx context.Context, l net.Listener, root string, cl *client.Client, run func(context.Context) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return door.Serve(ctx, l, root, cl) })
	group.Go(func() error {
		defer cancel()
		return run(ctx)
	})
	return group.Wait()
}

// withOwnPage returns a function that runs a coordinator and its page. With keys there is no page,
// because visitors would act with the coordinator's key. A page that cannot start stops nothing.
func withOwnPage(server *coordinator.Server, cfg coordinator.Config, address string) func(context.Context) error {
	if cfg.Keys != nil || address == "" {
		return server.Run
	}
	return func(ctx context.Context) error {
		var l net.Listener
		cl, err := client.Dial(server.Addr(), client.Options{})
		if err == nil {
			defer func() { _ = cl.Close() }()
			l, err = listenForPage(address)
		}
		if err != nil {
			cfg.Log.Warn("no page", zap.Error(err))
			return server.Run(ctx)
		}
		cfg.Log.Info("page", zap.String("url", "http://"+l.Addr().String()))
		return servePage(ctx, l, "/", cl, server.Run)
	}
}
