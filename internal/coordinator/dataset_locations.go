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
	"convoy/digest"
	"convoy/internal/cluster/place"
	"convoy/internal/data/core"
)

// A dataset can be read in place, from a shared folder or an S3 prefix. It is committed like any other
// dataset, but a quorum stores only its manifest. A coordinator reads the shards from that location on
// demand, and stores only their indexes.

// externalDatasetService implements the gRPC service api.PlacesServer. It records and looks up the shared
// folder or S3 prefix from which a dataset is read in place.
type externalDatasetService struct {
	api.UnimplementedPlacesServer
	*jobService
}

func (s externalDatasetService) FindSet(_ context.Context, req *api.FindSetRequest) (*api.FindSetResponse, error) {
	sum, err := parseDigest(req.GetManifestDigest())
	return &api.FindSetResponse{Place: s.replica.FSM().Datasets()[sum].ExternalLocation}, err
}

func (s externalDatasetService) PlaceSet(ctx context.Context, req *api.PlaceSetRequest) (*api.PlaceSetResponse, error) {
	m, err := parseManifest(req.GetManifest())
	if err != nil {
		return nil, err
	}
	if m.Builtin() || m.IsBlob() {
		return nil, status.Errorf(codes.InvalidArgument, "%s cannot lie at a place: only an imported data set can", m.Title())
	}
	reply, set := &api.PlaceSetResponse{NoPlaces: s.cfg.allowedDatasetLocations.IsEmpty()}, s.replica.FSM().Datasets()[m.Digest()]
	switch {
	case set.StoredOnQuorum && set.ExternalLocation == "":
		reply.Stored = true
		return reply, nil
	case req.GetPlace() == "":
		return reply, cmp.Or(s.replicateAndCommitDataset(ctx, m, set.DeletionCount), s.shards.copyDatasetLocationsFromFSM())
	}
	location, err := s.openAndProbeLocation(ctx, m, req.GetPlace())
	if errors.Is(err, place.ErrOutsideAllowlist) {
		reply.Declined = fmt.Sprintf("coordinator %s: %v", s.cfg.ID, err)
		return reply, nil
	} else if err != nil {
		return nil, status.Errorf(codes.FailedPrecondition, "coordinator %s cannot read %s: %v", s.cfg.ID, m.Title(), err)
	}
	if set.StoredOnQuorum && set.ExternalLocation == location.PathOrURL {
		return reply, nil
	}
	if err := s.storeManifestOnQuorum(ctx, m, set.DeletionCount); err != nil {
		return nil, err
	}
	sum := m.Digest()
	err = s.propose(ctx, &api.Entry{Body: &api.Entry_DataCommit{DataCommit: &api.DataCommit{ManifestDigest: sum[:], Deletions: set.DeletionCount, Place: location.PathOrURL}}})
	// The Raft log's version is too old for datasets that are read in place.
	if status.Code(err) == codes.FailedPrecondition {
		reply.Declined = status.Convert(err).Message()
		return reply, nil
	} else if err != nil {
		return nil, err
	}
	s.log.Info("data set is read in place", zap.String("data", m.Name), zap.String("path", location.PathOrURL))
	return reply, s.shards.copyDatasetLocationsFromFSM()
}

// openAndProbeLocation opens a shared folder or S3 prefix, and checks that the first shard of the
// dataset m can be read there.
func (s externalDatasetService) openAndProbeLocation(ctx context.Context, m core.Manifest, locationName string) (*place.DatasetLocation, error) {
	location, err := s.cfg.allowedDatasetLocations.Open(locationName)
	if err != nil {
		return nil, err
	}
	ctx, cancel := withEarlierDeadline(ctx)
	defer cancel()
	if _, err = location.ReadShard(ctx, m.Shards[0].Digest()); errors.Is(err, context.DeadlineExceeded) {
		err = fmt.Errorf("%s does not answer in time: check the network", location.PathOrURL)
	}
	return location, err
}

// storeManifestOnQuorum returns once this coordinator and a quorum of the coordinators have stored a
// dataset's manifest.
func (s externalDatasetService) storeManifestOnQuorum(ctx context.Context, m core.Manifest, deletionCount uint64) error {
	if err := s.storage.checkQuorumDiskSpace(ctx, "a new job", 0); err != nil {
		return err
	}
	request := &api.StoreManifestRequest{Manifest: m.Canonical(), Deletions: deletionCount}
	if _, err := s.shards.StoreManifest(ctx, request); err != nil {
		return err
	}
	return s.shards.callAllAndAwaitQuorum(ctx, client.ManifestLimit(quorumWriteTimeout, request.Manifest), "the manifest is stored", "start the coordinators that are missing and submit again",
		func(ctx context.Context, c peerStoreClient) error {
			_, err := c.StoreManifest(ctx, request)
			return err
		})
}

// copyDatasetLocationsFromFSM copies each dataset's location, a shared folder or S3 prefix, from the FSM to
// the local shard store.
func (s *shardService) copyDatasetLocationsFromFSM() (err error) {
	s.locationSyncMu.Lock()
	defer s.locationSyncMu.Unlock()
	for sum, set := range s.replica.FSM().Datasets() {
		err = errors.Join(err, s.store.SetExternalLocation(sum, set.ExternalLocation))
	}
	return err
}

// isExternalDataset reports whether a dataset's shards are read from a shared folder or S3 prefix, instead
// of being stored on the coordinators.
func (s *shardService) isExternalDataset(manifest digest.Sum) bool {
	return s.replica.FSM().Datasets()[manifest].ExternalLocation != ""
}

// withEarlierDeadline returns a context that expires after nine tenths of the time that ctx has left. A
// handler can then tell its client what was slow, before the client's own deadline expires.
func withEarlierDeadline(ctx context.Context) (context.Context, context.CancelFunc) {
	if end, has := ctx.Deadline(); has {
		return context.WithTimeout(ctx, time.Until(end)*9/10)
	}
	return context.WithCancel(ctx)
}
