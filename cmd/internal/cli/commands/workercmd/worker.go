// Package workercmd is the command line of the worker program.
package workercmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"
	"strings"
	"sync"

	"github.com/spf13/cobra"
	"go.uber.org/zap"

	"convoy/client"
	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/device"
	"convoy/cmd/internal/cli/help"
	"convoy/cmd/internal/cli/joining"
	"convoy/internal/cluster/bus"
	"convoy/internal/cluster/compute"
	"convoy/internal/cluster/metrics"
	"convoy/internal/data/core"
	"convoy/internal/system/failpoint"
	"convoy/internal/system/failure"
	"convoy/internal/system/host"
	"convoy/internal/system/platform"
	"convoy/keys"
	"convoy/nn"
	"convoy/worker"
)

// Main runs the command that the process was started with, and returns its exit code.
func Main() int {
	return cli.Main("worker", func(ctx context.Context, args []string, stdout, stderr io.Writer) error {
		return cli.Execute(ctx, Command(), args, stdout, stderr)
	})
}

// options are the program's flags.
type options struct {
	addr, join                string
	token                     joining.TokenFlags
	nats                      cli.URLs
	cluster, id               string
	machine                   string // no flag: the stable part of a generated id
	formerMachine             string // see worker.Config
	threads, perMachine       int
	device                    device.Flag
	background                bool
	cache                     string
	cacheSize, memory         int64 // bytes
	features                  int64
	places                    cli.Places
	logging                   cli.Logging
	probes                    cli.Probes
	peerListen, peerAdvertise string
	security                  cli.Security
}

// Command returns the program's command.
func Command() *cobra.Command {
	f := options{nats: cli.URLs{List: []string{"nats://127.0.0.1:4222"}}, cacheSize: cli.DefaultCacheBytes, memory: core.MaxResidentBytes}
	c := &cobra.Command{
		Use:   "worker",
		Short: "Compute gradients for a cluster",
		Long: `Joins a cluster and computes the gradients for its share of each batch. Start
one on each machine, at any time: it waits for its cluster. If a worker is
interrupted, the others take over its share.

Without flags it joins the cluster that your account runs on this machine.

With --join it needs only outgoing connections to one port of the coordinators.
It exchanges the token for a key, and keeps that in your configuration folder or
in CONVOY_CONFIG, so a restart needs no token.

Every flag can be set by an environment variable: CONVOY_NATS sets --nats.`,
		Example: "  worker --join 10.0.0.1:7070 --token cv1-…\n  worker --tls keys/lab --addr 10.0.0.1:7070,10.0.0.2:7070,10.0.0.3:7070 --nats nats://10.0.0.9:4222",
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if err := f.read(c.Flags()); err != nil {
				return err
			}
			return f.run(c.Context())
		},
	}
	help.AddCommands(c, "", cli.Version("worker"))
	flags := c.Flags()
	flags.StringVar(&f.join, "join", "", "address of a coordinator, host:port,…; replaces --addr and --nats, and with --token also --tls")
	f.token.Flags(flags)
	f.security.Flags(flags)
	flags.StringVar(&f.addr, "addr", client.DefaultAddress, "addresses of all coordinators, host:port,…")
	flags.Var(&f.nats, "nats", "URLs of the NATS servers that the coordinators use")
	cli.ClusterFlag(flags, &f.cluster)
	flags.StringVar(&f.id, "id", "", "this worker's name, unique in the cluster; if its key came from a token, the key's name goes before it (default: the machine's name, the process id and four random letters)")
	flags.IntVar(&f.threads, "threads", 0, "number of compute threads (default: one for each core)")
	f.device.Add(flags)
	flags.IntVar(&f.perMachine, "workers-per-machine", 1, "without --threads, use only this worker's share of the cores, among this many workers")
	flags.BoolVar(&f.background, "background", false, "compute at the lowest CPU priority, so that other programs keep their speed")
	flags.StringVar(&f.cache, "cache", cli.DefaultCache(), "folder in which to cache data sets; several workers can share it")
	flags.Var(cli.MebibytesFlag(&f.cacheSize), "cache-size", "maximum disk space for cached data sets, 0 for no limit")
	flags.Var(cli.MebibytesFlag(&f.memory), "data-memory", "maximum memory for a data set, reduced if training needs the memory; the rest of the set is read from --cache or the coordinators")
	f.places.Flags(flags)
	cli.FeatureMemoryFlag(flags, &f.features)
	flags.StringVar(&f.peerListen, "peer-listen", "", "address to listen on for gradients, states and features from other workers: host:port, :port or off (default: a free port on the address that reaches NATS)")
	flags.StringVar(&f.peerAdvertise, "peer-advertise", "", "host:port at which other workers reach this one, if it differs from --peer-listen")
	f.probes.Flags(flags)
	f.logging.Flags(flags)
	help.Membership.Add(flags, "id")
	help.Addresses.Add(flags, "addr", "nats", "peer-listen", "peer-advertise")
	help.Storage.Add(flags, "cache", "cache-size")
	help.Performance.Add(flags, "workers-per-machine", "data-memory")
	help.Common(c, "join", "token", "threads", "device", "background", "cache")
	return c
}

// threadsOn returns the number of compute threads on a machine with that many cores.
func (f options) threadsOn(cores int) int { return cmp.Or(f.threads, cores/f.perMachine, 1) }

func (f options) run(ctx context.Context) error {
	if f.threads < 0 {
		return failure.Usagef("--threads %d: want 1 or more, or 0 for all cores", f.threads)
	}
	if f.perMachine < 1 {
		return failure.Usagef("--workers-per-machine %d: want 1 or more", f.perMachine)
	}
	if f.memory < 1<<20 || f.memory > core.MaxResidentBytes {
		return failure.Usagef("--data-memory %s: want 1 MiB to %s", host.Bytes(f.memory), host.Bytes(core.MaxResidentBytes))
	}
	if err := cmp.Or(f.probes.Check(f.security), f.checkPeer(), f.places.Check()); err != nil {
		return err
	}
	if err := failure.Usage(failpoint.Arm(os.Getenv(failpoint.Variable))); err != nil {
		return err
	}
	if f.background {
		if err := platform.LowerPriority(); err != nil {
			return fmt.Errorf("--background: lower the priority: %w", err)
		}
	}
	log, err := f.logging.Open()
	if err != nil {
		return err
	}
	gpu := f.device.OpenForWorker(log)
	var member *joining.Membership
	if f.join != "" {
		if member, err = f.joinCluster(ctx, log); errors.Is(err, context.Canceled) {
			return nil
		} else if err != nil {
			return err
		}
	}
	if member != nil {
		f.addr, f.cluster, f.security.Dir = strings.Join(member.Addresses(), ","), member.Cluster, member.Dir
	}
	err = f.connectAndWork(ctx, member, gpu, log)
	if errors.Is(err, keys.ErrPlain) && f.security.Dir == "" && isOwnInsecureCluster(ctx, f.addr) {
		log.Warn("this account runs the cluster without keys, so the worker uses none")
		f.security = cli.WithoutKeys()
		return f.connectAndWork(ctx, member, gpu, log)
	}
	return err
}

// isOwnInsecureCluster reports whether the coordinators at some loopback addresses have no keys, and
// were started by this account or by root. The client reaches no other coordinator without keys there.
func isOwnInsecureCluster(ctx context.Context, addresses string) bool {
	cl, err := client.Target{Addresses: addresses}.Dial(client.Options{})
	if err != nil {
		return false
	}
	defer func() { _ = cl.Close() }() // it has changed nothing
	_, err = cl.Cluster(ctx)
	return err == nil && cl.Key() == nil
}

// connectAndWork runs the worker with its key and its probes, until ctx ends. member and gpu may be nil.
func (f options) connectAndWork(ctx context.Context, member *joining.Membership, gpu nn.Device, log *zap.Logger) error {
	hostName, _ := os.Hostname() // "" if it fails
	origin := namedKey
	if member != nil {
		var release func()
		origin, release = claimKey(member.Dir, hostName)
		defer release()
	}
	ring, err := f.openKey(origin, hostName)
	if err != nil {
		return err
	}
	log = log.With(zap.String("worker", f.id))
	count := metrics.NewWorker()
	count.RegisterBuildInfo(cli.Release())
	stopProbes, err := f.probes.Serve(f.security, count.HTTPHandler(), cli.LogURL(log))
	if err != nil {
		return err
	}
	defer stopProbes()
	dialling := client.Options{Keys: ring, Insecure: ring == nil}
	if member != nil {
		dialling = member.Pin(dialling)
	}
	cl, err := client.Dial(f.addr, dialling)
	if err != nil {
		return err
	}
	if member != nil {
		keeping, stop := context.WithCancel(ctx)
		var kept sync.WaitGroup
		kept.Go(func() { member.Keep(keeping, cl, log) })
		defer func() { stop(); kept.Wait() }()
	}
	return cli.KeepConnected(ctx, cl, log, func() error {
		return f.work(ctx, cl, worker.Config{
			ID: f.id, Machine: f.machine, FormerMachine: f.formerMachine, HostIDs: host.Identifiers(), ClusterName: f.cluster, Threads: f.threadsOn(runtime.GOMAXPROCS(0)), Device: gpu, CacheDir: f.cache, MaxCacheBytes: f.cacheSize, MaxDatasetMemoryBytes: f.memory,
			FeatureCache: compute.NewFeatureCache(f.features), AllowedDatasetLocations: f.places, AdvertiseAddress: f.peerAdvertise, TLSKeys: ring, CoordinatorConns: cl.Connections, Metrics: count, Log: log,
		})
	})
}

// work waits for NATS, and then runs a worker until ctx ends.
func (f options) work(ctx context.Context, cl *client.Client, cfg worker.Config) error {
	if err := cfg.Validate(); err != nil {
		return err
	}
	nats := bus.Options{URLs: f.nats.List, ClientName: f.cluster + " worker " + f.id, TLSKeys: cfg.TLSKeys, WorkerID: f.id, Log: cfg.Log}
	if f.join != "" {
		nats.RelayAddresses = cl.Known
	}
	transport, err := bus.DialWithRetry(ctx, nats)
	if errors.Is(err, context.Canceled) {
		return nil
	} else if err != nil {
		return err
	}
	cfg.Transport, cfg.ListenAddress = transport, f.peerAddress(transport.LocalIP())
	w, err := worker.New(cfg)
	if err == nil {
		err = w.Run(ctx)
	}
	return errors.Join(err, transport.Close())
}

// addresses returns all that the worker listens on or dials.
func (f options) addresses() []string {
	return append([]string{f.addr, f.probes.Metrics, f.peerAddress("")}, f.nats.List...)
}
