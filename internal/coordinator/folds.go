package coordinator

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"convoy/api"
	"convoy/internal/data/core"
	"convoy/internal/evaluate/crossval"
	"convoy/internal/formats/rundir"
	"convoy/internal/system/bounded"
	"convoy/internal/system/platform"
	"convoy/internal/system/sleep"
)

const (
	// maxHeldOutPredictionChunkBytes limits the part of the predictions file that one HeldOut response
	// carries. It keeps the response well below gRPC's message limit.
	maxHeldOutPredictionChunkBytes = 1 << 20
	// heldOutPredictionsLongPollTime is how long a HeldOut call waits for the predictions before it returns only
	// the progress. It sets the rate at which a client polls.
	heldOutPredictionsLongPollTime = 200 * time.Millisecond
	// crossValidationCommitRetryDelay is the wait after a quorum failed to store a cross-validation's result. It
	// keeps the retries from spinning while coordinators are down.
	crossValidationCommitRetryDelay = time.Second
)

// crossValidationService implements the gRPC service api.FoldsServer. On the leader, it computes the
// held-out predictions of each finished cross-validation, one job at a time, in the goroutine of
// runPredictionTasks.
//
// A quorum stores the predictions as a content-addressed blob, and the Raft log records their metrics.
// The predictions file in the job's folder is a cache of that blob.
type crossValidationService struct {
	api.UnimplementedFoldsServer
	jobs     *jobService
	features *featureCacheService
	wakeup   chan struct{}

	mu sync.Mutex // guards predictionTasksByJob
	// predictionTasksByJob holds the evaluations that are queued or running, and the failed evaluations
	// whose error no client has received yet.
	predictionTasksByJob map[string]*heldOutPredictionTask
}

// A heldOutPredictionTask is the task of loading or computing the held-out predictions of one
// cross-validation job, and of writing them to the job's folder.
type heldOutPredictionTask struct {
	jobID              string
	jobRecord          *api.JobRecord
	evaluatedFoldCount atomic.Uint32 // how many folds have been evaluated so far
	done               chan struct{}
	err                error // the evaluation's error; read it only after done is closed
}

func (e *heldOutPredictionTask) isDone() bool {
	select {
	case <-e.done:
		return true
	default:
		return false
	}
}

func newCrossValidationService(jobs *jobService, features *featureCacheService) *crossValidationService {
	return &crossValidationService{jobs: jobs, features: features, wakeup: make(chan struct{}, 1), predictionTasksByJob: map[string]*heldOutPredictionTask{}}
}

func (s *crossValidationService) predictionsPath(jobID string) string {
	return rundir.HeldOutIn(rundir.Job(s.jobs.cfg.Dir, jobID))
}

func (s *crossValidationService) HeldOut(ctx context.Context, req *api.HeldOutRequest) (*api.HeldOutResponse, error) {
	j, err := s.jobs.jobStatus(req.GetJob())
	if err != nil {
		return nil, err
	}
	record := s.jobs.replica.FSM().Job(j.Job)
	if !s.hasTrainedFinalModel(record) {
		return nil, status.Errorf(codes.FailedPrecondition, "job %s is not a finished cross-validation: submit it with --folds, and wait for its end", j.Job)
	}
	if reply, err := readPredictionsFileChunk(s.predictionsPath(j.Job), req.GetOffset()); !errors.Is(err, fs.ErrNotExist) {
		return reply, err
	}
	if !s.allFoldJobsEnded(j.Job) {
		sleep.For(ctx, heldOutPredictionsLongPollTime)
		return &api.HeldOutResponse{}, nil
	}
	e := s.getOrQueuePredictionTask(record)
	select {
	case <-e.done:
		s.dropPredictionTask(e) // if the evaluation failed, the next call starts a new one
		return &api.HeldOutResponse{Done: e.evaluatedFoldCount.Load()}, e.err
	case <-time.After(heldOutPredictionsLongPollTime):
		return &api.HeldOutResponse{Done: e.evaluatedFoldCount.Load()}, nil
	}
}

// hasTrainedFinalModel reports whether a job is a cross-validation that has trained its final model,
// and was not cancelled.
func (s *crossValidationService) hasTrainedFinalModel(r *api.JobRecord) bool {
	if waits := r.GetTrained() && !r.Phase.Ended(); !waits && r.GetPhase() != api.Phase_PHASE_FINISHED {
		return false
	}
	recipe, err := s.jobs.replica.FSM().Recipe(r)
	return err == nil && recipe.CrossValidates()
}

func (s *crossValidationService) allFoldJobsEnded(jobID string) bool {
	return !slices.ContainsFunc(s.jobs.replica.FSM().FoldJobs(jobID), func(r *api.JobRecord) bool { return !r.Phase.Ended() })
}

func readPredictionsFileChunk(path string, offset uint64) (*api.HeldOutResponse, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	size, err := f.Seek(0, io.SeekEnd)
	content, failed := io.ReadAll(io.NewSectionReader(f, int64(min(offset, uint64(size))), maxHeldOutPredictionChunkBytes))
	return &api.HeldOutResponse{Size: uint64(size), Content: content}, errors.Join(err, failed, f.Close())
}

// getOrQueuePredictionTask returns the pending evaluation of a job's folds. If there is none, it queues a
// new evaluation for runPredictionTasks.
func (s *crossValidationService) getOrQueuePredictionTask(r *api.JobRecord) *heldOutPredictionTask {
	s.mu.Lock()
	defer s.mu.Unlock()
	jobID := r.Submit.Job
	if s.predictionTasksByJob[jobID] == nil {
		s.predictionTasksByJob[jobID] = &heldOutPredictionTask{jobID: jobID, jobRecord: r, done: make(chan struct{})}
		select {
		case s.wakeup <- struct{}{}:
		default:
		}
	}
	return s.predictionTasksByJob[jobID]
}

func (s *crossValidationService) dropPredictionTask(e *heldOutPredictionTask) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.predictionTasksByJob[e.jobID] == e {
		delete(s.predictionTasksByJob, e.jobID)
	}
}

// nextPredictionTask returns the evaluation to run next, or nil. Evaluations that clients have requested
// come first. The other unevaluated jobs follow newest first, so that a recent job does not wait behind
// a backlog that an older release has left.
func (s *crossValidationService) nextPredictionTask() *heldOutPredictionTask {
	s.mu.Lock()
	for _, e := range s.predictionTasksByJob {
		if !e.isDone() {
			s.mu.Unlock()
			return e
		}
	}
	s.mu.Unlock()
	if fsm := s.jobs.replica.FSM(); s.jobs.replica.IsLeader() {
		for _, r := range slices.Backward(fsm.JobsAwaitingFoldEvaluation()) {
			if !s.allFoldJobsEnded(r.Submit.Job) {
				continue
			}
			e := s.getOrQueuePredictionTask(r)
			// An earlier evaluation failed, and its failure did not reach the Raft log. Start again.
			if e.isDone() {
				s.dropPredictionTask(e)
				e = s.getOrQueuePredictionTask(r)
			}
			return e
		}
	}
	return nil
}

// runPredictionTasks evaluates the folds of cross-validations, one job at a time, until ctx ends.
func (s *crossValidationService) runPredictionTasks(ctx context.Context) {
	for ctx.Err() == nil {
		changed := s.jobs.replica.Changed()
		e := s.nextPredictionTask()
		if e == nil {
			select {
			case <-changed:
			case <-s.wakeup:
			case <-ctx.Done():
			}
			continue
		}
		err := s.evaluateAndCommit(ctx, e)
		if e.err == nil || errors.Is(e.err, errLeaderMoved) {
			s.dropPredictionTask(e)
		}
		close(e.done)
		if err != nil && ctx.Err() == nil {
			s.jobs.rateLimitedLog.Warn("the result of the folds is not stored yet, trying again", zap.String("job", e.jobID), zap.Error(err))
			sleep.For(ctx, crossValidationCommitRetryDelay)
		}
	}
}

// evaluateAndCommit obtains a job's held-out predictions, and records the result or the failure in the
// Raft log. It sets e.err if the predictions cannot be obtained. It returns an error only if the
// recording failed and must be retried. It stops early if this coordinator loses leadership, or if the
// job is deleted or ends without success.
func (s *crossValidationService) evaluateAndCommit(ctx context.Context, e *heldOutPredictionTask) error {
	fsm := s.jobs.replica.FSM()
	ctx, stop := s.jobs.contextWhile(ctx, func() bool {
		r := fsm.Job(e.jobID)
		if !s.jobs.replica.IsLeader() || r == nil {
			return false
		}
		return !r.Phase.Ended() || r.Phase == api.Phase_PHASE_FINISHED
	})
	defer stop()
	stored := fsm.Job(e.jobID).GetCrossValidation()
	content, err := s.loadOrComputePredictions(ctx, e, stored)
	switch {
	case ctx.Err() != nil:
		e.err = errLeaderMoved
		return nil
	case err != nil:
		e.err = status.Errorf(codes.FailedPrecondition, "the held-out predictions of job %s: %v", e.jobID, err)
	}
	switch {
	case stored.GetManifest() != "":
		return nil
	case err != nil:
		return s.proposeFailure(ctx, e.jobID, err)
	}
	return s.replicatePredictions(ctx, e.jobID, content)
}

// loadOrComputePredictions returns a job's held-out predictions. It reads the file in the job's folder
// if that is intact. Otherwise it loads the replicated copy or computes the predictions, and writes the
// file.
func (s *crossValidationService) loadOrComputePredictions(ctx context.Context, e *heldOutPredictionTask, stored *api.CrossValidation) ([]byte, error) {
	path := s.predictionsPath(e.jobID)
	content, err := bounded.ReadFile(path, bounded.Large())
	if err == nil {
		if _, damaged := crossval.ParseHeldOut(content); damaged == nil {
			return content, nil
		}
	}
	if stored.GetManifest() != "" {
		content, err = s.loadStoredPredictions(ctx, stored)
	} else {
		content, err = s.computePredictionsJSON(ctx, e)
	}
	if err == nil {
		err = os.MkdirAll(filepath.Dir(path), 0o755)
	}
	if err != nil {
		return nil, err
	}
	return content, platform.WriteFile(path, content, 0o644)
}

func (s *crossValidationService) loadStoredPredictions(ctx context.Context, stored *api.CrossValidation) (content []byte, _ error) {
	blob, err := s.openBlob(ctx, stored.Manifest)
	if err != nil {
		return nil, err
	}
	err = blob.Read(1, int(stored.Bytes), func(_, _ int, page []byte) { content = append(content, page...) })
	return content, err
}

// replicatePredictions stores a job's held-out predictions on a quorum of the coordinators, and records
// their digest and metrics in the Raft log.
func (s *crossValidationService) replicatePredictions(ctx context.Context, jobID string, content []byte) error {
	h, err := crossval.ParseHeldOut(content)
	if err != nil {
		return s.proposeFailure(ctx, jobID, err)
	}
	blob, err := core.NewBlob(content)
	if err != nil {
		return err
	}
	m, result := blob.Manifest(), h.Pooled()
	result.Manifest, result.Bytes = m.Digest().String(), uint64(len(content))
	deletionCount := s.jobs.replica.FSM().Datasets()[m.Digest()].DeletionCount
	// Store the manifest first, because it protects its shards from garbage collection.
	if err := s.jobs.shards.pinAndStoreManifest(m, deletionCount); err != nil {
		return err
	}
	if err := s.jobs.shards.store.PutBlob(blob); err != nil {
		return err
	}
	commit, err := s.jobs.replicateDataset(ctx, m, deletionCount)
	if err != nil {
		return err
	}
	return s.proposeResult(ctx, &api.JobCrossValidated{Job: jobID, Result: result, Predictions: commit})
}

func (s *crossValidationService) proposeFailure(ctx context.Context, jobID string, problem error) error {
	return s.proposeResult(ctx, &api.JobCrossValidated{Job: jobID, Result: &api.CrossValidation{Problem: strings.ToValidUTF8(problem.Error(), "?")}})
}

func (s *crossValidationService) proposeResult(ctx context.Context, e *api.JobCrossValidated) error {
	return s.jobs.propose(ctx, &api.Entry{Body: &api.Entry_JobCrossValidated{JobCrossValidated: e}})
}
