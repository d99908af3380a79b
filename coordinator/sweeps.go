package coordinator

import (
	"context"
	"slices"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"convoy/api"
	"convoy/job/query"
)

// sweepsInPage is the most sweeps in one answer to ListSweeps.
const sweepsInPage = 100

func (s *jobService) Sweep(_ context.Context, req *api.SweepRequest) (*api.SweepRecord, error) {
	return s.sweep(req.GetSweep())
}

// sweep finds a sweep by its ID, or by a name or the beginning of an ID that no other one has.
func (s *node) sweep(name string) (*api.SweepRecord, error) {
	if r := s.replica.FSM().Sweep(name); r != nil {
		return r, nil
	}
	fits := slices.DeleteFunc(s.replica.FSM().Sweeps(), func(r *api.SweepRecord) bool {
		return name == "" || r.Plan.GetName() != name && !strings.HasPrefix(r.Sweep, name)
	})
	switch len(fits) {
	case 0:
		return nil, status.Errorf(codes.NotFound, "there is no sweep %.80q: `coordinator job sweep list` shows the sweeps", name)
	case 1:
		return fits[0], nil
	}
	return nil, status.Errorf(codes.NotFound, "%q matches %d sweeps, of which %s is the newest: type more of the id", name, len(fits), fits[len(fits)-1].Sweep)
}

// WatchSweep is Watch for a sweep.
func (s *jobService) WatchSweep(req *api.SweepRequest, ss grpc.ServerStreamingServer[api.SweepRecord]) error {
	name := req.GetSweep()
	return watch(s.node, ss, func() (*api.SweepRecord, bool, error) {
		r, err := s.sweep(name)
		name = r.GetSweep() // a later sweep may get the same name
		return r, r.GetEnded(), err
	})
}

func (s *jobService) ListSweeps(_ context.Context, req *api.ListSweepsRequest) (*api.ListSweepsResponse, error) {
	page := &api.ListSweepsResponse{}
	for _, r := range slices.Backward(s.replica.FSM().Sweeps()) {
		if req.GetBefore() > 0 && r.Number >= req.GetBefore() {
			continue
		}
		if page.More = len(page.Sweeps) == sweepsInPage; page.More {
			break
		}
		page.Sweeps = append(page.Sweeps, query.Summary(r))
	}
	return page, nil
}
