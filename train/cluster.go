package train

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"golang.org/x/sync/errgroup"

	"convoy/api"
	"convoy/client"
	"convoy/internal/cluster/compute"
	"convoy/internal/coordinator"
	"convoy/internal/formats/rundir"
	"convoy/internal/runs"
	"convoy/internal/system/disk"
	"convoy/internal/system/failure"
	"convoy/internal/system/logs"
	"convoy/job"
	"convoy/keys"
	"convoy/models"
	"convoy/worker"
)

const copying = "copying into the run's folder"

// pauseLimit is how long an interrupted run may take to save its state.
const pauseLimit = 2 * time.Minute

// stallLimit is how long a call waits for the coordinator in this process. Only a machine that stalls
// delays its answer, and its failure ends the call anyway.
const stallLimit = time.Hour

// localCluster is the cluster inside this process.
type localCluster struct {
	*client.Client
	// life ends only if the cluster fails, so jobs can be saved after an interrupt.
	life context.Context
	// replicated says that other processes, which see the run's folder, may join as replicas.
	replicated bool
	server     *coordinator.Server
}

// interrupted reports whether ctx, a context from withCluster, has ended while the cluster works.
func (c localCluster) interrupted(ctx context.Context) bool {
	return ctx.Err() != nil && c.life.Err() == nil
}

// withCluster runs a cluster in the session's folder until do returns. do's context ends with ctx
// or with the cluster. files are the jobs', and need is the most that one of several needs.
func (s *session) withCluster(ctx context.Context, files []job.File, need models.Need, do func(context.Context, localCluster) error) error {
	if s.loop.body != nil {
		if err := checkLoop(files); err != nil {
			return err
		}
	}
	log, closeLog, err := openLog(s.Dir)
	if err != nil {
		return err
	}
	for _, caution := range disk.SyncCaution(s.Dir) {
		s.tell(caution)
	}
	cfg := coordinator.Config{InProcess: true, ID: runs.ReplicaID, Cluster: runs.ClusterName, Dir: s.Dir, FeatureCache: s.FeatureCache, Log: log}
	if s.loop.body != nil {
		cfg.HoldsEpochEnd = s.loop.holds
	}
	var authority *keys.Authority
	if s.Share != nil {
		if authority, err = s.share(&cfg); err != nil {
			return errors.Join(err, closeLog())
		}
	}
	watching, interrupt := context.WithCancelCause(ctx)
	defer interrupt(nil)
	sets := newRunData(ctx, s, files, need, log, interrupt) // lost data saves the state like an interrupt
	if s.Configure != nil {
		s.Configure(&cfg)
	}
	if err := sets.allow(&cfg); err != nil {
		return errors.Join(err, closeLog())
	}
	server, err := coordinator.Open(cfg)
	if err != nil {
		return errors.Join(err, closeLog())
	}
	s.scores = newScores()
	err = s.serve(context.WithoutCancel(ctx), server, cfg.Keys, sets, s.kept(files), log, func(life context.Context, cl *client.Client) error {
		train := func(life context.Context) error {
			ctx, cancel := context.WithCancel(life)
			defer cancel()
			defer context.AfterFunc(watching, cancel)()
			copied := func(p client.Progress) { s.emit(Progress{copying, "bytes", p.Done, p.Total}) }
			timeout := stallLimit
			if cfg.Replicated { // the leader may be another process
				timeout = client.DefaultTimeout
			}
			own, err := client.Target{Addresses: server.Addr()}.Dial(client.Options{Dialer: server.Dial, Keys: cfg.Keys, Timeout: timeout, Progress: copied})
			if err != nil {
				return err
			}
			if err = sets.move(life, own); err == nil && authority != nil && !cfg.Replicated { // the tasks of a distributed run read the folder's key
				err = s.invite(life, own, authority)
			}
			if err == nil {
				err = do(ctx, localCluster{own, life, cfg.Replicated, server})
			}
			if err == nil {
				s.keepScores()
			}
			return errors.Join(err, own.Close())
		}
		if s.Around == nil {
			return train(life)
		}
		return s.Around(life, cl, train)
	})
	if lost, is := errors.AsType[lostData](context.Cause(watching)); is && err != nil {
		err = lost
	}
	return errors.Join(err, os.RemoveAll(filepath.Join(s.Dir, rundir.Features)), sets.close(), closeLog())
}

// openLog opens the log in a run's folder. Two processes may append to one
// log; the coordinator's lock protects everything else.
func openLog(dir string) (*zap.Logger, func() error, error) {
	f, err := os.OpenFile(filepath.Join(dir, rundir.Log), os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o666)
	if err != nil {
		return nil, nil, failure.Usagef("folder for the run: %w: name one that can be written", err)
	}
	core := zapcore.NewCore(logs.JSON(), zapcore.Lock(f), zapcore.InfoLevel)
	return zap.New(core), f.Close, nil
}

// serve runs the server and the workers until do returns.
func (s *session) serve(ctx context.Context, server *coordinator.Server, ring *keys.Ring, sets *runData, kept func() *compute.FeatureCache, log *zap.Logger, do func(context.Context, *client.Client) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return server.Run(ctx) })
	cl, err := client.Target{Addresses: server.Addr()}.Dial(client.Options{Dialer: server.Dial, Keys: ring})
	if err != nil {
		cancel()
		return errors.Join(err, group.Wait())
	}
	sets.cluster = cl
	for n := range s.Workers {
		id := s.workerID(n + 1)
		cfg := worker.Config{
			ID: id, ClusterName: runs.ClusterName, Threads: s.Threads, Device: s.Device, DeviceNote: s.noteDevice, ColocatedWorkerCount: s.Workers, OpenDataset: sets.open, AllowedDatasetLocations: sets.places, FeatureCache: kept(), EvaluationOutputCache: s.scores,
			TLSKeys: ring, CoordinatorConns: cl.Connections, Log: log.With(zap.String("worker", id)),
		}
		group.Go(func() error { return RunLocalWorker(ctx, server, cfg) })
	}
	group.Go(func() error {
		defer cancel()
		return do(ctx, cl)
	})
	return errors.Join(group.Wait(), cl.Close())
}

// kept returns a function that gives a worker its place for features. All have the same one, unless
// they audit each other: with the same wrong features, two workers would agree.
func (s *session) kept(files []job.File) func() *compute.FeatureCache {
	limit := cmp.Or(s.FeatureMemory, compute.DefaultFeatureCacheBytes)
	if slices.ContainsFunc(files, func(f job.File) bool { return f.Audit > 0 }) {
		return func() *compute.FeatureCache { return compute.NewFeatureCache(limit / int64(s.Workers)) }
	}
	shared := compute.NewFeatureCache(limit)
	return func() *compute.FeatureCache { return shared }
}

func paused(s *api.JobStatus) bool {
	return s.GetPhase() == api.Phase_PHASE_PAUSED || s.GetPhase() == api.Phase_PHASE_PAUSING
}
