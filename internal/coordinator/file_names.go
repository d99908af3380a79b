package coordinator

import (
	"context"
	"fmt"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"convoy/api"
	"convoy/digest"
	"convoy/internal/data/core"
	"convoy/internal/system/disk"
	"convoy/internal/system/sleep"
)

// The file names of a dataset's examples are not in the Raft log, and training does not need them. So
// the client uploads them to a quorum of the coordinators after it has submitted the job, and the other
// coordinators fetch them in the background.

func (s *shardService) PutNames(ctx context.Context, list *api.NameList) (*api.PutNamesResponse, error) {
	// Store the list locally first, so that a malformed list is reported as such, and not as a quorum
	// failure.
	if _, err := s.StoreNames(ctx, list); err != nil {
		return nil, err
	}
	return &api.PutNamesResponse{}, s.callAllAndAwaitQuorum(ctx, quorumWriteTimeout, "the file names are stored", "submit a job with the data set again", func(ctx context.Context, c peerStoreClient) error {
		_, err := c.StoreNames(ctx, list)
		return err
	})
}

// StoreNames stores the list of a dataset's file names on this coordinator. The dataset's manifest must
// be here already, because the list is checked against it. The list is deleted together with the
// manifest.
func (s *shardService) StoreNames(_ context.Context, req *api.NameList) (*api.PutNamesResponse, error) {
	sum, err := parseDigest(req.GetDigest())
	if err != nil {
		return nil, err
	}
	if d := s.measureDisk(); isLowOnSpace(d, int64(len(req.GetPacked()))) {
		return nil, status.Errorf(codes.ResourceExhausted, "%s: %s", lowSpaceMessage(d), disk.Advice)
	}
	s.fileRemovalMu.RLock()
	defer s.fileRemovalMu.RUnlock()
	m, err := s.store.Manifest(sum)
	if err != nil {
		return nil, s.handleShardReadError(err)
	}
	if err := m.CheckNames(req.GetPacked()); err != nil {
		return nil, invalidArgument(err)
	}
	if err := s.store.PutPackedNames(sum, req.GetPacked()); err != nil {
		return nil, s.statusForWriteError(err)
	}
	return &api.PutNamesResponse{}, nil
}

func (s *shardService) FetchNames(_ context.Context, req *api.FetchNamesRequest) (*api.NameList, error) {
	sum, err := parseDigest(req.GetDigest())
	if err != nil {
		return nil, err
	}
	if n := s.store.NamesBytes(sum); n == 0 || n > core.MaxNamesBytes {
		return nil, status.Errorf(codes.NotFound, "coordinator %s has no file names of data set %.12s", s.cfg.ID, sum)
	}
	packed, err := s.store.PackedNames(sum)
	if err != nil {
		return nil, s.handleShardReadError(err)
	}
	return &api.NameList{Digest: sum[:], Packed: packed}, nil
}

// maxFileNameListFetchBackoff caps the backoff between two attempts to fetch a dataset's file names. Some
// datasets have no file names at all, so the attempts never end and must become rare.
const maxFileNameListFetchBackoff = 10 * time.Minute

// runFileNamesAntiEntropy fetches the datasets' lists of file names that are missing here from other
// coordinators, until ctx ends. It backs off exponentially for each dataset.
func (s *shardService) runFileNamesAntiEntropy(ctx context.Context) {
	type backoff struct{ firstAttemptAt, nextAttemptAt time.Time }
	var backoffs map[digest.Sum]backoff
	for s.sleep(ctx, sleep.UntilTick(time.Now(), sleep.IdleTick)) == nil {
		old := backoffs
		backoffs = map[digest.Sum]backoff{}
		for _, sum := range s.committedDatasets() {
			b, known := old[sum]
			if !known {
				b.firstAttemptAt = time.Now()
			}
			if time.Now().After(b.nextAttemptAt) {
				_ = s.fetchDatasetFileNames(ctx, sum) // a dataset need not have file names
				b.nextAttemptAt = time.Now().Add(min(time.Since(b.firstAttemptAt), maxFileNameListFetchBackoff))
			}
			backoffs[sum] = b
		}
	}
}

// fetchDatasetFileNames copies a dataset's list of file names from another coordinator, unless the list is
// here already.
func (s *shardService) fetchDatasetFileNames(ctx context.Context, manifestDigest digest.Sum) error {
	if s.store.NamesBytes(manifestDigest) > 0 {
		return nil
	}
	return s.fetchFromAnyPeer(ctx, fmt.Sprintf("the file names of %.8s", manifestDigest), func(ctx context.Context, c peerStoreClient) error {
		list, err := c.FetchNames(ctx, &api.FetchNamesRequest{Digest: manifestDigest[:]})
		if err != nil {
			return err
		}
		_, err = s.StoreNames(ctx, &api.NameList{Digest: manifestDigest[:], Packed: list.GetPacked()})
		return err
	})
}
