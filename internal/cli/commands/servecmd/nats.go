package servecmd

import (
	"cmp"
	"context"
	"net"
	"strconv"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"go.uber.org/zap"

	"convoy/client"
	"convoy/internal/cli"
	"convoy/internal/cluster/bus/embedded"
	"convoy/internal/system/failure"
	"convoy/keys"
)

type natsFlags struct {
	listen, addr        string
	logFormat, logLevel string
	security            cli.Security
}

func NATSCommand() *cobra.Command {
	var f natsFlags
	c := &cobra.Command{
		Use:   "nats",
		Short: "Run the NATS server of a cluster",
		Long: `Runs a NATS server with the limits that Convoy needs. Give its address to
coordinators and workers with --nats. The server stores nothing and can be
restarted at any time. --tls takes a key with the role coordinator. In a cluster
without keys, any other nats-server works too (see deploy/nats.conf).`,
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
	c.Flags().StringVar(&f.addr, "addr", client.DefaultAddress, "with --tls: addresses of the coordinators, host:port,…, which say what keys are revoked")
	c.Flags().StringVar(&f.listen, "listen", "127.0.0.1:4222", "address to serve on, host:port")
	c.Flags().StringVar(&f.logFormat, "log-format", "auto", "console, json, or auto: console on a terminal")
	c.Flags().StringVar(&f.logLevel, "log-level", "info", "debug, info, warn or error")
	return c
}

func (f natsFlags) run(ctx context.Context) error {
	host, port, err := cli.HostPort("--listen", f.listen)
	if err != nil {
		return err
	}
	log, err := cli.NewLogger(f.logFormat, f.logLevel)
	if err != nil {
		return failure.Usage(err)
	}
	ring, err := f.security.Open(keys.Coordinator, net.JoinHostPort(cmp.Or(host, "127.0.0.1"), strconv.Itoa(port)))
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
	var keeping sync.WaitGroup
	keeping.Go(func() { cl.KeepUp(ctx) })
	keeping.Go(func() { cl.KeepKey(ctx, func(err error) { log.Warn("refresh the key", zap.Error(err)) }) })
	f.warnWhileAlone(ctx, cl, log)
	keeping.Wait()
	return cl.Close()
}

// warnWhileAlone reports a wrong --addr, which nothing else would show, until ctx ends.
func (f natsFlags) warnWhileAlone(ctx context.Context, cl *client.Client, log *zap.Logger) {
	for wait := 10 * time.Second; ; wait = 5 * time.Minute {
		select {
		case <-ctx.Done():
			return
		case <-time.After(wait):
		}
		if _, err := cl.Cluster(ctx); err != nil && ctx.Err() == nil {
			log.Warn("no coordinator says which keys are revoked: start one, or correct --addr", zap.String("address", f.addr), zap.Error(err))
		}
	}
}
