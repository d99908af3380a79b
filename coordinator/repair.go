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
	"convoy/cluster/metrics"
	"convoy/data/core"
	"convoy/digest"
	"convoy/internal/system/disk"
	"convoy/ps/control"
)

// fetchPause is the shortest pause between two looks of completeShards.
const fetchPause = time.Second

// shardsLook is what completeShards lacked of the data sets that the log had.
type shardsLook struct {
	sets  map[digest.Sum]control.Set
	lacks string
}

// lackingShards says which data set is incomplete here, "" for none.
func (s *shardService) lackingShards() string {
	if look := s.looked.Load(); look != nil && maps.Equal(look.sets, s.replica.FSM().Sets()) {
		return look.lacks
	}
	return "a check of its data sets"
}

// recheckShards makes completeShards look at the data sets again.
func (s *shardService) recheckShards() {
	select {
	case s.recheck <- struct{}{}:
	default: // it will look
	}
}

// completeShards copies shards of committed data sets that are missing here from other
// coordinators, until ctx ends. A majority has them; with this, all do. It also reads each
// data set once, to find damaged shards before a worker needs them. Later damage is found
// when a shard is read. And it removes the files of deleted sets.
func (s *shardService) completeShards(ctx context.Context) error {
	told := "" // the problem that was logged last
	read := map[digest.Sum]bool{}
	var tidied map[digest.Sum]control.Set // the sets when files were last removed
	for pause := time.Duration(0); s.pause(ctx, pause) == nil; pause = fetchPause {
		changed := s.replica.Changed()
		complete, lacks := true, ""
		sets := s.replica.FSM().Sets()
		if !maps.Equal(sets, tidied) {
			err := errors.Join(s.notePlaces(), s.removeDeleted(sets))
			s.features.wake()
			if complete = err == nil; complete {
				tidied = sets
			} else if told != err.Error() {
				told = err.Error()
				s.log.Warn("files of a deleted data set not removed, trying again", zap.Error(err))
			}
		}
		for _, sum := range slices.SortedFunc(maps.Keys(sets), func(a, b digest.Sum) int { return slices.Compare(a[:], b[:]) }) {
			if !sets[sum].Present || s.builtin(sum) {
				continue
			}
			err := s.completeSet(ctx, sum)
			if err == nil && !read[sum] { // the manifest may just have arrived
				read[sum] = s.readThrough(ctx, sum)
				err = s.completeSet(ctx, sum)
			}
			if err != nil {
				complete, lacks = false, fmt.Sprintf("shards of data set %.8s", sum)
				if told == err.Error() {
					continue
				}
				told = err.Error()
				s.log.Warn("data set is not complete here yet, trying again", zap.String("manifest", sum.String()), zap.Error(err))
			}
		}
		s.looked.Store(&shardsLook{sets, lacks})
		if complete {
			select {
			case <-changed:
			case <-s.recheck:
			case <-ctx.Done():
			}
		}
	}
	return nil
}

// readThrough compares the shards of a data set with their digests. The store then drops
// those that are damaged. It returns false if the manifest is missing.
func (s *shardService) readThrough(ctx context.Context, sum digest.Sum) bool {
	m, err := s.store.Manifest(sum)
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

// completeSet fetches a manifest and, unless the set lies at a place, the shards that are missing.
func (s *shardService) completeSet(ctx context.Context, sum digest.Sum) error {
	m, err := s.store.Manifest(sum)
	if errors.Is(err, core.ErrMissing) {
		if m, err = s.fetchManifest(ctx, sum); err == nil {
			err = s.store.PutManifest(m)
		}
	}
	if err != nil || s.placed(sum) {
		return err
	}
	return s.fetchShards(ctx, m)
}

// fetchShards copies the shards of m that are missing here from other coordinators.
func (s *shardService) fetchShards(ctx context.Context, m core.Manifest) error {
	for _, shard := range s.fetchPatches(ctx, m) {
		if err := disk.Room(s.cfg.Dir, int64(shard.Bytes)); err != nil {
			return err
		}
		if err := s.fetchShard(ctx, shard.Digest()); err != nil {
			return err
		}
	}
	return nil
}

// sendShards copies some shards of m to another coordinator.
func (s *shardService) sendShards(ctx context.Context, to storeClient, m core.Manifest, sums [][]byte) error {
	known := s.known(ctx, s.basesFor(ctx, m, m.Bytes()*int64(len(sums))/int64(len(m.Shards))))
	for _, sum := range sums {
		sha, err := sumOf(sum)
		if err != nil {
			return err
		}
		b, err := s.store.Get(sha)
		if err == nil {
			err = to.store(ctx, known.Patch(sha, b), &api.PutShardRequest{Sha256: sum, Data: b})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (s *shardService) fetchManifest(ctx context.Context, sum digest.Sum) (m core.Manifest, err error) {
	err = s.fromOthers(ctx, fmt.Sprintf("manifest %.8s", sum), func(ctx context.Context, c storeClient) error {
		reply, err := c.FetchManifest(ctx, &api.FetchManifestRequest{Digest: sum[:]})
		if err != nil {
			return err
		}
		if m, err = core.ParseManifest(reply.GetManifest()); err == nil && m.Digest() != sum {
			err = fmt.Errorf("it sent a manifest of digest %.8s", m.Digest())
		}
		if err == nil {
			s.cfg.Metrics.Repaired(metrics.Manifest, 1)
		}
		return err
	})
	return m, err
}

// shard returns a shard from this coordinator's store or its place. It fetches one that is missing or
// damaged in the store.
func (s *shardService) shard(ctx context.Context, sum digest.Sum) ([]byte, error) {
	if b, err := s.store.Shard(ctx, sum); err == nil || s.store.Placed(sum) {
		return b, err
	}
	if err := s.fetchShard(ctx, sum); err != nil {
		return nil, err
	}
	return s.store.Get(sum)
}

func (s *shardService) fetchShard(ctx context.Context, sum digest.Sum) error {
	return s.fromOthers(ctx, fmt.Sprintf("shard %.8s", sum), func(ctx context.Context, c storeClient) error {
		reply, err := c.FetchShard(ctx, &api.FetchShardRequest{Sha256: sum[:]})
		if err != nil {
			return err
		}
		if err := s.keepShard(sum, reply.GetData()); err != nil {
			return err
		}
		s.cfg.Metrics.Repaired(metrics.Shard, 1)
		return nil
	})
}

// fromOthers calls fetch for the other coordinators, one after the other, until it succeeds.
func (s *shardService) fromOthers(ctx context.Context, what string, fetch func(context.Context, storeClient) error) error {
	errs := []error{errors.New("no other coordinator has it")}
	for _, m := range s.others() {
		c, err := s.shardsAt(m)
		if err == nil {
			callCtx, cancel := context.WithTimeout(ctx, askLimit)
			err = fetch(callCtx, c)
			cancel()
		}
		if err == nil {
			return nil
		}
		errs = append(errs, fmt.Errorf("%s: %w", m.ID, err))
	}
	return fmt.Errorf("fetch %s: %w", what, errors.Join(errs...))
}
