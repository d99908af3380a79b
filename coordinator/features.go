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
	"convoy/cluster/features"
	"convoy/cluster/metrics"
	"convoy/cluster/place"
	"convoy/data/core"
	"convoy/digest"
	"convoy/internal/formats/rundir"
	"convoy/internal/system/disk"
)

// featureService divides the frozen layers' pass among a job's workers, and keeps the results.
type featureService struct {
	api.UnimplementedFeaturesServer
	shards *shardService
	cache  *features.Cache
	news   chan struct{} // a worker was quarantined, or the sets have changed

	collected uint64 // the deletions of all sets when features were last collected; tidy owns it
}

func openFeatures(shards *shardService) *featureService {
	s, n := &featureService{shards: shards, news: make(chan struct{}, 1)}, shards.node
	dir := cmp.Or(n.cfg.FeatureCache, filepath.Join(n.cfg.Dir, rundir.Features))
	if n.cfg.FeatureCache != "" && os.MkdirAll(dir, 0o700) != nil { // workers should share their pass all the same
		dir = filepath.Join(n.cfg.Dir, rundir.Features)
	}
	s.cache = features.New(features.Options{Dir: dir, Limit: features.MaxBytes, Examples: s.examples, Room: func(bytes int64) error {
		if d := n.space(); n.cfg.FeatureCache == "" && short(d, bytes) {
			return errors.New(shortage(d))
		}
		return disk.Room(dir, bytes)
	}})
	shards.features = s
	return s
}

func (s *featureService) ShareFeatures(ctx context.Context, req *api.ShareFeaturesRequest) (*api.ShareFeaturesResponse, error) {
	if who := caller(ctx); who.Role != "" && !who.Works(req.Worker) {
		return nil, status.Errorf(codes.PermissionDenied, "the key of %v is not for worker %.80q", who, req.Worker)
	}
	record := s.shards.replica.FSM().Job(req.Job)
	manifest, err := digest.Parse(record.GetDataSet())
	switch {
	case err != nil:
		return nil, status.Errorf(codes.FailedPrecondition, "there is no job %.80q with a stored data set", req.Job)
	case req.Unfamiliar > 0:
		return &api.ShareFeaturesResponse{}, s.noteUnfamiliar(ctx, record, req.Unfamiliar)
	case record.Submit.Audit > 0:
		return nil, status.Error(codes.FailedPrecondition, "a job with audits trusts no other worker's features")
	}
	reply, err := s.cache.Share(ctx, manifest, req)
	switch {
	case errors.Is(err, features.ErrInvalid):
		return nil, invalid(err)
	case err != nil:
		return nil, status.Errorf(codes.FailedPrecondition, "coordinator %s: %v", s.shards.cfg.ID, err)
	}
	bytes := 0
	for _, f := range reply.Features {
		bytes += len(f.Values)
	}
	s.shards.cfg.Metrics.Sent(metrics.Features, bytes)
	return reply, nil
}

// examples is features.Options.Examples. It fetches the shards that this coordinator lacks.
func (s *featureService) examples(manifest digest.Sum, split string) (all []features.Example, err error) {
	if s.shards.deletedSet(manifest) { // a late worker must not bring its features back
		return nil, fmt.Errorf("data set %.12s is deleted", manifest)
	}
	if err := s.shards.completeSet(context.Background(), manifest); err != nil { // each fetch has a limit
		return nil, err
	}
	m, err := s.shards.store.Manifest(manifest)
	if err != nil {
		return nil, err
	}
	shards := slices.DeleteFunc(m.Shards, func(shard core.Shard) bool { return shard.Split != split })
	all = make([]features.Example, m.Len(split))
	reads, ctx := errgroup.WithContext(context.Background())
	reads.SetLimit(place.Requests)
	for _, shard := range shards {
		reads.Go(func() error {
			examples, err := s.shards.index.All(ctx, shard)
			for i, e := range examples {
				all[shard.First+i] = features.Example{Image: e.Sum, Label: e.Label}
			}
			return err
		})
	}
	return all, reads.Wait()
}

// quarantined is ps.Config.Quarantined.
func (s *featureService) quarantined(worker, incarnation string) {
	if s.cache.Distrust(worker, incarnation) {
		s.wake()
	}
}

// wake makes tidy look again.
func (s *featureService) wake() {
	select {
	case s.news <- struct{}{}:
	default: // it will look
	}
}

// tidyEvery is the longest pause of tidy. It is also how long a collection waits for the replica to
// catch up: until then its log and its store may lack sets that need features.
const tidyEvery = time.Minute

// tidy removes the features of deleted sets and of quarantined workers, and frees the memory of ended
// passes, until ctx ends.
func (s *featureService) tidy(ctx context.Context) {
	pause, woken := tidyEvery, time.Time{}
	for {
		select {
		case <-s.news:
		case <-time.After(pause):
		case <-ctx.Done():
			return
		}
		err := s.cache.Tidy()
		if pause == tidyEvery {
			woken = time.Now()
		}
		pause = tidyEvery
		switch deletions := s.deletions(); {
		case deletions == s.collected:
		case s.shards.replica.Unready() != "" && time.Since(woken) < tidyEvery:
			pause = fetchPause
		default:
			failed := s.cache.Collect(func() (features.Images, error) { return s.storedImages(ctx) })
			err = errors.Join(err, failed)
			if failed == nil {
				s.collected = deletions
			}
		}
		if err != nil && ctx.Err() == nil {
			s.shards.log.Warn("cleaning up is not complete, trying again", zap.Error(err))
		}
	}
}

// deletions counts how often the cluster has deleted a set. It is 0 for a run, whose features may
// be in the user's cache among those of other runs.
func (s *featureService) deletions() (n uint64) {
	if s.shards.cfg.InProcess || s.shards.cfg.FeatureCache != "" {
		return 0
	}
	for _, set := range s.shards.replica.FSM().Sets() {
		n += set.Deletions
	}
	return n
}

// storedImages lists the images of the cluster's sets. It leaves out what it cannot read here, so that
// a damaged set cannot keep the features of a deleted one. It reads nothing at a place: a pass would
// have indexed those shards.
func (s *featureService) storedImages(ctx context.Context) (features.Images, error) {
	images := features.Images{}
	for _, sum := range s.shards.committedSets() {
		m, err := s.shards.store.Manifest(sum)
		if err != nil || m.IsBlob() {
			continue
		}
		for _, shard := range m.Shards {
			if !s.shards.index.Has(shard.Digest()) && !s.shards.store.Has(shard.Digest()) {
				continue
			}
			examples, _ := s.shards.index.All(ctx, shard) // none after an error
			for _, e := range examples {
				images.Add(e.Sum)
			}
		}
	}
	return images, ctx.Err()
}
