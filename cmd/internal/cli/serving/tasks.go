package serving

import (
	"cmp"
	"context"
	"errors"
	"io"
	"runtime"
	"sync"

	"github.com/spf13/pflag"
	"go.uber.org/zap"

	"convoy/client"
	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/device"
	"convoy/cmd/internal/cli/help"
	"convoy/cmd/internal/cli/joining"
	"convoy/internal/cluster/compute"
	"convoy/internal/coordinator"
	"convoy/internal/system/host"
	"convoy/train"
	"convoy/worker"
)

// ownWorker has the flags of a worker in a coordinator's process.
type ownWorker struct {
	on       bool
	threads  int
	device   device.Flag
	features int64 // bytes
}

// Device returns the flag --device.
func (f *Flags) Device() *device.Flag { return &f.worker.device }

func (w *ownWorker) flags(flags *pflag.FlagSet) {
	flags.BoolVar(&w.on, "worker", false, "also compute: run a worker in this process")
	flags.IntVar(&w.threads, "threads", 0, "with --worker, the number of compute threads (default: one for each core)")
	help.Membership.Add(flags, "worker")
	help.Performance.Add(flags, "threads")
	w.device.Add(flags)
	flags.Lookup(device.FlagName).Usage = "with --worker, the " + flags.Lookup(device.FlagName).Usage
	cli.FeatureMemoryFlag(flags, &w.features)
}

// withTasks calls run, and meanwhile does what needs a client of the coordinator: it prints a founder's
// tokens, saves the members' addresses if m is not nil, and runs the worker.
func (f Flags) withTasks(ctx context.Context, server *coordinator.Server, cfg coordinator.Config, m *joining.Membership, out io.Writer, run func(context.Context) error) error {
	if m == nil && !f.worker.on {
		return run(ctx)
	}
	cl, err := client.Dial(server.Addr(), client.Options{Keys: cfg.Keys, Insecure: cfg.Keys == nil, OneCluster: true})
	serving, stop := context.WithCancel(ctx)
	defer stop()
	if err != nil {
		stop()
		return errors.Join(err, run(serving)) // that releases what Open has acquired
	}
	var tasks sync.WaitGroup
	var failed error
	tasks.Go(func() { cl.KeepUp(serving) })
	if m != nil {
		tasks.Go(func() { f.keepMembers(serving, server, cfg, m) })
	}
	if f.one.init {
		tasks.Go(func() { f.inviteOnceReady(serving, cl, server.AdvertisedAddress(), out, cfg.Log) })
	}
	if f.worker.on {
		tasks.Go(func() {
			if err := f.worker.run(serving, server, cfg, cl); serving.Err() == nil {
				failed = err
				stop()
			}
		})
	}
	err = run(serving)
	stop()
	tasks.Wait()
	return errors.Join(err, failed, cl.Close())
}

// keepMembers saves the members' addresses for the next start, until ctx ends.
func (f Flags) keepMembers(ctx context.Context, server *coordinator.Server, cfg coordinator.Config, m *joining.Membership) {
	server.WatchMemberAddresses(ctx, func(identity string, addresses []string) {
		if err := m.Update(identity, addresses); err != nil {
			cfg.Log.Warn("a restart will not know the present coordinators", zap.Error(err))
		}
		if f.one.authority != "" {
			f.noteFounded(cfg.ID, m, cfg.Log)
		}
	})
}

// inviteOnceReady waits for a leader without a limit, since the founder of a larger cluster may
// restart before the others.
func (f Flags) inviteOnceReady(ctx context.Context, cl *client.Client, address string, out io.Writer, log *zap.Logger) {
	for ctx.Err() == nil {
		err := f.invite(ctx, cl, address, out)
		if _, waits := errors.AsType[*client.UnreachableError](err); waits {
			continue
		}
		if err != nil && ctx.Err() == nil {
			log.Error("the cluster may take no tokens", zap.Error(err))
		}
		return
	}
}

func (w ownWorker) run(ctx context.Context, server *coordinator.Server, cfg coordinator.Config, cl *client.Client) error {
	id := cfg.ID + "-worker"
	log := cfg.Log.With(zap.String("worker", id))
	return train.RunLocalWorker(ctx, server, worker.Config{
		ID: id, HostIDs: host.Identifiers(), ClusterName: cfg.Cluster, Threads: cmp.Or(w.threads, runtime.GOMAXPROCS(0)), Device: w.device.OpenForWorker(log), ColocatedWorkerCount: 1,
		CacheDir: cli.DefaultCache(), MaxCacheBytes: cli.DefaultCacheBytes, FeatureCache: compute.NewFeatureCache(w.features),
		AllowedDatasetLocations: cfg.Places, TLSKeys: cfg.Keys, CoordinatorConns: cl.Connections, Log: log,
	})
}
