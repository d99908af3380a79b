// Package servecmd has the commands that run a server or probe one: `serve`, `nats` and `healthcheck`.
package servecmd

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"go.uber.org/zap"

	"convoy/client"
	"convoy/coordinator"
	"convoy/internal/cli"
	"convoy/internal/cli/follow"
	"convoy/internal/cli/page"
	"convoy/internal/cluster/bus/embedded"
	"convoy/internal/cluster/failpoint"
	"convoy/internal/cluster/metrics"
	"convoy/internal/system/failure"
	"convoy/internal/system/host"
	"convoy/keys"
	"convoy/ps"
	"convoy/ps/raftnode"
)

// embeddedNATS as the value of --nats runs a NATS server in this process.
const embeddedNATS = "embedded"

// Flags are the flags of `serve`, as the user typed them.
type Flags struct {
	ID, Data, cluster             string
	listen, advertise             string
	raftListen, raftAdvertise     string
	raftGiven                     bool // whether --raft-listen was given
	peers, join                   []string
	nats                          []string
	NatsListen, NatsClusterListen string
	natsRoutes                    []string
	MinFree                       int64 // bytes
	Page                          page.Flags
	Probes                        cli.Probes
	webhook                       follow.WebhookFlags
	security                      cli.Security
	logFormat, logLevel           string
}

func Command() *cobra.Command { return CommandOf(new(Flags)) }

// CommandOf stores the flags in f.
func CommandOf(f *Flags) *cobra.Command {
	c := &cobra.Command{
		Use:   "serve",
		Short: "Run a coordinator of a cluster",
		Long: `Runs a coordinator of a cluster. It votes in Raft, holds the parameters, stores
the data sets and answers clients and workers. A cluster can have a single
coordinator; its work is then as durable as that disk. Three coordinators
survive the loss of any one. Environment variables can set all flags:
CONVOY_RAFT_LISTEN sets --raft-listen.`,
		Example: `  coordinator serve --data /var/lib/convoy

  coordinator serve --id a --tls keys/a --peers a=10.0.0.1,b=10.0.0.2,c=10.0.0.3

  coordinator serve --id a --data a --listen 10.0.0.1:7070 --raft-listen 10.0.0.1:7071 \
      --tls keys/a --nats nats://10.0.0.9:4222 \
      --peers a=10.0.0.1:7070/10.0.0.1:7071,b=10.0.0.2:7070/10.0.0.2:7071 \
      --peers c=10.0.0.3:7070/10.0.0.3:7071`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if err := failure.Usage(failpoint.Arm(os.Getenv(failpoint.Variable))); err != nil {
				return err
			}
			cfg, err := f.Read(c.Flags())
			if err != nil {
				return err
			}
			if cfg.Keys, err = f.security.Open(keys.Coordinator, f.Addresses(cfg)...); err != nil {
				return err
			}
			cfg.Metrics.Release(cfg.Release)
			page, err := f.OpenPage(cfg)
			if err != nil {
				return err
			}
			defer page.Close()
			cfg.Page = page.Page()
			stopProbes, err := f.Probes.Serve(cfg.Metrics.Page(), cli.LogURL(cfg.Log.With(zap.String("replica", f.ID))))
			if err != nil {
				return err
			}
			defer stopProbes()
			host.PrivateFiles()
			server, err := coordinator.Open(cfg)
			if err != nil {
				return err
			}
			err = WithOwnPage(server, cfg, page)(c.Context())
			if errors.Is(err, ps.ErrRemoved) { // `cluster remove` stopped it
				_, err = fmt.Fprintln(c.ErrOrStderr(), err)
			}
			return err
		},
	}
	flags := c.Flags()
	f.security.Flags(flags)
	flags.StringVar(&f.ID, "id", "r1", "this coordinator's name, unique in the cluster")
	flags.StringVar(&f.Data, "data", "convoy-data", "folder for this coordinator's log, ledgers, checkpoints and data sets; share it with no other")
	flags.Var(cli.SizeFlag(&f.MinFree), "min-free", "refuse new jobs and data that leave less free disk space, such as 20GB (default: a twentieth of the disk, at most 1GiB)")
	flags.StringVar(&f.cluster, "cluster", "convoy", "name of the cluster, the same for all processes")
	f.Page.Flags(flags)
	f.Page.TlsFlags(flags)
	flags.Lookup("http").Usage += "; off for no page"
	flags.StringVar(&f.listen, "listen", client.DefaultAddress, "address to serve gRPC on")
	flags.StringVar(&f.advertise, "advertise", "", "host:port at which others reach gRPC (default: from --peers, else from --listen)")
	flags.StringVar(&f.raftListen, "raft-listen", "127.0.0.1:7071", "address to serve Raft on; without --peers and --join it is only used if given, and lets you add coordinators later")
	flags.StringVar(&f.raftAdvertise, "raft-advertise", "", "host:port at which others reach Raft (default: from --peers)")
	flags.StringSliceVar(&f.peers, "peers", nil, "all coordinators including this one: id=host,… with the default ports, or id=grpc-host:port/raft-host:port,… (default: only this one)")
	flags.StringSliceVar(&f.join, "join", nil, "instead of --peers: host:port of coordinators of the cluster to join; see coordinator cluster add")
	flags.StringSliceVar(&f.nats, "nats", []string{embeddedNATS}, "URLs of NATS servers, or embedded to run one in this process")
	flags.StringVar(&f.NatsListen, "nats-listen", "127.0.0.1:4222", "address of the embedded NATS server for workers")
	flags.StringVar(&f.NatsClusterListen, "nats-cluster-listen", "", "address of the embedded NATS server for other NATS servers; use it with --nats-routes")
	flags.StringSliceVar(&f.natsRoutes, "nats-routes", nil, "cluster addresses of the embedded NATS servers, nats://host:port")
	f.Probes.Flags(flags)
	f.webhook.Add(flags)
	flags.StringVar(&f.logFormat, "log-format", "auto", "console, json, or auto: console on a terminal")
	flags.StringVar(&f.logLevel, "log-level", "info", "debug, info, warn or error")
	return c
}

// Read completes the flags from the environment and from --peers, and returns their config.
func (f *Flags) Read(flags *pflag.FlagSet) (coordinator.Config, error) {
	if err := cli.FromEnvironment(flags); err != nil {
		return coordinator.Config{}, err
	}
	f.raftGiven = flags.Changed("raft-listen")
	if err := f.atOwnHost(flags); err != nil {
		return coordinator.Config{}, err
	}
	return f.config()
}

// config checks the flags and translates them.
func (f Flags) config() (coordinator.Config, error) {
	cfg := coordinator.Config{ID: f.ID, Cluster: f.cluster, Release: cli.Release(), Dir: f.Data, Advertise: f.advertise, Metrics: metrics.NewReplica()}
	for flag, address := range map[string]string{
		"--listen": f.listen, "--advertise": f.advertise, "--raft-listen": f.raftListen, "--raft-advertise": f.raftAdvertise,
		"--http": f.FixedPage(),
	} {
		if err := cli.CheckAddress(flag, address); err != nil {
			return cfg, err
		}
	}
	cfg.Listen, cfg.MinFree, cfg.Reserve = f.listen, f.MinFree, true
	var err error
	if cfg.Members, err = f.peerList(); err != nil {
		return cfg, err
	}
	if cfg.Join, err = f.joinList(); err != nil {
		return cfg, err
	}
	if len(cfg.Members) > 0 || len(cfg.Join) > 0 || f.raftGiven {
		cfg.RaftListen = f.raftListen
	}
	if len(cfg.Members) == 0 && f.raftAdvertise != "" {
		cfg.Members = []raftnode.Member{{ID: f.ID, RaftAddress: f.raftAdvertise}}
	}
	if len(f.nats) == 1 && f.nats[0] == embeddedNATS {
		cfg.Embedded, err = f.embedded()
	} else {
		cfg.NATS, err = natsURLs(f.nats)
	}
	if err != nil {
		return cfg, err
	}
	if cfg.Log, err = cli.NewLogger(f.logFormat, f.logLevel); err != nil {
		return cfg, failure.Usage(err)
	}
	cfg.Webhook, err = f.webhook.ForCluster(cfg.Log.With(zap.String("replica", f.ID)))
	return cfg, cmp.Or(err, f.Probes.Check(f.security))
}

// Addresses returns all that the coordinator listens on or dials.
func (f Flags) Addresses(cfg coordinator.Config) []string {
	all := slices.Concat([]string{cfg.Listen, cfg.RaftListen, f.Probes.Metrics, f.FixedPage(), f.Page.URL}, cfg.NATS, cfg.Join)
	if cfg.Embedded != nil {
		all = append(append(all, f.NatsListen), f.natsRoutes...)
	}
	for _, m := range cfg.Members {
		all = append(all, m.Address, m.RaftAddress)
	}
	return all
}

func (f Flags) embedded() (*embedded.Options, error) {
	host, port, err := cli.HostPort("--nats-listen", f.NatsListen)
	if err != nil {
		return nil, err
	}
	o := &embedded.Options{Host: host, Port: port, Name: f.ID}
	if f.NatsClusterListen == "" {
		if len(f.natsRoutes) > 0 {
			return nil, failure.Usagef("--nats-routes without --nats-cluster-listen: give the address at which the other servers reach this one")
		}
		if len(f.peers) > 1 || len(f.join) > 0 {
			return nil, failure.Usagef("--nats embedded with several coordinators: give each --nats-cluster-listen and --nats-routes, or run a separate server and name it with --nats URL")
		}
		return o, nil
	}
	clusterHost, clusterPort, err := cli.HostPort("--nats-cluster-listen", f.NatsClusterListen)
	if err != nil {
		return nil, err
	}
	if clusterHost != host {
		return nil, failure.Usagef("--nats-cluster-listen %s and --nats-listen %s: want the same host with different ports", f.NatsClusterListen, f.NatsListen)
	}
	o.ClusterName, o.ClusterPort, o.Routes = f.cluster, clusterPort, f.natsRoutes
	return o, nil
}

// natsURLs checks the URLs of NATS servers.
func natsURLs(list []string) ([]string, error) {
	var urls []string
	for _, u := range list {
		if u == "" {
			continue
		}
		if u == embeddedNATS {
			return nil, failure.Usagef("--nats %s: want either embedded or URLs", strings.Join(list, ","))
		}
		if !strings.Contains(u, "://") {
			u = "nats://" + u
		}
		urls = append(urls, u)
	}
	if len(urls) == 0 {
		return nil, failure.Usagef("--nats names no server: want a URL such as nats://127.0.0.1:4222, or embedded")
	}
	return urls, nil
}
