package coordinator

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"convoy/api"
	"convoy/client"
	"convoy/digest"
	"convoy/internal/system/host"
	"convoy/job"
)

// jobService answers the calls of api.Jobs. The forwarder brings those in leaderCalls to the
// leader.
type jobService struct {
	api.UnimplementedJobsServer
	api.UnimplementedExperimentsServer
	*node
	shards   *shardService
	storage  *storageService
	oneSweep sync.Mutex // the log collects the parts of one sweep at a time
}

func (s *jobService) Status(_ context.Context, req *api.JobRequest) (*api.JobStatus, error) {
	return s.job(req.GetJob())
}

func (s *jobService) Pause(ctx context.Context, req *api.TurnRequest) (*api.JobStatus, error) {
	j, turn, err := s.turn(req, "paused")
	if err != nil || turn != j.GetTurn() || onHold(j) {
		return j, err
	}
	return s.decide(ctx, j, &api.Entry{Body: &api.Entry_JobPause{JobPause: &api.JobPause{Job: j.GetJob(), Turn: turn}}})
}

func (s *jobService) Resume(ctx context.Context, req *api.TurnRequest) (*api.JobStatus, error) {
	j, turn, err := s.turn(req, "resumed")
	if err != nil || turn != j.GetTurn() || !onHold(j) {
		return j, err
	}
	return s.decide(ctx, j, &api.Entry{Body: &api.Entry_JobResume{JobResume: &api.JobResume{Job: j.GetJob(), Turn: turn}}})
}

// turn finds the job to pause or resume, and the turn at which the user decided that.
func (s *jobService) turn(req *api.TurnRequest, what string) (j *api.JobStatus, turn uint64, err error) {
	if j, err = s.job(req.GetJob()); err != nil {
		return nil, 0, err
	}
	if j.GetPhase().Ended() {
		return nil, 0, status.Errorf(codes.FailedPrecondition, "job %s has ended and cannot be %s: submit it again to train once more", j.GetJob(), what)
	}
	turn = j.GetTurn()
	if req.Turn != nil {
		turn = req.GetTurn()
	}
	return j, turn, nil
}

// onHold reports whether a job is paused or pausing.
func onHold(j *api.JobStatus) bool {
	return j.GetPhase() == api.Phase_PHASE_PAUSED || j.GetPhase() == api.Phase_PHASE_PAUSING
}

// decide writes a decision about a job to the log, and returns the job's new status. An
// ending job takes no more decisions, so decide waits for its end, as long as the call allows.
func (s *jobService) decide(ctx context.Context, j *api.JobStatus, e *api.Entry) (*api.JobStatus, error) {
	if err := s.propose(ctx, e); err != nil {
		return nil, err
	}
	if _, err := s.awaitEnds(ctx, j.GetJob()); err != nil {
		return nil, err
	}
	return s.job(j.GetJob())
}

// MissingShards lists the shards that fewer than a majority have. A coordinator that does
// not answer counts as having none.
func (s *jobService) MissingShards(ctx context.Context, req *api.MissingShardsRequest) (*api.MissingShardsResponse, error) {
	m, err := parseManifest(req.GetManifest())
	if err != nil || m.Builtin() {
		return &api.MissingShardsResponse{}, err
	}
	holders := map[digest.Sum]int{}
	for _, a := range askAll(ctx, s.shards, client.ManifestLimit(askLimit, req.GetManifest()), func(ctx context.Context, c storeClient) (*api.MissingShardsResponse, error) {
		return c.Lacking(ctx, req)
	}, nil) {
		if a.err != nil || !a.Voter {
			continue
		}
		skip := map[digest.Sum]bool{} // lacking there, or counted
		for _, b := range a.value.GetSha256() {
			if sum, ok := digest.FromBytes(b); ok {
				skip[sum] = true
			}
		}
		for _, shard := range m.Shards {
			if sum := shard.Digest(); !skip[sum] {
				skip[sum] = true
				holders[sum]++
			}
		}
	}
	reply := &api.MissingShardsResponse{Placed: s.shards.placed(m.Digest())}
	need := s.majority()
	var missing int64 // bytes
	for _, shard := range m.Shards {
		if sum := shard.Digest(); holders[sum] < need {
			holders[sum] = need // listed once
			missing += int64(shard.Bytes)
			reply.Sha256 = append(reply.Sha256, sum[:])
		}
	}
	if missing > 0 { // refuse an upload before its first shard
		err = s.storage.hasSpace(ctx, fmt.Sprintf("%s of %s", host.Bytes(missing), m.Title()), missing)
	}
	return reply, err
}

func (s *jobService) PutShard(ctx context.Context, req *api.PutShardRequest) (*api.PutShardResponse, error) {
	if _, err := checkShard(req); err != nil {
		return nil, err
	}
	if err := s.shards.putOnMajority(ctx, nil, req); err != nil {
		return nil, err
	}
	return &api.PutShardResponse{}, nil
}

// Label changes a job's tags and notes. It writes no entry if they would stay the same.
func (s *jobService) Label(ctx context.Context, req *api.JobLabel) (*api.JobStatus, error) {
	if err := cmp.Or(job.Metadata{Tags: req.Add}.Check(), job.Metadata{Tags: req.Remove}.Check()); err != nil {
		return nil, invalid(err)
	}
	j, err := s.job(req.GetJob())
	// The log drops an entry if another one has used up the job's tags, so look again after it.
	for proposed := false; err == nil; proposed = true {
		want := job.Metadata{Tags: j.Tags, Notes: j.Notes}.With(req.Add, req.Remove, req.Notes)
		if err := want.Check(); err != nil {
			return nil, invalid(err)
		}
		if proposed || slices.Equal(want.Tags, j.Tags) && want.Notes == j.Notes {
			return j, nil
		}
		j, err = s.decide(ctx, j, &api.Entry{Body: &api.Entry_JobLabel{JobLabel: req}})
	}
	return nil, err
}
