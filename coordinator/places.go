package coordinator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"go.uber.org/zap"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"convoy/api"
	"convoy/client"
	"convoy/cluster/place"
	"convoy/data/core"
	"convoy/digest"
)

// A set that lies at a place is committed like any other, but a majority stores only its manifest.
// A coordinator reads such a set's shards when they are asked for, and keeps only their indexes.

// placeService answers the calls of api.Places.
type placeService struct {
	api.UnimplementedPlacesServer
	*jobService
}

func (s placeService) FindSet(_ context.Context, req *api.FindSetRequest) (*api.FindSetResponse, error) {
	sum, err := sumOf(req.GetManifestDigest())
	return &api.FindSetResponse{Place: s.replica.FSM().Sets()[sum].Place}, err
}

func (s placeService) PlaceSet(ctx context.Context, req *api.PlaceSetRequest) (*api.PlaceSetResponse, error) {
	m, err := parseManifest(req.GetManifest())
	if err != nil {
		return nil, err
	}
	if m.Builtin() || m.IsBlob() {
		return nil, status.Errorf(codes.InvalidArgument, "%s cannot lie at a place: only an imported data set can", m.Title())
	}
	reply, set := &api.PlaceSetResponse{NoPlaces: s.cfg.allowed.None()}, s.replica.FSM().Sets()[m.Digest()]
	switch {
	case set.Present && set.Place == "":
		reply.Stored = true
		return reply, nil
	case req.GetPlace() == "":
		return reply, cmp.Or(s.storeData(ctx, m, set.Deletions), s.shards.notePlaces())
	}
	at, err := s.reach(ctx, m, req.GetPlace())
	if errors.Is(err, place.ErrOutside) {
		reply.Declined = fmt.Sprintf("coordinator %s: %v", s.cfg.ID, err)
		return reply, nil
	} else if err != nil {
		return nil, status.Errorf(codes.FailedPrecondition, "coordinator %s cannot read %s: %v", s.cfg.ID, m.Title(), err)
	}
	if set.Present && set.Place == at.Name {
		return reply, nil
	}
	if err := s.storeManifest(ctx, m, set.Deletions); err != nil {
		return nil, err
	}
	sum := m.Digest()
	err = s.propose(ctx, &api.Entry{Body: &api.Entry_DataCommit{DataCommit: &api.DataCommit{ManifestDigest: sum[:], Deletions: set.Deletions, Place: at.Name}}})
	if status.Code(err) == codes.FailedPrecondition { // the log has an older version
		reply.Declined = status.Convert(err).Message()
		return reply, nil
	} else if err != nil {
		return nil, err
	}
	s.log.Info("data set is read in place", zap.String("data", m.Name), zap.String("path", at.Name))
	return reply, s.shards.notePlaces()
}

// reach opens a place, and reads the first shard of m there.
func (s placeService) reach(ctx context.Context, m core.Manifest, name string) (*place.Place, error) {
	at, err := s.cfg.allowed.Open(name)
	if err != nil {
		return nil, err
	}
	ctx, cancel := inTime(ctx)
	defer cancel()
	if _, err = at.Shard(ctx, m.Shards[0].Digest()); errors.Is(err, context.DeadlineExceeded) {
		err = fmt.Errorf("%s does not answer in time: check the network", at.Name)
	}
	return at, err
}

// storeManifest returns once this coordinator and a majority have the manifest.
func (s placeService) storeManifest(ctx context.Context, m core.Manifest, deletions uint64) error {
	if err := s.storage.hasSpace(ctx, "a new job", 0); err != nil {
		return err
	}
	request := &api.StoreManifestRequest{Manifest: m.Canonical(), Deletions: deletions}
	if _, err := s.shards.StoreManifest(ctx, request); err != nil {
		return err
	}
	return s.shards.onMajority(ctx, client.ManifestLimit(storeLimit, request.Manifest), "the manifest is stored", "start the coordinators that are missing and submit again",
		func(ctx context.Context, c storeClient) error {
			_, err := c.StoreManifest(ctx, request)
			return err
		})
}

// notePlaces tells the store where the log says that the sets lie.
func (s *shardService) notePlaces() (err error) {
	s.noting.Lock()
	defer s.noting.Unlock()
	for sum, set := range s.replica.FSM().Sets() {
		err = errors.Join(err, s.store.SetPlace(sum, set.Place))
	}
	return err
}

// placed reports whether a set lies at a place.
func (s *shardService) placed(manifest digest.Sum) bool {
	return s.replica.FSM().Sets()[manifest].Place != ""
}

// inTime ends shortly before a call does, so that the caller learns what was slow.
func inTime(ctx context.Context) (context.Context, context.CancelFunc) {
	if end, has := ctx.Deadline(); has {
		return context.WithTimeout(ctx, time.Until(end)*9/10)
	}
	return context.WithCancel(ctx)
}
