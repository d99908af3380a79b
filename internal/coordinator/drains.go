package coordinator

import (
	"context"
	"maps"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"go.uber.org/zap"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"convoy/api"
	"convoy/internal/apitext"
	"convoy/internal/cluster/bus"
)

// These constants keep the Raft entry of a drain small, and its reason short enough for a table.
const (
	maxMachinesPerCall   = 1000
	maxDrainReasonLength = 200 // characters
)

// FindMachines returns the machines that some names mean, also those whose workers are lost.
func (s *jobService) FindMachines(ctx context.Context, req *api.FindMachinesRequest) (*api.Machines, error) {
	if err := checkMachineCount(len(req.GetNames())); err != nil {
		return nil, err
	}
	cluster := s.replica.ClusterStatus(ctx)
	finder := machineFinder{cluster, s.replica.FSM()}
	var machines []string
	for _, name := range req.GetNames() {
		found, err := finder.find(name)
		if err != nil {
			return nil, err
		}
		machines = append(machines, found...)
	}
	return s.describeMachines(machines, cluster.GetWorkers()), nil
}

func checkMachineCount(n int) error {
	if n == 0 || n > maxMachinesPerCall {
		return status.Errorf(codes.InvalidArgument, "%d machines in one call: name from 1 to %d", n, maxMachinesPerCall)
	}
	return nil
}

// describeMachines returns the drains and the live workers of the named machines. workers has the
// statuses of all workers of the cluster.
func (s *jobService) describeMachines(names []string, workers []*api.WorkerStatus) *api.Machines {
	fsm, reply := s.replica.FSM(), &api.Machines{}
	liveWorkersByMachine := map[string][]*api.WorkerStatus{}
	for _, w := range workers {
		if !apitext.IsConnected(w) {
			continue
		}
		liveWorkersByMachine[apitext.MachineOf(w)] = append(liveWorkersByMachine[apitext.MachineOf(w)], w)
		if fsm.DrainOf(apitext.MachineOf(w)) == nil {
			reply.WorkersInService++
		}
	}
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		reply.Machines = append(reply.Machines, &api.MachineStatus{Name: name, Turn: fsm.DrainTurn(name), Drain: fsm.DrainOf(name), Workers: liveWorkersByMachine[name]})
	}
	return reply
}

// ChangeDrains takes machines out of service, or returns them to service. It proposes a Raft entry even
// if no drain changes, so that a delayed earlier request cannot apply afterwards.
func (s *jobService) ChangeDrains(ctx context.Context, req *api.DrainChange) (*api.Machines, error) {
	if err := checkDrainChange(req); err != nil {
		return nil, err
	}
	if err := s.propose(ctx, &api.Entry{Body: &api.Entry_DrainChange{DrainChange: req}}); err != nil {
		return nil, err
	}
	names := slices.Sorted(maps.Keys(req.Turns))
	reply := s.describeMachines(names, s.replica.ClusterStatus(ctx).GetWorkers())
	for _, m := range reply.Machines {
		if drained := m.Drain != nil; drained != req.Drained {
			return nil, status.Errorf(codes.FailedPrecondition, "another command has changed the drain of machine %s in the meantime: see `coordinator cluster status`, and repeat yours if you still want it", m.Name)
		}
	}
	s.log.Info("drains changed", zap.Strings("machines", names), zap.Bool("drained", req.Drained))
	return reply, nil
}

func checkDrainChange(req *api.DrainChange) error {
	if err := checkMachineCount(len(req.GetTurns())); err != nil {
		return err
	}
	for name := range req.Turns {
		if err := bus.CheckName(name); err != nil {
			return status.Errorf(codes.InvalidArgument, "machine's name: %.200v", err)
		}
	}
	if utf8.RuneCountInString(req.Reason) > maxDrainReasonLength || strings.ContainsFunc(req.Reason, unicode.IsControl) {
		return status.Errorf(codes.InvalidArgument, "reason %.40q: want one line of at most %d characters, without control characters", req.Reason, maxDrainReasonLength)
	}
	return nil
}
