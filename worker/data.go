package worker

import (
	"context"
	"fmt"

	"go.uber.org/zap"

	"convoy/client"
	"convoy/internal/data/core"
	"convoy/job"
	"convoy/worker/internal/stream"
)

// jobDataset is a job's open dataset, with the loader that fetches its examples in the background, if any.
type jobDataset struct {
	set *core.Set
	// lazyShards loads the dataset's shards on demand. It is nil unless the
	// dataset is loaded shard by shard.
	lazyShards *core.Lazy
	// stream fetches single examples on demand. It is nil unless the dataset is
	// streamed example by example.
	stream *stream.Stream
}

// waitForLoads blocks until the dataset's background loads have stopped. The job's context must have ended.
func (d jobDataset) waitForLoads() {
	if d.lazyShards != nil {
		d.lazyShards.Wait()
	}
	if d.stream != nil {
		d.stream.Wait()
	}
}

// openDataset opens a job's dataset, which stays usable until lifetime ends and takes at most the given
// bytes of memory. It streams single examples, unless they are tiny. In that case it
// loads complete shards.
func (w *Worker) openDataset(ctx, lifetime context.Context, r job.Recipe, maxMemoryBytes int64, meter *stream.DataLoadMeter) (d jobDataset, err error) {
	w.onDirectDatasetReadResult(nil)
	if w.cfg.OpenDataset != nil {
		d.set, d.lazyShards, err = w.cfg.OpenDataset(ctx, lifetime, r)
		if d.set != nil || err != nil {
			return d, err
		}
	}
	sets := w.newShardClient(maxMemoryBytes, meter)
	if !core.Builtin(r.Data.Name) {
		m, err := sets.Manifest(ctx, r.Data)
		if err != nil {
			return d, err
		}
		direct, err := stream.NewDirectDatasetReader(ctx, m.Digest(), w.cfg.CoordinatorConns, w.allowedDatasetLocations, w.onDirectDatasetReadResult)
		if err != nil {
			return d, err
		}
		if direct != nil {
			sets.Shortcut = direct
		}
		if stream.ShouldStream(m, direct != nil) {
			d.stream = stream.New(lifetime, m, stream.Options{
				CoordinatorConns: sets.Replicas, DirectReader: direct, MaxMemoryBytes: sets.Memory, DiskCache: w.openShardCache(), MaxDiskCacheBytes: sets.CacheBytes,
				Meter: meter, OnFetchFailed: sets.Trouble, OnCacheWriteResult: sets.Cached,
			})
			d.set = core.FromRecords(lifetime, m, d.stream)
			return d, nil
		}
	}
	defer meter.SetExpectedBytes(0)
	d.set, d.lazyShards, err = sets.Open(ctx, lifetime, r)
	return d, err
}

// newShardClient returns a client that downloads datasets as complete shards, within this worker's limits
// for memory and disk cache.
func (w *Worker) newShardClient(maxMemoryBytes int64, meter *stream.DataLoadMeter) client.Sets {
	loaded := int64(0)
	return client.Sets{
		Replicas: w.cfg.CoordinatorConns, Cache: w.cfg.CacheDir, CacheBytes: w.cfg.MaxCacheBytes, Store: w.cfg.ShardCache, Memory: min(maxMemoryBytes, w.cfg.MaxDatasetMemoryBytes),
		Trouble: func(err error) {
			w.cfg.Log.Warn("no coordinator gives the data, trying again: are they reachable?", zap.Error(err))
		},
		Cached: w.onCacheWriteResult, Fetched: meter.RecordShardFetch,
		Progress: func(p client.Progress) {
			meter.SetExpectedBytes(p.Total)
			meter.AddDownloadedBytes(int(p.Done - loaded))
			loaded = p.Done
		},
	}
}

// onDirectDatasetReadResult sets or clears the warning that the worker cannot read the dataset directly from
// its shared folder or S3 prefix. The warning stays after the job has ended, until the next job begins.
func (w *Worker) onDirectDatasetReadResult(err error) {
	text := ""
	if err != nil {
		text = fmt.Sprintf("it asks the coordinators for the data: %v", err)
	}
	w.runInEventLoop(func() {
		if text != "" && text != w.warnings.datasetLocationWarning {
			w.cfg.Log.Warn("this worker cannot read the data set at its place, and asks the coordinators", zap.Error(err))
		}
		w.warnings.datasetLocationWarning = text
		w.updateHeartbeatWarning()
	})
}

// openShardCache returns the store in which client.Sets caches shards, or nil if the worker has no
// usable cache.
func (w *Worker) openShardCache() client.ShardCache {
	if w.cfg.ShardCache != nil || w.cfg.CacheDir == "" {
		return w.cfg.ShardCache
	}
	store, err := core.OpenShardCache(w.cfg.CacheDir)
	if err != nil {
		w.onCacheWriteResult(err)
		return nil
	}
	return store
}
