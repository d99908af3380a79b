package coordinator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"go.uber.org/zap"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"convoy/api"
	"convoy/digest"
	"convoy/internal/cluster/features"
	"convoy/internal/cluster/metrics"
	"convoy/internal/cluster/place"
	"convoy/internal/data/core"
	"convoy/internal/formats/rundir"
	"convoy/internal/system/disk"
)

// featureCacheService implements the gRPC service api.FeaturesServer. Features are the outputs of a
// network's frozen layers. The service divides their extraction among a job's workers, and caches the
// results. It is safe for concurrent use.
type featureCacheService struct {
	api.UnimplementedFeaturesServer
	shards          *shardService
	cache           *features.Cache
	cleanupRequests chan struct{} // signalled when a worker is quarantined or the datasets change

	// datasetDeletionsAtLastGC is the cluster's total count of dataset deletions at the last garbage
	// collection of the feature cache. Only the goroutine of runCacheCleanup uses it.
	datasetDeletionsAtLastGC uint64
}

func openFeatureCacheService(shards *shardService) *featureCacheService {
	s, n := &featureCacheService{shards: shards, cleanupRequests: make(chan struct{}, 1)}, shards.serviceBase
	dir := cmp.Or(n.cfg.FeatureCache, filepath.Join(n.cfg.Dir, rundir.Features))
	// If the configured cache folder is unusable, fall back to the data folder, so that the workers can
	// still share the feature extraction.
	if n.cfg.FeatureCache != "" && os.MkdirAll(dir, 0o700) != nil {
		dir = filepath.Join(n.cfg.Dir, rundir.Features)
	}
	s.cache = features.New(features.Options{Dir: dir, MaxDiskBytes: features.MaxStoreBytes, ListExamples: s.listExamples, CheckFreeSpace: func(bytes int64) error {
		if d := n.measureDisk(); n.cfg.FeatureCache == "" && isLowOnSpace(d, bytes) {
			return errors.New(lowSpaceMessage(d))
		}
		return disk.Room(dir, bytes)
	}})
	shards.features = s
	return s
}

func (s *featureCacheService) ShareFeatures(ctx context.Context, req *api.ShareFeaturesRequest) (*api.ShareFeaturesResponse, error) {
	if who := callerIdentity(ctx); who.Role != "" && !who.Works(req.Worker) {
		return nil, status.Errorf(codes.PermissionDenied, "the key of %v is not for worker %.80q", who, req.Worker)
	}
	record := s.shards.replica.FSM().Job(req.Job)
	manifest, err := digest.Parse(record.GetDataSet())
	switch {
	case err != nil:
		return nil, status.Errorf(codes.FailedPrecondition, "there is no job %.80q with a stored data set", req.Job)
	case req.Unfamiliar > 0:
		return &api.ShareFeaturesResponse{}, s.recordExamplesExcludedByTeacher(ctx, record, req.Unfamiliar)
	case record.Submit.Audit > 0:
		return nil, status.Error(codes.FailedPrecondition, "a job with audits trusts no other worker's features")
	}
	reply, err := s.cache.HandleShareRequest(ctx, manifest, req)
	switch {
	case errors.Is(err, features.ErrInvalidRequest):
		return nil, invalidArgument(err)
	case err != nil:
		return nil, status.Errorf(codes.FailedPrecondition, "coordinator %s: %v", s.shards.cfg.ID, err)
	}
	bytes := 0
	for _, f := range reply.Features {
		bytes += len(f.Values)
	}
	s.shards.cfg.Metrics.CountSentBytes(metrics.LabelCachedFeatures, bytes)
	return reply, nil
}

// listExamples returns the image digest and the label of each example in one split of a dataset. It
// first fetches the shards that are missing on this coordinator.
func (s *featureCacheService) listExamples(manifest digest.Sum, split string) (all []features.Example, err error) {
	// A worker that lags behind must not put the features of a deleted dataset back into the cache.
	if s.shards.isDatasetDeleted(manifest) {
		return nil, fmt.Errorf("data set %.12s is deleted", manifest)
	}
	// The context needs no deadline, because each fetch from a peer has its own timeout.
	if err := s.shards.fetchMissingManifestAndShards(context.Background(), manifest); err != nil {
		return nil, err
	}
	m, err := s.shards.store.Manifest(manifest)
	if err != nil {
		return nil, err
	}
	shards := slices.DeleteFunc(m.Shards, func(shard core.Shard) bool { return shard.Split != split })
	all = make([]features.Example, m.Len(split))
	reads, ctx := errgroup.WithContext(context.Background())
	reads.SetLimit(place.MaxParallelReads)
	for _, shard := range shards {
		reads.Go(func() error {
			examples, err := s.shards.index.AllExamples(ctx, shard)
			for i, e := range examples {
				all[shard.First+i] = features.Example{ImageDigest: e.Sum, Label: e.Label}
			}
			return err
		})
	}
	return all, reads.Wait()
}

// onWorkerQuarantined marks the cached features of a quarantined worker as untrusted, and schedules
// their removal. The replica calls it, so it must not block.
func (s *featureCacheService) onWorkerQuarantined(worker, incarnation string) {
	if s.cache.QuarantineWorker(worker, incarnation) {
		s.requestCleanup()
	}
}

// requestCleanup wakes the goroutine that cleans up the feature cache. It never blocks.
func (s *featureCacheService) requestCleanup() {
	select {
	case s.cleanupRequests <- struct{}{}:
	default: // a cleanup is already pending
	}
}

// featureCleanupInterval is the longest time between two cleanups of the feature cache. It also limits
// how long a garbage collection waits for the replica to catch up. A lagging replica may not know all
// datasets yet, and would drop features that are still needed.
const featureCleanupInterval = time.Minute

// runCacheCleanup removes the cached features of deleted datasets and of quarantined workers, and frees
// the memory of feature extractions that have ended. It returns when ctx ends.
func (s *featureCacheService) runCacheCleanup(ctx context.Context) {
	pause, waitingSince := featureCleanupInterval, time.Time{}
	for {
		select {
		case <-s.cleanupRequests:
		case <-time.After(pause):
		case <-ctx.Done():
			return
		}
		err := s.cache.PurgeIdlePassesAndQuarantined()
		if pause == featureCleanupInterval {
			waitingSince = time.Now()
		}
		pause = featureCleanupInterval
		switch deletionCount := s.countDatasetDeletions(); {
		case deletionCount == s.datasetDeletionsAtLastGC:
		case s.shards.replica.NotReadyReason() != "" && time.Since(waitingSince) < featureCleanupInterval:
			pause = minShardAntiEntropyInterval
		default:
			failed := s.cache.CollectGarbage(func() (features.ImageDigestSet, error) { return s.committedImageDigests(ctx) })
			err = errors.Join(err, failed)
			if failed == nil {
				s.datasetDeletionsAtLastGC = deletionCount
			}
		}
		if err != nil && ctx.Err() == nil {
			s.shards.log.Warn("cleaning up is not complete, trying again", zap.Error(err))
		}
	}
}

// countDatasetDeletions returns how many dataset deletions the cluster has committed. A change of that
// count triggers the feature cache's garbage collection. The count is always 0 for a local run and for
// a configured cache folder, because such a cache may also hold the features of other runs.
func (s *featureCacheService) countDatasetDeletions() (n uint64) {
	if s.shards.cfg.InProcess || s.shards.cfg.FeatureCache != "" {
		return 0
	}
	for _, set := range s.shards.replica.FSM().Datasets() {
		n += set.DeletionCount
	}
	return n
}

// committedImageDigests returns the digests of the images in all committed datasets. Garbage collection
// keeps only the features of these images. Unreadable shards are skipped, so that one damaged dataset
// cannot block the collection. Shards in a shared folder or in S3 are not read: if features had been
// extracted from such a shard, its index would be on this disk.
func (s *featureCacheService) committedImageDigests(ctx context.Context) (features.ImageDigestSet, error) {
	images := features.ImageDigestSet{}
	for _, sum := range s.shards.committedDatasets() {
		m, err := s.shards.store.Manifest(sum)
		if err != nil || m.IsBlob() {
			continue
		}
		for _, shard := range m.Shards {
			if !s.shards.index.HasIndexFile(shard.Digest()) && !s.shards.store.Has(shard.Digest()) {
				continue
			}
			examples, _ := s.shards.index.AllExamples(ctx, shard) // an unreadable shard contributes no examples
			for _, e := range examples {
				images.Add(e.Sum)
			}
		}
	}
	return images, ctx.Err()
}
