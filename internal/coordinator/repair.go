package coordinator

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"go.uber.org/zap"

	"convoy/api"
	"convoy/digest"
	"convoy/internal/cluster/metrics"
	"convoy/internal/data/core"
	"convoy/internal/system/disk"
	"convoy/ps/control"
)

// minShardAntiEntropyInterval is the shortest time between two checks for missing shards. It keeps
// frequent FSM changes and failing fetches from causing a busy loop.
const minShardAntiEntropyInterval = time.Second

// missingShardCheckResult is the outcome of one check for missing shards: the datasets that the FSM listed at
// that time, and a description of the missing shards, or "".
type missingShardCheckResult struct {
	checkedDatasets map[digest.Sum]control.DatasetInfo
	missingSummary  string
}

// describeMissingShards describes the dataset shards that this coordinator is missing, or returns "" if it
// has all of them. If the datasets have changed since the last check, it reports that a check is
// pending.
func (s *shardService) describeMissingShards() string {
	if result := s.lastMissingShardCheck.Load(); result != nil && maps.Equal(result.checkedDatasets, s.replica.FSM().Datasets()) {
		return result.missingSummary
	}
	return "a check of its data sets"
}

// triggerAntiEntropy asks runShardAntiEntropy to check for missing shards again. It never blocks.
func (s *shardService) triggerAntiEntropy() {
	select {
	case s.antiEntropyTrigger <- struct{}{}:
	default: // a check is already pending
	}
}

// runShardAntiEntropy fetches the missing shards of committed datasets from other coordinators, until
// ctx ends. A commit needs only a quorum, and this loop brings the shards to all coordinators. It
// verifies the digests of each dataset's shards once, to find corruption before a worker needs them.
// Later corruption is found when a shard is read. The loop also removes the files of deleted datasets.
func (s *shardService) runShardAntiEntropy(ctx context.Context) error {
	loggedError := "" // the last error that was logged, to avoid repeating it
	verified := map[digest.Sum]bool{}
	var cleaned map[digest.Sum]control.DatasetInfo // the FSM's datasets when deleted files were last removed
	for pause := time.Duration(0); s.sleep(ctx, pause) == nil; pause = minShardAntiEntropyInterval {
		changed := s.replica.Changed()
		complete, missing := true, ""
		datasets := s.replica.FSM().Datasets()
		if !maps.Equal(datasets, cleaned) {
			err := errors.Join(s.copyDatasetLocationsFromFSM(), s.removeDeletedDatasets(datasets))
			s.features.requestCleanup()
			if complete = err == nil; complete {
				cleaned = datasets
			} else if loggedError != err.Error() {
				loggedError = err.Error()
				s.log.Warn("files of a deleted data set not removed, trying again", zap.Error(err))
			}
		}
		for _, sum := range slices.SortedFunc(maps.Keys(datasets), func(a, b digest.Sum) int { return slices.Compare(a[:], b[:]) }) {
			if !datasets[sum].StoredOnQuorum || s.isBuiltinDataset(sum) {
				continue
			}
			err := s.fetchMissingManifestAndShards(ctx, sum)
			// Verify after the first fetch, which may have brought the manifest. Then fetch the corrupt
			// shards again.
			if err == nil && !verified[sum] {
				verified[sum] = s.verifyShardDigests(ctx, sum)
				err = s.fetchMissingManifestAndShards(ctx, sum)
			}
			if err != nil {
				complete, missing = false, fmt.Sprintf("shards of data set %.8s", sum)
				if loggedError == err.Error() {
					continue
				}
				loggedError = err.Error()
				s.log.Warn("data set is not complete here yet, trying again", zap.String("manifest", sum.String()), zap.Error(err))
			}
		}
		s.lastMissingShardCheck.Store(&missingShardCheckResult{datasets, missing})
		if complete {
			select {
			case <-changed:
			case <-s.antiEntropyTrigger:
			case <-ctx.Done():
			}
		}
	}
	return nil
}

// verifyShardDigests reads each local shard of a dataset, which makes the store check its digest and
// drop it if it is corrupt. It returns false if the manifest is missing, or if ctx ends first.
func (s *shardService) verifyShardDigests(ctx context.Context, manifestDigest digest.Sum) bool {
	m, err := s.store.Manifest(manifestDigest)
	if err != nil {
		return false
	}
	for _, shard := range m.Shards {
		if ctx.Err() != nil {
			return false
		}
		if !s.store.Has(shard.Digest()) {
			continue
		}
		if _, err := s.store.Get(shard.Digest()); err != nil {
			s.log.Warn("a shard is damaged, fetching it from another coordinator", zap.String("data", m.Name), zap.Error(err))
		}
	}
	return true
}

// fetchMissingManifestAndShards fetches a dataset's manifest and shards from other coordinators, if they are
// missing here. For a dataset that is read from a shared folder or S3, it fetches only the manifest.
func (s *shardService) fetchMissingManifestAndShards(ctx context.Context, manifestDigest digest.Sum) error {
	m, err := s.store.Manifest(manifestDigest)
	if errors.Is(err, core.ErrMissing) {
		if m, err = s.fetchManifest(ctx, manifestDigest); err == nil {
			err = s.store.PutManifest(m)
		}
	}
	if err != nil || s.isExternalDataset(manifestDigest) {
		return err
	}
	return s.fetchMissingShards(ctx, m)
}

// fetchMissingShards copies the shards of the dataset m that are missing here from other coordinators.
func (s *shardService) fetchMissingShards(ctx context.Context, m core.Manifest) error {
	for _, shard := range s.fetchShardsAsPatches(ctx, m) {
		if err := disk.Room(s.cfg.Dir, int64(shard.Bytes)); err != nil {
			return err
		}
		if err := s.fetchShard(ctx, shard.Digest()); err != nil {
			return err
		}
	}
	return nil
}

// sendShards sends the listed shards of the dataset m to another coordinator.
func (s *shardService) sendShards(ctx context.Context, to peerStoreClient, m core.Manifest, shardDigests [][]byte) error {
	known := s.indexKnownImages(ctx, s.choosePatchBaseDatasets(ctx, m, m.Bytes()*int64(len(shardDigests))/int64(len(m.Shards))))
	for _, sum := range shardDigests {
		sha, err := parseDigest(sum)
		if err != nil {
			return err
		}
		b, err := s.store.Get(sha)
		if err == nil {
			err = to.sendPatchOrShard(ctx, known.BuildPatch(sha, b), &api.PutShardRequest{Sha256: sum, Data: b})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (s *shardService) fetchManifest(ctx context.Context, manifestDigest digest.Sum) (m core.Manifest, err error) {
	err = s.fetchFromAnyPeer(ctx, fmt.Sprintf("manifest %.8s", manifestDigest), func(ctx context.Context, c peerStoreClient) error {
		reply, err := c.FetchManifest(ctx, &api.FetchManifestRequest{Digest: manifestDigest[:]})
		if err != nil {
			return err
		}
		if m, err = core.ParseManifest(reply.GetManifest()); err == nil && m.Digest() != manifestDigest {
			err = fmt.Errorf("it sent a manifest of digest %.8s", m.Digest())
		}
		if err == nil {
			s.cfg.Metrics.CountRefetchedObjects(metrics.LabelManifest, 1)
		}
		return err
	})
	return m, err
}

// readOrFetchShard returns a shard from the local store, or from the shared folder or S3 prefix of its
// dataset. If a locally stored shard is missing or corrupt, it fetches the shard from another
// coordinator.
func (s *shardService) readOrFetchShard(ctx context.Context, shardDigest digest.Sum) ([]byte, error) {
	if b, err := s.store.ReadShard(ctx, shardDigest); err == nil || s.store.IsExternalShard(shardDigest) {
		return b, err
	}
	if err := s.fetchShard(ctx, shardDigest); err != nil {
		return nil, err
	}
	return s.store.Get(shardDigest)
}

func (s *shardService) fetchShard(ctx context.Context, shardDigest digest.Sum) error {
	return s.fetchFromAnyPeer(ctx, fmt.Sprintf("shard %.8s", shardDigest), func(ctx context.Context, c peerStoreClient) error {
		reply, err := c.FetchShard(ctx, &api.FetchShardRequest{Sha256: shardDigest[:]})
		if err != nil {
			return err
		}
		if err := s.storeAndIndexShard(shardDigest, reply.GetData()); err != nil {
			return err
		}
		s.cfg.Metrics.CountRefetchedObjects(metrics.LabelShard, 1)
		return nil
	})
}

// fetchFromAnyPeer calls fetch with each of the other coordinators in turn, until one call succeeds. A
// call that times out makes the timeout of later calls longer, in case the link is slow.
func (s *shardService) fetchFromAnyPeer(ctx context.Context, description string, fetch func(context.Context, peerStoreClient) error) error {
	errs := []error{errors.New("no other coordinator has it")}
	for _, m := range s.otherMembers() {
		c, err := s.storeClientFor(m)
		if err == nil {
			startedAt, timeout := time.Now(), s.transferTimeout.Scale(peerCallTimeout)
			callCtx, cancel := context.WithTimeout(ctx, timeout)
			err = fetch(callCtx, c)
			cancel()
			if elapsed := time.Since(startedAt); err == nil || elapsed >= timeout {
				s.transferTimeout.Record(elapsed, timeout)
			}
		}
		if err == nil {
			return nil
		}
		errs = append(errs, fmt.Errorf("%s: %w", m.ID, err))
	}
	return fmt.Errorf("fetch %s: %w", description, errors.Join(errs...))
}
