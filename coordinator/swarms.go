package coordinator

import (
	"context"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"convoy/api"
	"convoy/cluster/bus"
	"convoy/cluster/metrics"
	"convoy/cluster/swarm"
)

// maxAddress limits the bytes of a worker's address.
const maxAddress = 260

// swarmService lets workers pass on states, features and teachers.
type swarmService struct {
	api.UnimplementedSwarmsServer
	*node
	features *featureService
}

func (s *swarmService) JoinSwarm(stream swarm.Stream) error {
	first, err := stream.Recv()
	if err != nil {
		return err
	}
	wanted := first.GetWanted()
	if bus.CheckName(wanted.GetWorker()) != nil || len(wanted.Address) > maxAddress {
		return status.Error(codes.InvalidArgument, "the first request must name a worker, with its address or none")
	}
	if who := caller(stream.Context()); who.Role != "" && !who.Works(wanted.Worker) {
		return status.Errorf(codes.PermissionDenied, "the key of %v is not for worker %.80q", who, wanted.Worker)
	}
	ctx, cancel := context.WithCancelCause(stream.Context())
	defer cancel(nil)
	go func() {
		select {
		case <-s.stopping:
			cancel(status.Errorf(codes.Unavailable, "coordinator %s stops", s.cfg.ID))
		case <-ctx.Done():
		}
	}()
	found, what, err := s.find(ctx, wanted)
	if err != nil {
		return err
	}
	return found.Serve(ctx, stream, swarm.Source{Worker: wanted.Worker, Address: wanted.Address}, func(bytes int) { s.cfg.Metrics.Sent(what, bytes) })
}

// find returns a swarm that lasts until ctx ends, and its label in the metrics.
func (s *swarmService) find(ctx context.Context, wanted *api.SwarmWanted) (_ *swarm.Swarm, what string, err error) {
	if wanted.Features != 0 || wanted.Teacher {
		return nil, "", status.Error(codes.Unimplemented, "only states are passed on")
	}
	found, err := s.replica.StateSwarm(ctx, wanted.Job)
	return found, metrics.State, err
}
