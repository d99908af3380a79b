package coordinator

import (
	"context"
	"errors"
	"time"

	"go.uber.org/zap"

	"convoy/api"
	"convoy/data/core"
	"convoy/digest"
	"convoy/ps/control"
)

// A set is committed in three steps: a majority stores its manifest, the same coordinators
// confirm its shards, and the log takes a DataCommit. A stored manifest protects its shards
// until the set's next deletion, and after that deletion the log refuses the DataCommit. So
// no removal can take a shard of a committed set, however far behind a coordinator is.

// keepManifest stores the manifest of a set with the number of its deletions.
func (s *shardService) keepManifest(m core.Manifest, deletions uint64) error {
	s.removing.RLock()
	defer s.removing.RUnlock()
	if err := s.store.Pin(m.Digest(), deletions); err != nil {
		return err
	}
	return s.store.PutManifest(m)
}

// removeDeleted removes the files of deleted sets. It pins those that are back, because the
// next start may replay their deletion.
func (s *shardService) removeDeleted(sets map[digest.Sum]control.Set) (err error) {
	s.removing.Lock()
	defer s.removing.Unlock()
	deletions := map[digest.Sum]uint64{}
	for sum, set := range sets {
		if set.Present {
			err = errors.Join(err, s.store.Pin(sum, set.Deletions))
		} else {
			deletions[sum] = set.Deletions
		}
	}
	return errors.Join(err, s.store.RemoveDeleted(deletions), s.index.Tidy())
}

func (s *shardService) Collect(_ context.Context, req *api.CollectRequest) (*api.CollectResponse, error) {
	committed := s.committedSets()
	for _, b := range req.GetManifests() {
		sum, err := sumOf(b)
		if err != nil {
			return nil, err
		}
		committed = append(committed, sum)
	}
	s.removing.Lock()
	defer s.removing.Unlock()
	if err := errors.Join(s.store.RemoveAbandoned(committed, time.Now()), s.index.Tidy()); err != nil {
		return nil, s.missing(err)
	}
	return &api.CollectResponse{}, nil
}

// committedSets lists the sets that this coordinator must store, as far as it knows.
func (s *shardService) committedSets() (list []digest.Sum) {
	for sum, set := range s.replica.FSM().Sets() {
		if set.Present && !s.builtin(sum) {
			list = append(list, sum)
		}
	}
	return list
}

func (s *shardService) deletedSet(sum digest.Sum) bool {
	set := s.replica.FSM().Sets()[sum]
	return !set.Present && set.Deletions > 0
}

const collectEvery = 10 * time.Minute

// collect makes all coordinators remove abandoned uploads. Only a confirmed leader knows all
// committed sets. A coordinator that fails is asked again the next time.
func (s *shardService) collect(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	if err := s.replica.Fresh(ctx); err != nil {
		return err
	}
	req := &api.CollectRequest{}
	for _, sum := range s.committedSets() {
		req.Manifests = append(req.Manifests, sum[:])
	}
	askAll(ctx, s, time.Minute, func(ctx context.Context, c storeClient) (*api.CollectResponse, error) {
		return c.Collect(ctx, req)
	}, nil)
	return nil
}

// cleanUp applies retention and collects abandoned uploads while this coordinator leads. It
// returns when ctx ends.
func (s *storageService) cleanUp(ctx context.Context) {
	var collected time.Time
	for s.pause(ctx, retainEvery) == nil {
		if !s.replica.IsLeader() {
			continue
		}
		err := s.retain(ctx, retainGrace)
		if time.Since(collected) > collectEvery {
			collected, err = time.Now(), errors.Join(err, s.shards.collect(ctx))
		}
		if err != nil && ctx.Err() == nil {
			s.log.Warn("cleaning up is not complete, trying again", zap.Error(err))
		}
	}
}
