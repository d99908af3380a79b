package servecmd

import (
	"cmp"
	"context"
	"net"
	"strconv"
	"time"

	"github.com/spf13/cobra"
	"go.uber.org/zap"

	"convoy/client"
	"convoy/cmd/internal/cli"
	"convoy/internal/cluster/bus/embedded"
	"convoy/internal/system/sleep"
	"convoy/keys"
)

type natsOptions struct {
	listen, addr string
	logging      cli.Logging
	security     cli.Security
}

// NATSCommand returns `coordinator nats`.
func NATSCommand() *cobra.Command {
	var f natsOptions
	c := &cobra.Command{
		Use:   "nats",
		Short: "Run the NATS server of a cluster",
		Long: `Runs a NATS server with the limits that Convoy needs. Give its address to
coordinators and workers with --nats. The server stores nothing and can be
restarted at any time. On loopback it uses your account's keys. Elsewhere --tls
takes a key with the role coordinator. In a cluster with --insecure, any other
nats-server works too (see deploy/nats.conf).`,
		Example: "  coordinator nats --listen 10.0.0.9:4222 --tls keys/nats --addr 10.0.0.1,10.0.0.2,10.0.0.3",
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if err := cli.FromEnvironment(c.Flags()); err != nil {
				return err
			}
			return f.run(c.Context())
		},
	}
	f.security.Flags(c.Flags())
	c.Flags().StringVar(&f.addr, "addr", client.DefaultAddress, "with --tls, the coordinators to ask for revoked keys, host:port,…")
	c.Flags().StringVar(&f.listen, "listen", "127.0.0.1:4222", "address to serve on, host:port")
	f.logging.Flags(c.Flags())
	return c
}

func (f natsOptions) run(ctx context.Context) error {
	host, port, err := cli.HostPort("--listen", f.listen)
	if err != nil {
		return err
	}
	log, err := f.logging.Open()
	if err != nil {
		return err
	}
	ring, err := f.security.Open(keys.Identity{Role: keys.Coordinator, Name: "nats"}, net.JoinHostPort(cmp.Or(host, "127.0.0.1"), strconv.Itoa(port)))
	if err != nil {
		return err
	}
	server, err := embedded.Start(embedded.Options{Host: host, Port: port, Name: "nats", Keys: ring, Log: log})
	if err != nil {
		return err
	}
	defer server.Shutdown()
	log.Info("serving NATS", zap.String("url", server.ClientURL()))
	if ring == nil {
		<-ctx.Done()
		return nil
	}
	cl, err := client.Dial(f.addr, client.Options{Keys: ring})
	if err != nil {
		return err
	}
	return cli.KeepConnected(ctx, cl, log, func() error {
		if ring.IsLocal() { // the account's folder has the revocations too
			<-ctx.Done()
			return nil
		}
		return f.warnWhileUnreachable(ctx, cl, log)
	})
}

// warnWhileUnreachable reports a wrong --addr, which nothing else would show, until ctx ends.
func (f natsOptions) warnWhileUnreachable(ctx context.Context, cl *client.Client, log *zap.Logger) error {
	for wait := 10 * time.Second; ; wait = 5 * time.Minute {
		if !sleep.For(ctx, wait) {
			return nil
		}
		if _, err := cl.Cluster(ctx); err != nil && ctx.Err() == nil {
			log.Warn("no coordinator says which keys are revoked: start one, or correct --addr", zap.String("address", f.addr), zap.Error(err))
		}
	}
}
