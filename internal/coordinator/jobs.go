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

// jobService implements the gRPC services api.JobsServer, api.ExperimentsServer and api.ControlsServer.
// leaderForwarder routes the methods in leaderRoutedMethods to the Raft leader before they reach this service.
type jobService struct {
	api.UnimplementedJobsServer
	api.UnimplementedExperimentsServer
	api.UnimplementedControlsServer
	*serviceBase
	shards  *shardService
	storage *storageService
	// sweepSubmitMu serialises the submission of sweeps. A sweep takes several Raft entries, and the
	// FSM assembles only one sweep at a time.
	sweepSubmitMu sync.Mutex
}

func (s *jobService) Status(_ context.Context, req *api.JobRequest) (*api.JobStatus, error) {
	return s.jobStatus(req.GetJob())
}

func (s *jobService) Pause(ctx context.Context, req *api.TurnRequest) (*api.JobStatus, error) {
	j, turn, err := s.findJobAndPauseResumeCount(req, "paused")
	if err != nil || turn != j.GetTurn() || isPausedOrPausing(j) {
		return j, err
	}
	return s.proposeJobChange(ctx, j, &api.Entry{Body: &api.Entry_JobPause{JobPause: &api.JobPause{Job: j.GetJob(), Turn: turn}}})
}

func (s *jobService) Resume(ctx context.Context, req *api.TurnRequest) (*api.JobStatus, error) {
	if r := s.replica.FSM().Job(req.GetJob()); r.GetPhase() == api.Phase_PHASE_FAILED {
		return s.resumeFailedJob(ctx, r, req.Turn)
	}
	j, turn, err := s.findJobAndPauseResumeCount(req, "resumed")
	if err != nil || turn != j.GetTurn() || !isPausedOrPausing(j) {
		return j, err
	}
	return s.proposeJobChange(ctx, j, &api.Entry{Body: &api.Entry_JobResume{JobResume: &api.JobResume{Job: j.GetJob(), Turn: turn}}})
}

// findJobAndPauseResumeCount finds the job to pause or resume. It also returns the job's count of
// pauses and resumes as the client saw it, or the current count if the client sent none. The request
// takes effect only if that count is still current, so a retry cannot undo a later change.
func (s *jobService) findJobAndPauseResumeCount(req *api.TurnRequest, verb string) (j *api.JobStatus, pauseResumeCount uint64, err error) {
	if j, err = s.jobStatus(req.GetJob()); err != nil {
		return nil, 0, err
	}
	if j.GetPhase().Ended() {
		return nil, 0, status.Errorf(codes.FailedPrecondition, "job %s has ended and cannot be %s: submit it again to train once more", j.GetJob(), verb)
	}
	pauseResumeCount = j.GetTurn()
	if req.Turn != nil {
		pauseResumeCount = req.GetTurn()
	}
	return j, pauseResumeCount, nil
}

func isPausedOrPausing(j *api.JobStatus) bool {
	return j.GetPhase() == api.Phase_PHASE_PAUSED || j.GetPhase() == api.Phase_PHASE_PAUSING
}

// proposeJobChange proposes a Raft entry that changes a job, and returns the job's new status. A
// terminating job ignores changes, so proposeJobChange waits for such a job to end, as long as the
// call's deadline allows.
func (s *jobService) proposeJobChange(ctx context.Context, j *api.JobStatus, e *api.Entry) (*api.JobStatus, error) {
	if err := s.propose(ctx, e); err != nil {
		return nil, err
	}
	if _, err := s.waitWhileJobsTerminating(ctx, j.GetJob()); err != nil {
		return nil, err
	}
	return s.jobStatus(j.GetJob())
}

// MissingShards lists the shards of a dataset that the client must upload, because less than a quorum
// of the coordinators stores them. A coordinator that does not respond counts as having no shards.
func (s *jobService) MissingShards(ctx context.Context, req *api.MissingShardsRequest) (*api.MissingShardsResponse, error) {
	m, err := parseManifest(req.GetManifest())
	if err != nil || m.Builtin() {
		return &api.MissingShardsResponse{}, err
	}
	holders := map[digest.Sum]int{}
	for _, a := range callAllMembers(ctx, s.shards, client.ManifestLimit(peerCallTimeout, req.GetManifest()), func(ctx context.Context, c peerStoreClient) (*api.MissingShardsResponse, error) {
		return c.Lacking(ctx, req)
	}, nil) {
		if a.err != nil || !a.Voter {
			continue
		}
		skip := map[digest.Sum]bool{} // shards that this coordinator is missing, or that are counted already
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
	reply := &api.MissingShardsResponse{Placed: s.shards.isExternalDataset(m.Digest())}
	need := s.quorumSize()
	var missing int64 // total bytes of the shards to upload
	for _, shard := range m.Shards {
		if sum := shard.Digest(); holders[sum] < need {
			holders[sum] = need // so that a shard that occurs twice in the manifest is listed once
			missing += int64(shard.Bytes)
			reply.Sha256 = append(reply.Sha256, sum[:])
		}
	}
	if missing > 0 { // if the disks are too full, reject the upload before it starts
		err = s.storage.checkQuorumDiskSpace(ctx, fmt.Sprintf("%s of %s", host.Bytes(missing), m.Title()), missing)
	}
	return reply, err
}

func (s *jobService) PutShard(ctx context.Context, req *api.PutShardRequest) (*api.PutShardResponse, error) {
	if _, err := validateUploadedShard(req); err != nil {
		return nil, err
	}
	if err := s.shards.putShardOnQuorum(ctx, nil, req); err != nil {
		return nil, err
	}
	return &api.PutShardResponse{}, nil
}

// Label changes a job's tags and notes. It proposes no Raft entry if they would stay the same.
func (s *jobService) Label(ctx context.Context, req *api.JobLabel) (*api.JobStatus, error) {
	if err := cmp.Or(job.Metadata{Tags: req.Add}.Check(), job.Metadata{Tags: req.Remove}.Check()); err != nil {
		return nil, invalidArgument(err)
	}
	j, err := s.jobStatus(req.GetJob())
	// The FSM ignores the entry if a concurrent change has brought the job to its limit of tags. So
	// check the request again after proposing it.
	for proposed := false; err == nil; proposed = true {
		want := job.Metadata{Tags: j.Tags, Notes: j.Notes}.With(req.Add, req.Remove, req.Notes)
		if err := want.Check(); err != nil {
			return nil, invalidArgument(err)
		}
		if proposed || slices.Equal(want.Tags, j.Tags) && want.Notes == j.Notes {
			return j, nil
		}
		j, err = s.proposeJobChange(ctx, j, &api.Entry{Body: &api.Entry_JobLabel{JobLabel: req}})
	}
	return nil, err
}
