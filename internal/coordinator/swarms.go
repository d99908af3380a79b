package coordinator

import (
	"context"
	"maps"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"convoy/api"
	"convoy/digest"
	"convoy/internal/cluster/bus"
	"convoy/internal/cluster/metrics"
	"convoy/internal/cluster/swarm"
)

const (
	// maxWorkerAddressBytes limits the length of the host:port that a worker announces to its peers. It
	// is enough for the longest DNS name and a port.
	maxWorkerAddressBytes = 260
	// teacherSwarmIdleTimeout is how long the swarm that distributes a teacher model is cached after
	// the last worker joined it. By then no worker is left in the swarm to serve the model to others.
	teacherSwarmIdleTimeout = time.Minute
)

// swarmService implements the gRPC service api.SwarmsServer. In a swarm, workers download data from each
// other, as in BitTorrent, which relieves the coordinator's network link. There are swarms for training
// states, cached features and teacher models.
type swarmService struct {
	api.UnimplementedSwarmsServer
	*serviceBase
	features *featureCacheService

	mu            sync.Mutex                  // guards teacherSwarms
	teacherSwarms map[digest.Sum]teacherSwarm // keyed by the digest of the teacher model's manifest
}

// teacherSwarm is the cached swarm in which workers download one teacher model from each other.
type teacherSwarm struct {
	*swarm.Swarm
	lastJoinedAt time.Time
}

func newSwarmService(base *serviceBase, features *featureCacheService) *swarmService {
	return &swarmService{serviceBase: base, features: features, teacherSwarms: map[digest.Sum]teacherSwarm{}}
}

func (s *swarmService) JoinSwarm(stream swarm.JoinStream) error {
	first, err := stream.Recv()
	if err != nil {
		return err
	}
	wanted := first.GetWanted()
	if bus.CheckName(wanted.GetWorker()) != nil || len(wanted.Address) > maxWorkerAddressBytes {
		return status.Error(codes.InvalidArgument, "the first request must name a worker, with its address or none")
	}
	if who := callerIdentity(stream.Context()); who.Role != "" && !who.Works(wanted.Worker) {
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
	found, metricLabel, err := s.findSwarm(ctx, wanted)
	if err != nil {
		return err
	}
	return found.Serve(ctx, stream, swarm.Source{WorkerID: wanted.Worker, Address: wanted.Address}, func(bytes int) { s.cfg.Metrics.CountSentBytes(metricLabel, bytes) })
}

// findSwarm returns the swarm that a worker asks to join, and the label under which the metrics count
// its traffic. The swarm stays valid until ctx ends.
func (s *swarmService) findSwarm(ctx context.Context, wanted *api.SwarmWanted) (found *swarm.Swarm, metricLabel string, err error) {
	switch {
	case wanted.Teacher:
		found, err = s.getOrCreateTeacherSwarm(wanted.Job)
		return found, metrics.LabelTeacherModel, err
	case wanted.Features != 0:
		if found = s.features.cache.SwarmForSession(wanted.Features); found == nil {
			err = status.Errorf(codes.FailedPrecondition, "coordinator %s has no such pass", s.cfg.ID)
		}
		return found, metrics.LabelCachedFeatures, err
	}
	found, err = s.replica.TrainStateSwarm(ctx, wanted.Job)
	return found, metrics.LabelTrainState, err
}

// getOrCreateTeacherSwarm returns the swarm in which workers download a job's teacher model from each
// other. The pieces that they exchange are the model's shards in this coordinator's store.
func (s *swarmService) getOrCreateTeacherSwarm(jobID string) (*swarm.Swarm, error) {
	errNoTeacher := status.Errorf(codes.FailedPrecondition, "coordinator %s has no teacher of job %.80q: ask another one", s.cfg.ID, jobID)
	record, store := s.replica.FSM().Job(jobID), s.features.shards.store
	if record == nil {
		return nil, errNoTeacher
	}
	r, err := s.replica.FSM().Recipe(record)
	if err != nil || !r.Taught() {
		return nil, errNoTeacher
	}
	sum, err := digest.Parse(r.Teacher.Loaded.Manifest)
	if err != nil {
		return nil, errNoTeacher
	}
	m, err := store.Manifest(sum)
	if err != nil {
		return nil, errNoTeacher
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.teacherSwarms, func(_ digest.Sum, t teacherSwarm) bool { return time.Since(t.lastJoinedAt) > teacherSwarmIdleTimeout })
	found := s.teacherSwarms[sum].Swarm
	if found == nil {
		found = swarm.New(&api.SwarmHead{Name: "blob " + sum.String()}, func(piece int) ([]byte, error) { return store.Get(m.Shards[piece].Digest()) })
		for _, shard := range m.Shards {
			found.AddPiece(shard.Digest(), shard.Bytes)
		}
		found.Seal(nil)
	}
	s.teacherSwarms[sum] = teacherSwarm{found, time.Now()}
	return found, nil
}
