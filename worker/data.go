package worker

import (
	"context"
	"fmt"
	"path/filepath"

	"go.uber.org/zap"

	"convoy/client"
	"convoy/data/core"
	"convoy/job"
	"convoy/worker/internal/stream"
)

// jobData is the data set of a job, as this worker reads it.
type jobData struct {
	set    *core.Set
	lazy   *core.Lazy     // nil unless the set is loaded shard by shard
	stream *stream.Stream // nil unless it is fetched example by example
}

// wait returns once nothing is loaded any more. The job's context must have ended.
func (d jobData) wait() {
	if d.lazy != nil {
		d.lazy.Wait()
	}
	if d.stream != nil {
		d.stream.Wait()
	}
}

// openData opens a job's data set, of which it holds at most the given bytes, until life ends. It
// streams the examples, unless they are tiny or the coordinators cannot.
func (w *Worker) openData(ctx, life context.Context, r job.Recipe, bytes int64, meter *stream.Meter) (d jobData, err error) {
	w.placed(nil)
	if w.cfg.Data != nil {
		if d.set, d.lazy, err = w.cfg.Data(ctx, life, r); d.set != nil || err != nil {
			return d, err
		}
	}
	sets := w.sets(bytes, meter)
	if !core.Builtin(r.Data.Name) {
		m, err := sets.Manifest(ctx, r.Data)
		if err != nil {
			return d, err
		}
		direct, err := stream.Find(ctx, m.Digest(), w.cfg.Replicas, w.allowed, w.placed)
		if err != nil {
			return d, err
		}
		if direct != nil {
			sets.Shortcut = direct
		}
		if stream.Suits(m, direct != nil) && stream.Offered(ctx, w.cfg.Replicas()) {
			d.stream = stream.New(life, m, stream.Options{
				Replicas: sets.Replicas, Direct: direct, Memory: sets.Memory, Cache: w.openCache(), CacheBytes: sets.CacheBytes,
				Meter: meter, Trouble: sets.Trouble, Cached: sets.Cached,
			})
			d.set = core.FromRecords(life, m, d.stream)
			return d, nil
		}
	}
	defer meter.Whole(0)
	d.set, d.lazy, err = sets.Open(ctx, life, r)
	return d, err
}

// sets opens data sets in shards, within the limits of this worker.
func (w *Worker) sets(bytes int64, meter *stream.Meter) client.Sets {
	loaded := int64(0)
	return client.Sets{
		Replicas: w.cfg.Replicas, Cache: w.cfg.Cache, CacheBytes: w.cfg.CacheBytes, Store: w.cfg.Store, Memory: min(bytes, w.cfg.DataMemory),
		Trouble: func(err error) {
			w.cfg.Log.Warn("no coordinator gives the data, trying again: are they reachable?", zap.Error(err))
		},
		Cached: w.cached, Fetched: meter.Fetched,
		Progress: func(p client.Progress) {
			meter.Whole(p.Total)
			meter.Downloaded(int(p.Done - loaded))
			loaded = p.Done
		},
	}
}

// placed notes whether the place of the job's set can be read. The warning outlasts the job, until
// the next one begins.
func (w *Worker) placed(err error) {
	text := ""
	if err != nil {
		text = fmt.Sprintf("it asks the coordinators for the data: %v", err)
	}
	w.call(func() {
		if text != "" && text != w.warnings.place {
			w.cfg.Log.Warn("this worker cannot read the data set at its place, and asks the coordinators", zap.Error(err))
		}
		w.warnings.place = text
		w.warn()
	})
}

// openCache returns the store in which client.Sets caches shards, or nil.
func (w *Worker) openCache() client.ShardCache {
	if w.cfg.Store != nil || w.cfg.Cache == "" {
		return w.cfg.Store
	}
	store, err := core.OpenStore(filepath.Join(w.cfg.Cache, "shards"))
	if err != nil {
		w.cached(err)
		return nil
	}
	return store
}
