package coordinator

import (
	"context"
	"errors"
	"time"

	"go.uber.org/zap"

	"convoy/api"
	"convoy/digest"
	"convoy/internal/data/core"
	"convoy/ps/control"
)

// Garbage collection never removes a shard of a committed dataset, however far a coordinator lags
// behind the Raft log. A dataset is committed in three steps: a quorum stores its manifest, the same
// coordinators confirm that they have its shards, and the leader proposes a DataCommit entry. A stored
// manifest protects its shards until the dataset is next deleted. After such a deletion, the FSM
// rejects the DataCommit.

// pinAndStoreManifest stores a dataset's manifest on this coordinator. It pins the dataset with the
// number of times that it has been deleted so far, so that only a later deletion removes its files.
func (s *shardService) pinAndStoreManifest(m core.Manifest, deletionCount uint64) error {
	s.fileRemovalMu.RLock()
	defer s.fileRemovalMu.RUnlock()
	if err := s.store.Pin(m.Digest(), deletionCount); err != nil {
		return err
	}
	return s.store.PutManifest(m)
}

// removeDeletedDatasets removes the local files of the datasets that the Raft log has deleted. It pins
// the datasets that are present. One of them may have been deleted and uploaded again, and a restart
// may replay that old deletion.
func (s *shardService) removeDeletedDatasets(datasets map[digest.Sum]control.DatasetInfo) (err error) {
	s.fileRemovalMu.Lock()
	defer s.fileRemovalMu.Unlock()
	deletionCount := map[digest.Sum]uint64{}
	for sum, set := range datasets {
		if set.StoredOnQuorum {
			err = errors.Join(err, s.store.Pin(sum, set.DeletionCount))
		} else {
			deletionCount[sum] = set.DeletionCount
		}
	}
	return errors.Join(err, s.store.RemoveDeleted(deletionCount), s.index.RemoveOrphanedFiles())
}

// Collect removes this coordinator's abandoned uploads. It keeps the datasets that the request lists,
// and those that the local FSM knows to be committed.
func (s *shardService) Collect(_ context.Context, req *api.CollectRequest) (*api.CollectResponse, error) {
	committed := s.committedDatasets()
	for _, b := range req.GetManifests() {
		sum, err := parseDigest(b)
		if err != nil {
			return nil, err
		}
		committed = append(committed, sum)
	}
	s.fileRemovalMu.Lock()
	defer s.fileRemovalMu.Unlock()
	if err := errors.Join(s.store.RemoveAbandoned(committed, time.Now()), s.index.RemoveOrphanedFiles()); err != nil {
		return nil, s.handleShardReadError(err)
	}
	return &api.CollectResponse{}, nil
}

// committedDatasets returns the manifest digests of the datasets that are committed according to the
// local FSM, which may lag. It leaves out the built-in dataset, which is never stored.
func (s *shardService) committedDatasets() (list []digest.Sum) {
	for sum, set := range s.replica.FSM().Datasets() {
		if set.StoredOnQuorum && !s.isBuiltinDataset(sum) {
			list = append(list, sum)
		}
	}
	return list
}

func (s *shardService) isDatasetDeleted(manifestDigest digest.Sum) bool {
	set := s.replica.FSM().Datasets()[manifestDigest]
	return !set.StoredOnQuorum && set.DeletionCount > 0
}

// uploadGCInterval is the time between two garbage collections of abandoned uploads. A collection scans
// the store of every coordinator, and abandoned uploads only cost disk space, so it can be rare.
const uploadGCInterval = 10 * time.Minute

// collectAbandonedUploads asks all coordinators to remove the uploads that were never committed. It
// first confirms leadership with a quorum, because only the leader is sure to know all committed
// datasets. Errors of single coordinators are ignored: the next collection asks them again.
func (s *shardService) collectAbandonedUploads(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	if err := s.replica.ConfirmLeadership(ctx); err != nil {
		return err
	}
	req := &api.CollectRequest{}
	for _, sum := range s.committedDatasets() {
		req.Manifests = append(req.Manifests, sum[:])
	}
	callAllMembers(ctx, s, time.Minute, func(ctx context.Context, c peerStoreClient) (*api.CollectResponse, error) {
		return c.Collect(ctx, req)
	}, nil)
	return nil
}

// runGarbageCollector periodically applies the retention policy and removes abandoned uploads, while
// this coordinator is the leader. It returns when ctx ends.
func (s *storageService) runGarbageCollector(ctx context.Context) {
	var lastCollectedAt time.Time
	for s.sleep(ctx, retentionEnforcementInterval) == nil {
		if !s.replica.IsLeader() {
			continue
		}
		err := s.applyRetention(ctx, retentionGracePeriod)
		if time.Since(lastCollectedAt) > uploadGCInterval {
			lastCollectedAt, err = time.Now(), errors.Join(err, s.shards.collectAbandonedUploads(ctx))
		}
		if err != nil && ctx.Err() == nil {
			s.log.Warn("cleaning up is not complete, trying again", zap.Error(err))
		}
	}
}
