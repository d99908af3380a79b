package coordinator

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"time"

	"go.uber.org/zap"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"convoy/api"
	"convoy/cluster/place"
	"convoy/coordinator/internal/features"
	"convoy/data/core"
	"convoy/digest"
	"convoy/internal/formats/rundir"
	"convoy/internal/system/disk"
)

// featureBytes limits the features on a coordinator's disk. ImageNet's from ResNet-50 take 11 GB.
const featureBytes = 16 << 30

// featureService divides the frozen layers' pass among a job's workers, and keeps the results.
type featureService struct {
	api.UnimplementedFeaturesServer
	shards *shardService
	cache  *features.Cache
	news   chan struct{} // a worker was quarantined
}

func openFeatures(shards *shardService) *featureService {
	s, n := &featureService{shards: shards, news: make(chan struct{}, 1)}, shards.node
	dir := cmp.Or(n.cfg.FeatureCache, filepath.Join(n.cfg.Dir, rundir.Features))
	if n.cfg.FeatureCache != "" && os.MkdirAll(dir, 0o700) != nil { // workers should share their pass all the same
		dir = filepath.Join(n.cfg.Dir, rundir.Features)
	}
	s.cache = features.New(features.Options{Dir: dir, Limit: featureBytes, Examples: s.examples, Room: func(bytes int64) error {
		if d := n.space(); n.cfg.FeatureCache == "" && short(d, bytes) {
			return errors.New(shortage(d))
		}
		return disk.Room(dir, bytes)
	}})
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
	return reply, nil
}

// examples is features.Options.Examples. It fetches the shards that this coordinator lacks.
func (s *featureService) examples(manifest digest.Sum, split string) (all []features.Example, err error) {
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
		select {
		case s.news <- struct{}{}:
		default:
		}
	}
}

// tidy removes what quarantined workers have delivered, and frees the memory of ended passes,
// until ctx ends.
func (s *featureService) tidy(ctx context.Context) {
	for ctx.Err() == nil {
		select {
		case <-s.news:
		case <-time.After(time.Minute):
		case <-ctx.Done():
		}
		if err := s.cache.Tidy(); err != nil {
			s.shards.log.Warn("cleaning up is not complete, trying again", zap.Error(err))
		}
	}
}
