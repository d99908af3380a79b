// Package serving has the flags that describe a coordinator. `serve` runs one from them, and
// `doctor` checks them.
//
// A founder that has lost its data folder waits for the other members, which the authority's folder
// names (founded.go).
package serving

import (
	"cmp"
	"context"
	"errors"
	"io"
	"slices"
	"strings"

	"github.com/spf13/pflag"
	"go.uber.org/zap"

	"convoy/client"
	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/follow"
	"convoy/cmd/internal/cli/help"
	"convoy/cmd/internal/cli/joining"
	"convoy/cmd/internal/cli/page"
	"convoy/cmd/internal/doctor"
	"convoy/internal/cluster/bus/embedded"
	"convoy/internal/cluster/metrics"
	"convoy/internal/coordinator"
	"convoy/internal/system/failure"
	"convoy/internal/system/host"
	"convoy/keys"
	"convoy/ps/raftnode"
)

// embeddedNATS as the value of --nats runs a NATS server in this process.
const embeddedNATS = "embedded"

// DefaultStore is the data folder without --store.
const DefaultStore = "convoy-data"

// Flags describe a coordinator, as the user typed them.
type Flags struct {
	ID, Store, cluster            string
	listen, advertise             string
	raftListen, raftAdvertise     string
	raftGiven                     bool // whether --raft-listen was given
	peers, join                   []string
	nats                          []string
	natsListen, natsClusterListen string
	natsRoutes                    []string
	MinFree                       int64 // bytes
	places                        cli.Places
	page                          page.Flags
	probes                        cli.Probes
	webhook                       follow.WebhookFlags
	security                      cli.Security
	logging                       cli.Logging
	one                           onePort
	worker                        ownWorker
}

// Flags adds the flags.
func (f *Flags) Flags(flags *pflag.FlagSet) {
	f.one.flags(flags)
	f.worker.flags(flags)
	f.security.Flags(flags)
	flags.StringVar(&f.ID, "id", "r1", "this coordinator's name, unique in the cluster; with --init or a token the default is the machine's name")
	flags.StringVar(&f.Store, "store", DefaultStore, "this coordinator's data folder, for its log, ledgers, checkpoints and data sets; each coordinator needs its own")
	flags.Var(cli.SizeFlag(&f.MinFree), "min-free", "refuse new jobs and data that would leave less than this much free disk space, such as 20GB (default: a twentieth of the disk, at most 1GiB)")
	f.places.Flags(flags)
	cli.ClusterFlag(flags, &f.cluster)
	f.page.Flags(flags)
	f.page.TlsFlags(flags)
	flags.Lookup("http").Usage += "; off disables the web UI"
	flags.StringVar(&f.listen, "listen", client.DefaultAddress, "address to serve gRPC on; with --init or a token it serves everything, by default on all interfaces")
	flags.StringVar(&f.advertise, "advertise", "", "host:port at which others reach gRPC (default: from --peers, else from --listen)")
	flags.StringVar(&f.raftListen, "raft-listen", "127.0.0.1:7071", "address to serve Raft on; without --peers and --join it is only used if given, and lets you add coordinators later")
	flags.StringVar(&f.raftAdvertise, "raft-advertise", "", "host:port at which others reach Raft (default: from --peers)")
	flags.StringSliceVar(&f.peers, "peers", nil, "all coordinators including this one: id=host,… with the default ports, or id=grpc-host:port/raft-host:port,… (default: only this one)")
	flags.StringSliceVar(&f.join, "join", nil, "instead of --peers: host:port of coordinators of the cluster to join, with --token or after coordinator cluster add; with a key in --store, their new addresses")
	flags.StringSliceVar(&f.nats, "nats", []string{embeddedNATS}, "URLs of NATS servers, or embedded to run one in this process")
	flags.StringVar(&f.natsListen, "nats-listen", "127.0.0.1:4222", "address of the embedded NATS server for workers")
	flags.StringVar(&f.natsClusterListen, "nats-cluster-listen", "", "address on which the embedded NATS server accepts routes from other NATS servers; use it with --nats-routes")
	flags.StringSliceVar(&f.natsRoutes, "nats-routes", nil, "cluster addresses of the embedded NATS servers, nats://host:port")
	help.Membership.Add(flags, "id", "peers", "join")
	help.Storage.Add(flags, "store", "min-free")
	help.Addresses.Add(flags, "listen", "advertise", "raft-listen", "raft-advertise", "nats", "nats-listen", "nats-cluster-listen", "nats-routes")
	f.probes.Flags(flags)
	f.webhook.Add(flags)
	f.logging.Flags(flags)
}

// Read completes the flags from the environment and from --peers, and returns their config.
func (f *Flags) Read(flags *pflag.FlagSet) (coordinator.Config, error) {
	tokenTyped := f.one.token.Given()
	if err := cli.FromEnvironment(flags); err != nil {
		return coordinator.Config{}, err
	}
	if !tokenTyped && (len(f.join) == 0 || slices.ContainsFunc(separatePorts, flags.Changed)) {
		f.one.token.Drop()
	}
	f.raftGiven = flags.Changed("raft-listen")
	if f.worker.on && (f.worker.threads < 0 || f.worker.threads > 1024) {
		return coordinator.Config{}, failure.Usagef("--threads %d: want 1 to 1024, or 0 for all cores", f.worker.threads)
	}
	if err := cmp.Or(f.places.Check(), f.readOnePort(flags), f.atOwnHost(flags)); err != nil {
		return coordinator.Config{}, err
	}
	return f.config()
}

// config checks the flags and translates them.
func (f Flags) config() (coordinator.Config, error) {
	cfg := coordinator.Config{ID: f.ID, Cluster: f.cluster, Release: cli.Release(), Dir: f.Store, Advertise: f.advertise, Metrics: metrics.NewReplica()}
	for flag, address := range map[string]string{
		"--listen": f.listen, "--advertise": f.advertise, "--raft-listen": f.raftListen, "--raft-advertise": f.raftAdvertise,
		"--http": f.fixedPage(),
	} {
		if err := cli.CheckAddress(flag, address); err != nil {
			return cfg, err
		}
	}
	cfg.Listen, cfg.MinFree, cfg.Reserve, cfg.Places = f.listen, f.MinFree, true, f.places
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
	if f.one.on {
		cfg.OnePort, cfg.RaftListen = true, ""
	}
	switch {
	case !f.embedsNATS():
		cfg.NATS, err = natsURLs(f.nats)
	case f.one.on: // only the coordinator's own port reaches its NATS server
		cfg.Embedded = &embedded.Options{}
	default:
		cfg.Embedded, err = f.embedded()
	}
	if err != nil {
		return cfg, err
	}
	if cfg.Log, err = f.logging.Open(); err != nil {
		return cfg, err
	}
	cfg.Webhook, err = f.webhook.ForCluster(cfg.Log.With(zap.String("replica", f.ID)))
	return cfg, cmp.Or(err, f.probes.Check(f.security))
}

// Addresses returns all that the coordinator listens on or dials.
func (f Flags) Addresses(cfg coordinator.Config) []string {
	all := slices.Concat([]string{cfg.Listen, cfg.RaftListen, f.probes.Metrics, f.fixedPage(), f.page.URL}, cfg.NATS, cfg.Join)
	if cfg.Embedded != nil && !cfg.OnePort {
		all = append(append(all, f.natsListen), f.natsRoutes...)
	}
	for _, m := range cfg.Members {
		all = append(all, m.Address, m.RaftAddress)
	}
	return all
}

// Ports returns the addresses that the coordinator must be able to listen on.
func (f Flags) Ports(cfg coordinator.Config) []doctor.Port {
	ports := []doctor.Port{
		{Flag: "--listen", Address: cfg.Listen},
		{Flag: "--raft-listen", Address: cfg.RaftListen},
		{Flag: "--metrics-listen", Address: f.probes.Metrics},
		{Flag: "--pprof-listen", Address: f.probes.Pprof},
		{Flag: "--http", Address: f.fixedPage()},
	}
	if cfg.Embedded != nil && !cfg.OnePort {
		ports = append(ports, doctor.Port{Flag: "--nats-listen", Address: f.natsListen}, doctor.Port{Flag: "--nats-cluster-listen", Address: f.natsClusterListen})
	}
	return ports
}

// Run runs the coordinator with its page and its probes, until ctx ends. A founder prints its tokens
// to out.
func (f Flags) Run(ctx context.Context, cfg coordinator.Config, out io.Writer) (err error) {
	var member *joining.Membership
	if f.one.on {
		member, err = f.enrol(ctx, &cfg)
	} else {
		cfg.Keys, err = f.security.Open(keys.Identity{Role: keys.Coordinator, Name: cfg.ID}, f.Addresses(cfg)...)
	}
	if errors.Is(err, context.Canceled) {
		return nil
	} else if err != nil {
		return err
	}
	cfg.Metrics.RegisterBuildInfo(cfg.Release)
	page, err := f.OpenPage(cfg)
	if err != nil {
		return err
	}
	defer page.Close()
	if cfg.Page = page.Page(); cfg.Page != nil {
		cfg.Page.NeedsToken = cfg.Keys != nil
	}
	stopProbes, err := f.probes.Serve(f.security, cfg.Metrics.HTTPHandler(), cli.LogURL(cfg.Log.With(zap.String("replica", cfg.ID))))
	if err != nil {
		return err
	}
	defer stopProbes()
	host.PrivateFiles()
	server, err := coordinator.Open(cfg)
	if err != nil {
		return err
	}
	return f.withTasks(ctx, server, cfg, member, out, func(ctx context.Context) error { return RunWithPage(ctx, server, cfg, page) })
}

func (f Flags) embedsNATS() bool { return len(f.nats) == 1 && f.nats[0] == embeddedNATS }

func (f Flags) embedded() (*embedded.Options, error) {
	host, port, err := cli.HostPort("--nats-listen", f.natsListen)
	if err != nil {
		return nil, err
	}
	o := &embedded.Options{Host: host, Port: port, Name: f.ID}
	if f.natsClusterListen == "" {
		if len(f.natsRoutes) > 0 {
			return nil, failure.Usagef("--nats-routes without --nats-cluster-listen: give the address at which the other servers reach this one")
		}
		if len(f.peers) > 1 || len(f.join) > 0 {
			return nil, failure.Usagef("--nats embedded with several coordinators: give each --nats-cluster-listen and --nats-routes, or run a separate server and name it with --nats URL")
		}
		return o, nil
	}
	clusterHost, clusterPort, err := cli.HostPort("--nats-cluster-listen", f.natsClusterListen)
	if err != nil {
		return nil, err
	}
	if clusterHost != host {
		return nil, failure.Usagef("--nats-cluster-listen %s and --nats-listen %s: want the same host with different ports", f.natsClusterListen, f.natsListen)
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
