package coordinator

import (
	"context"
	"slices"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"convoy/api"
	"convoy/internal/job/query"
)

// maxSweepsPerPage limits the sweeps in one ListSweeps response, so that the response stays small
// however many sweeps a cluster has.
const maxSweepsPerPage = 100

func (s *jobService) Sweep(_ context.Context, req *api.SweepRequest) (*api.SweepRecord, error) {
	return s.findSweep(req.GetSweep())
}

// findSweep finds a sweep by its ID, by a unique name, or by a unique prefix of its ID.
func (s *serviceBase) findSweep(name string) (*api.SweepRecord, error) {
	if r := s.replica.FSM().Sweep(name); r != nil {
		return r, nil
	}
	matches := slices.DeleteFunc(s.replica.FSM().Sweeps(), func(r *api.SweepRecord) bool {
		return name == "" || r.Plan.GetName() != name && !strings.HasPrefix(r.Sweep, name)
	})
	switch len(matches) {
	case 0:
		return nil, status.Errorf(codes.NotFound, "there is no sweep %.80q: `coordinator job sweep list` shows the sweeps", name)
	case 1:
		return matches[0], nil
	}
	return nil, status.Errorf(codes.NotFound, "%q matches %d sweeps, of which %s is the newest: type more of the id", name, len(matches), matches[len(matches)-1].Sweep)
}

// WatchSweep streams a sweep's record after every change, until the sweep has ended.
func (s *jobService) WatchSweep(req *api.SweepRequest, ss grpc.ServerStreamingServer[api.SweepRecord]) error {
	name := req.GetSweep()
	return streamChanges(s.serviceBase, ss, func() (*api.SweepRecord, bool, error) {
		r, err := s.findSweep(name)
		name = r.GetSweep() // continue by ID, because a later sweep may get the same name
		return r, r.GetEnded(), err
	})
}

func (s *jobService) ListSweeps(_ context.Context, req *api.ListSweepsRequest) (*api.ListSweepsResponse, error) {
	page := &api.ListSweepsResponse{}
	for _, r := range slices.Backward(s.replica.FSM().Sweeps()) {
		if req.GetBefore() > 0 && r.Number >= req.GetBefore() {
			continue
		}
		if page.More = len(page.Sweeps) == maxSweepsPerPage; page.More {
			break
		}
		page.Sweeps = append(page.Sweeps, query.Summary(r))
	}
	return page, nil
}
