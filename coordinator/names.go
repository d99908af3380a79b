package coordinator

import (
	"context"
	"fmt"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"convoy/api"
	"convoy/data/core"
	"convoy/digest"
	"convoy/internal/system/coalesce"
	"convoy/internal/system/disk"
)

// The file names of a set's examples are not in the log, and no job needs them. So they follow
// the job's submission to a majority of the coordinators, and the others ask for them.

func (s *shardService) PutNames(ctx context.Context, list *api.NameList) (*api.PutNamesResponse, error) {
	if _, err := s.StoreNames(ctx, list); err != nil { // to refuse a bad list as such
		return nil, err
	}
	return &api.PutNamesResponse{}, s.onMajority(ctx, askLimit, "the file names are stored", "submit a job with the data set again", func(ctx context.Context, c storeClient) error {
		_, err := c.StoreNames(ctx, list)
		return err
	})
}

// StoreNames needs the set's manifest, to check the list. The list is removed with it.
func (s *shardService) StoreNames(_ context.Context, req *api.NameList) (*api.PutNamesResponse, error) {
	sum, err := sumOf(req.GetDigest())
	if err != nil {
		return nil, err
	}
	if d := s.space(); short(d, int64(len(req.GetPacked()))) {
		return nil, status.Errorf(codes.ResourceExhausted, "%s: %s", shortage(d), disk.Advice)
	}
	s.removing.RLock()
	defer s.removing.RUnlock()
	m, err := s.store.Manifest(sum)
	if err != nil {
		return nil, s.missing(err)
	}
	if err := m.CheckNames(req.GetPacked()); err != nil {
		return nil, invalid(err)
	}
	if err := s.store.PutPackedNames(sum, req.GetPacked()); err != nil {
		return nil, s.unwritable(err)
	}
	return &api.PutNamesResponse{}, nil
}

func (s *shardService) FetchNames(_ context.Context, req *api.FetchNamesRequest) (*api.NameList, error) {
	sum, err := sumOf(req.GetDigest())
	if err != nil {
		return nil, err
	}
	if n := s.store.NamesBytes(sum); n == 0 || n > core.MaxNamesBytes {
		return nil, status.Errorf(codes.NotFound, "coordinator %s has no file names of data set %.12s", s.cfg.ID, sum)
	}
	packed, err := s.store.PackedNames(sum)
	if err != nil {
		return nil, s.missing(err)
	}
	return &api.NameList{Digest: sum[:], Packed: packed}, nil
}

// longestNamesPause bounds the time between two questions for the names of a set.
const longestNamesPause = 10 * time.Minute

// completeNames copies the lists that are missing here from other coordinators, until ctx ends.
// For each set it asks half as often each time.
func (s *shardService) completeNames(ctx context.Context) {
	type search struct{ since, next time.Time }
	var searches map[digest.Sum]search
	for s.pause(ctx, coalesce.Until(time.Now(), coalesce.Period)) == nil {
		old := searches
		searches = map[digest.Sum]search{}
		for _, sum := range s.committedSets() {
			at, known := old[sum]
			if !known {
				at.since = time.Now()
			}
			if time.Now().After(at.next) {
				_ = s.fetchNames(ctx, sum) // a set need not have names
				at.next = time.Now().Add(min(time.Since(at.since), longestNamesPause))
			}
			searches[sum] = at
		}
	}
}

// fetchNames copies a set's list from another coordinator, unless this one has it.
func (s *shardService) fetchNames(ctx context.Context, sum digest.Sum) error {
	if s.store.NamesBytes(sum) > 0 {
		return nil
	}
	return s.fromOthers(ctx, fmt.Sprintf("the file names of %.8s", sum), func(ctx context.Context, c storeClient) error {
		list, err := c.FetchNames(ctx, &api.FetchNamesRequest{Digest: sum[:]})
		if err != nil {
			return err
		}
		_, err = s.StoreNames(ctx, &api.NameList{Digest: sum[:], Packed: list.GetPacked()})
		return err
	})
}
