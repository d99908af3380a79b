package coordinator

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"convoy/api"
	"convoy/cluster/compute"
	"convoy/data/core"
	"convoy/digest"
	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/threads"
	"convoy/internal/system/sleep"
	"convoy/job"
	"convoy/kernels"
	"convoy/scoring"
	"convoy/scoring/folds"
)

// compute returns the content of a job's held-out.json.
func (s *foldService) compute(ctx context.Context, p *evaluation) (_ []byte, err error) {
	defer func() {
		if cause := recover(); cause != nil { // as on a worker, one job must not end the process
			err = fmt.Errorf("panic: %v", cause)
		}
	}()
	cores := threads.Cores()
	if !s.jobs.cfg.InProcess { // other jobs need their leader
		cores = max(1, cores/2)
	}
	pool := kernels.NewPool(cores)
	defer pool.Close()
	h, err := s.predict(ctx, p, pool)
	if err != nil {
		return nil, err
	}
	return json.Marshal(h)
}

// checkFolds returns an error if the job of a fold has not finished.
func (s *foldService) checkFolds(id string, r job.Recipe) error {
	for fold := range r.Data.Folds {
		switch j := s.jobs.replica.FSM().Job(job.FoldID(id, fold)); {
		case j == nil:
			return fmt.Errorf("job %s, which trained fold %d, was deleted: train again", job.FoldID(id, fold), fold+1)
		case j.Phase != api.Phase_PHASE_FINISHED:
			return fmt.Errorf("job %s did not finish fold %d (%s): train again", j.Submit.Job, fold+1, j.Reason)
		}
	}
	return nil
}

func (s *foldService) predict(ctx context.Context, p *evaluation, pool *kernels.Pool) (*folds.HeldOut, error) {
	r, err := s.jobs.replica.FSM().Recipe(p.record)
	if err == nil && folds.NeedJobs(r) {
		err = s.checkFolds(p.job, r)
	}
	if err != nil {
		return nil, err
	}
	shards, done := s.jobs.shards, func() { p.folds.Add(1) }
	m, err := s.manifest(ctx, r.Data.Manifest)
	if err != nil {
		return nil, err
	}
	set, err := scoring.InOrder(m, func(sha digest.Sum) ([]byte, error) { return shards.shard(ctx, sha) }, func() ([]byte, error) { return nil, nil })
	if err != nil {
		return nil, err
	}
	if folds.NeedJobs(r) {
		files := folds.Files{Set: set, Pool: pool, Folds: make([]string, m.Folds)}
		files.Final, err = s.model(ctx, p.job)
		for fold := 0; fold < m.Folds && err == nil; fold++ {
			files.Folds[fold], err = s.model(ctx, job.FoldID(p.job, fold))
		}
		if err != nil {
			return nil, err
		}
		return folds.Predict(ctx, set, files, done)
	}
	weights, err := s.blob(ctx, r.Stored().Manifest)
	if err != nil {
		return nil, err
	}
	heads, err := folds.NewHeads(ctx, r, set, weights, folds.FeatureCache{Fetch: s.cached(p.job, m.Digest())}, pool)
	if err != nil {
		return nil, err
	}
	defer heads.Close()
	return folds.Predict(ctx, set, heads, done)
}

// manifest returns that of a set or a blob, after fetching what this coordinator lacks of it.
func (s *foldService) manifest(ctx context.Context, name string) (core.Manifest, error) {
	sum, err := digest.Parse(name)
	if err != nil {
		return core.Manifest{}, err
	}
	if s.jobs.shards.deletedSet(sum) {
		return core.Manifest{}, errors.New("its data set or its pretrained weights were deleted: train again")
	}
	if err := s.jobs.shards.completeSet(ctx, sum); err != nil {
		return core.Manifest{}, err
	}
	return s.jobs.shards.store.Manifest(sum)
}

// blob opens a stored blob, after fetching what this coordinator lacks of it.
func (s *foldService) blob(ctx context.Context, name string) (*core.Blob, error) {
	m, err := s.manifest(ctx, name)
	if err != nil {
		return nil, err
	}
	return core.OpenBlob(m, func(sha digest.Sum) ([]byte, error) { return s.jobs.shards.shard(ctx, sha) })
}

// model returns the path of a trained job's model. It waits while the replica fetches the file.
func (s *foldService) model(ctx context.Context, id string) (string, error) {
	for began := time.Now(); ; {
		if path, _, here := s.jobs.replica.Checkpoint(id); here {
			return path, nil
		}
		if len(s.jobs.others()) == 0 || time.Since(began) > time.Minute || !sleep.For(ctx, time.Second) {
			return "", fmt.Errorf("coordinator %s does not have the model of job %s: start the other coordinators and ask again, or train again", s.jobs.cfg.ID, id)
		}
	}
}

// cached reads the features that workers have delivered, as a worker that claims no examples does.
func (s *foldService) cached(id string, manifest digest.Sum) folds.Fetch {
	return func(ctx context.Context, shelf *compute.SharedFeatures, put func(int, []float32)) {
		if s.jobs.replica.FSM().Job(id).GetSubmit().GetAudit() > 0 { // it trusts no other job's features
			return
		}
		const noWorker = 2 // the clients of workers are odd
		req := &api.ShareFeaturesRequest{Client: noWorker, Download: true, Shelves: []*api.FeatureShelf{{Key: shelf.Key[:], Split: shelf.Split, Floats: uint32(shelf.Floats)}}}
		for {
			reply, err := s.features.cache.Share(ctx, manifest, req)
			if err != nil || len(reply.Features) == 0 { // what is missing is computed again
				return
			}
			for _, f := range reply.Features {
				if values, err := floats.View(f.Values); err == nil {
					put(int(f.Example), values)
				}
			}
			req.Session, req.Cursor = reply.Session, reply.Cursor
		}
	}
}
