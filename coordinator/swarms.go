package coordinator

import (
	"context"
	"maps"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"convoy/api"
	"convoy/cluster/bus"
	"convoy/cluster/metrics"
	"convoy/cluster/swarm"
	"convoy/digest"
)

const (
	// maxAddress limits the bytes of a worker's address.
	maxAddress = 260
	// forgetTeacher is the time without a newcomer after which a teacher's swarm has no sources left.
	forgetTeacher = time.Minute
)

// swarmService lets workers pass on states, features and teachers.
type swarmService struct {
	api.UnimplementedSwarmsServer
	*node
	features *featureService

	lock     sync.Mutex
	teachers map[digest.Sum]teacherSwarm // by manifest
}

type teacherSwarm struct {
	*swarm.Swarm
	joinedAt time.Time
}

func newSwarmService(n *node, features *featureService) *swarmService {
	return &swarmService{node: n, features: features, teachers: map[digest.Sum]teacherSwarm{}}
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
func (s *swarmService) find(ctx context.Context, wanted *api.SwarmWanted) (found *swarm.Swarm, what string, err error) {
	switch {
	case wanted.Teacher:
		found, err = s.teacher(wanted.Job)
		return found, metrics.Teacher, err
	case wanted.Features != 0:
		if found = s.features.cache.Swarm(wanted.Features); found == nil {
			err = status.Errorf(codes.FailedPrecondition, "coordinator %s has no such pass", s.cfg.ID)
		}
		return found, metrics.Features, err
	}
	found, err = s.replica.StateSwarm(ctx, wanted.Job)
	return found, metrics.State, err
}

// teacher returns the swarm of a job's teacher. Its pieces are the shards in this coordinator's store.
func (s *swarmService) teacher(job string) (*swarm.Swarm, error) {
	lacking := status.Errorf(codes.FailedPrecondition, "coordinator %s has no teacher of job %.80q: ask another one", s.cfg.ID, job)
	record, store := s.replica.FSM().Job(job), s.features.shards.store
	if record == nil {
		return nil, lacking
	}
	r, err := s.replica.FSM().Recipe(record)
	if err != nil || !r.Taught() {
		return nil, lacking
	}
	sum, err := digest.Parse(r.Teacher.Loaded.Manifest)
	if err != nil {
		return nil, lacking
	}
	m, err := store.Manifest(sum)
	if err != nil {
		return nil, lacking
	}
	s.lock.Lock()
	defer s.lock.Unlock()
	maps.DeleteFunc(s.teachers, func(_ digest.Sum, t teacherSwarm) bool { return time.Since(t.joinedAt) > forgetTeacher })
	found := s.teachers[sum].Swarm
	if found == nil {
		found = swarm.New(&api.SwarmHead{Name: "blob " + sum.String()}, func(piece int) ([]byte, error) { return store.Get(m.Shards[piece].Digest()) })
		for _, shard := range m.Shards {
			found.Add(shard.Digest(), shard.Bytes)
		}
		found.Seal(nil)
	}
	s.teachers[sum] = teacherSwarm{found, time.Now()}
	return found, nil
}
