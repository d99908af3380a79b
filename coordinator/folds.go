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
	"convoy/data/core"
	"convoy/internal/formats/rundir"
	"convoy/internal/system/platform"
	"convoy/internal/system/sleep"
	"convoy/ps/control"
	"convoy/scoring/folds"
)

const (
	heldOutPiece = 1 << 20                // bytes of an answer
	heldOutPoll  = 200 * time.Millisecond // how long a call waits for the result
	storeAgain   = time.Second            // after a majority could not store a result
)

// foldService evaluates the folds of cross-validations while this coordinator leads, one job at a time. A
// majority stores the held-out predictions as a blob, and the log records their figures. The file in the
// job's folder is a cache of that blob. Before control.FoldsVersion it is the only copy.
type foldService struct {
	api.UnimplementedFoldsServer
	jobs     *jobService
	features *featureService
	wake     chan struct{}

	lock sync.Mutex
	open map[string]*evaluation // by job: those that wait or run, and failures that no call has seen
}

// An evaluation brings one job's file into its folder.
type evaluation struct {
	job    string
	record *api.JobRecord
	folds  atomic.Uint32 // that are done
	ended  chan struct{}
	err    error // set before ended is closed
}

func (e *evaluation) hasEnded() bool {
	select {
	case <-e.ended:
		return true
	default:
		return false
	}
}

func newFoldService(jobs *jobService, features *featureService) *foldService {
	return &foldService{jobs: jobs, features: features, wake: make(chan struct{}, 1), open: map[string]*evaluation{}}
}

func (s *foldService) path(id string) string { return rundir.HeldOutIn(rundir.Job(s.jobs.cfg.Dir, id)) }

func (s *foldService) HeldOut(ctx context.Context, req *api.HeldOutRequest) (*api.HeldOutResponse, error) {
	j, err := s.jobs.job(req.GetJob())
	if err != nil {
		return nil, err
	}
	record := s.jobs.replica.FSM().Job(j.Job)
	if !s.hasModel(record) {
		return nil, status.Errorf(codes.FailedPrecondition, "job %s is not a finished cross-validation: submit it with --folds, and wait for its end", j.Job)
	}
	if reply, err := readPiece(s.path(j.Job), req.GetOffset()); !errors.Is(err, fs.ErrNotExist) {
		return reply, err
	}
	if !s.foldsEnded(j.Job) {
		sleep.For(ctx, heldOutPoll)
		return &api.HeldOutResponse{}, nil
	}
	e := s.ask(record)
	select {
	case <-e.ended:
		s.forget(e) // after an error, the next call tries again
		return &api.HeldOutResponse{Done: e.folds.Load()}, e.err
	case <-time.After(heldOutPoll):
		return &api.HeldOutResponse{Done: e.folds.Load()}, nil
	}
}

// hasModel reports whether a job is a cross-validation whose final model is trained, and that was not cancelled.
func (s *foldService) hasModel(r *api.JobRecord) bool {
	if waits := r.GetTrained() && !r.Phase.Ended(); !waits && r.GetPhase() != api.Phase_PHASE_FINISHED {
		return false
	}
	recipe, err := s.jobs.replica.FSM().Recipe(r)
	return err == nil && recipe.CrossValidates()
}

func (s *foldService) foldsEnded(id string) bool {
	return !slices.ContainsFunc(s.jobs.replica.FSM().Folds(id), func(r *api.JobRecord) bool { return !r.Phase.Ended() })
}

func readPiece(path string, offset uint64) (*api.HeldOutResponse, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	size, err := f.Seek(0, io.SeekEnd)
	content, failed := io.ReadAll(io.NewSectionReader(f, int64(min(offset, uint64(size))), heldOutPiece))
	return &api.HeldOutResponse{Size: uint64(size), Content: content}, errors.Join(err, failed, f.Close())
}

// ask returns a job's open evaluation, or a new one that run will carry out.
func (s *foldService) ask(r *api.JobRecord) *evaluation {
	s.lock.Lock()
	defer s.lock.Unlock()
	id := r.Submit.Job
	if s.open[id] == nil {
		s.open[id] = &evaluation{job: id, record: r, ended: make(chan struct{})}
		select {
		case s.wake <- struct{}{}:
		default:
		}
	}
	return s.open[id]
}

func (s *foldService) forget(e *evaluation) {
	s.lock.Lock()
	defer s.lock.Unlock()
	if s.open[e.job] == e {
		delete(s.open, e.job)
	}
}

// next returns the evaluation to carry out, or nil. Callers come first, and then the newest job, so that
// nobody waits for the jobs of an earlier release.
func (s *foldService) next() *evaluation {
	s.lock.Lock()
	for _, e := range s.open {
		if !e.hasEnded() {
			s.lock.Unlock()
			return e
		}
	}
	s.lock.Unlock()
	if log := s.jobs.replica.FSM(); s.jobs.replica.IsLeader() && log.HasLogVersion(control.FoldsVersion) {
		for _, r := range slices.Backward(log.Unevaluated()) {
			if !s.foldsEnded(r.Submit.Job) {
				continue
			}
			e := s.ask(r)
			if e.hasEnded() { // the log could not take its failure
				s.forget(e)
				e = s.ask(r)
			}
			return e
		}
	}
	return nil
}

// run carries out evaluations until ctx ends.
func (s *foldService) run(ctx context.Context) {
	for ctx.Err() == nil {
		changed := s.jobs.replica.Changed()
		e := s.next()
		if e == nil {
			select {
			case <-changed:
			case <-s.wake:
			case <-ctx.Done():
			}
			continue
		}
		err := s.evaluate(ctx, e)
		if e.err == nil || errors.Is(e.err, errLeaderMoved) {
			s.forget(e)
		}
		close(e.ended)
		if err != nil && ctx.Err() == nil {
			s.jobs.seldom.Warn("the result of the folds is not stored yet, trying again", zap.String("job", e.job), zap.Error(err))
			sleep.For(ctx, storeAgain)
		}
	}
}

// evaluate sets e.err if the job has no result, and records either in the log. It returns an error if that
// must be tried again. It stops if the leadership or the job ends.
func (s *foldService) evaluate(ctx context.Context, e *evaluation) error {
	log := s.jobs.replica.FSM()
	ctx, stop := s.jobs.while(ctx, func() bool {
		r := log.Job(e.job)
		return s.jobs.replica.IsLeader() && r != nil && (!r.Phase.Ended() || r.Phase == api.Phase_PHASE_FINISHED)
	})
	defer stop()
	stored := log.Job(e.job).GetCrossValidation()
	content, err := s.content(ctx, e, stored)
	switch {
	case ctx.Err() != nil:
		e.err = errLeaderMoved
		return nil
	case err != nil:
		e.err = status.Errorf(codes.FailedPrecondition, "the held-out predictions of job %s: %v", e.job, err)
	}
	switch {
	case stored.GetManifest() != "" || !log.HasLogVersion(control.FoldsVersion):
		return nil
	case err != nil:
		return s.recordProblem(ctx, e.job, err)
	}
	return s.store(ctx, e.job, content)
}

// content returns a job's predictions: from its folder, from the stored result, or by computing them. It
// leaves them in the folder.
func (s *foldService) content(ctx context.Context, e *evaluation, stored *api.CrossValidation) ([]byte, error) {
	path := s.path(e.job)
	content, err := os.ReadFile(path)
	if err == nil {
		if _, damaged := folds.Parse(content); damaged == nil {
			return content, nil
		}
	}
	if stored.GetManifest() != "" {
		content, err = s.load(ctx, stored)
	} else {
		content, err = s.compute(ctx, e)
	}
	if err == nil {
		err = os.MkdirAll(filepath.Dir(path), 0o755)
	}
	if err != nil {
		return nil, err
	}
	return content, platform.WriteFile(path, content, 0o644)
}

func (s *foldService) load(ctx context.Context, stored *api.CrossValidation) (content []byte, _ error) {
	blob, err := s.blob(ctx, stored.Manifest)
	if err != nil {
		return nil, err
	}
	err = blob.Read(1, int(stored.Bytes), func(_, _ int, page []byte) { content = append(content, page...) })
	return content, err
}

// store brings a job's predictions to a majority, and records them with their figures.
func (s *foldService) store(ctx context.Context, id string, content []byte) error {
	h, err := folds.Parse(content)
	if err != nil {
		return s.recordProblem(ctx, id, err)
	}
	blob, err := core.NewBlob(content)
	if err != nil {
		return err
	}
	m, result := blob.Manifest(), h.Pooled()
	result.Manifest, result.Bytes = m.Digest().String(), uint64(len(content))
	deletions := s.jobs.replica.FSM().Sets()[m.Digest()].Deletions
	if err := s.jobs.shards.keepManifest(m, deletions); err != nil { // it protects the shards that follow
		return err
	}
	if err := s.jobs.shards.store.PutBlob(blob); err != nil {
		return err
	}
	commit, err := s.jobs.spread(ctx, m, deletions)
	if err != nil {
		return err
	}
	return s.record(ctx, &api.JobCrossValidated{Job: id, Result: result, Predictions: commit})
}

func (s *foldService) recordProblem(ctx context.Context, id string, problem error) error {
	return s.record(ctx, &api.JobCrossValidated{Job: id, Result: &api.CrossValidation{Problem: strings.ToValidUTF8(problem.Error(), "?")}})
}

func (s *foldService) record(ctx context.Context, e *api.JobCrossValidated) error {
	return s.jobs.propose(ctx, &api.Entry{Body: &api.Entry_JobCrossValidated{JobCrossValidated: e}})
}
