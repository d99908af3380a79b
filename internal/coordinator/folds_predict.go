package coordinator

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"convoy/api"
	"convoy/digest"
	"convoy/internal/cluster/compute"
	"convoy/internal/data/core"
	"convoy/internal/evaluate/crossval"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/threads"
	"convoy/internal/system/sleep"
	"convoy/job"
	"convoy/kernels"
)

// computePredictionsJSON computes a cross-validation's held-out predictions, and returns them as the
// content of the file held-out.json.
func (s *crossValidationService) computePredictionsJSON(ctx context.Context, e *heldOutPredictionTask) (_ []byte, err error) {
	defer func() {
		if cause := recover(); cause != nil { // a panic in one job must not crash the coordinator
			err = fmt.Errorf("panic: %v", cause)
		}
	}()
	cores := threads.Cores()
	if !s.jobs.cfg.InProcess { // leave half of the cores to the leader's work for other jobs
		cores = max(1, cores/2)
	}
	pool := kernels.NewPool(cores)
	defer pool.Close()
	h, err := s.predictHeldOut(ctx, e, pool)
	if err != nil {
		return nil, err
	}
	return json.Marshal(h)
}

// checkFoldJobsFinished returns an error unless the training jobs of all folds of a cross-validation
// exist and have finished successfully.
func (s *crossValidationService) checkFoldJobsFinished(jobID string, r job.Recipe) error {
	for fold := range r.Data.Folds {
		switch j := s.jobs.replica.FSM().Job(job.FoldID(jobID, fold)); {
		case j == nil:
			return fmt.Errorf("job %s, which trained fold %d, was deleted: train again", job.FoldID(jobID, fold), fold+1)
		case j.Phase == api.Phase_PHASE_FAILED && s.jobs.canResume(j):
			return fmt.Errorf("job %s did not finish fold %d (%s): `coordinator job resume %[1]s` completes the result", j.Submit.Job, fold+1, j.Reason)
		case j.Phase != api.Phase_PHASE_FINISHED:
			return fmt.Errorf("job %s did not finish fold %d (%s): train again", j.Submit.Job, fold+1, j.Reason)
		}
	}
	return nil
}

func (s *crossValidationService) predictHeldOut(ctx context.Context, e *heldOutPredictionTask, pool *kernels.Pool) (*crossval.HeldOut, error) {
	r, err := s.jobs.replica.FSM().Recipe(e.jobRecord)
	if err == nil && crossval.NeedJobs(r) {
		err = s.checkFoldJobsFinished(e.jobID, r)
	}
	if err != nil {
		return nil, err
	}
	shards, done := s.jobs.shards, func() { e.evaluatedFoldCount.Add(1) }
	m, err := s.fetchDatasetManifest(ctx, r.Data.Manifest)
	if err != nil {
		return nil, err
	}
	set, err := scoring.InOrder(m, func(sha digest.Sum) ([]byte, error) { return shards.readOrFetchShard(ctx, sha) }, func() ([]byte, error) { return nil, nil })
	if err != nil {
		return nil, err
	}
	if crossval.NeedJobs(r) {
		files := crossval.Files{Set: set, Pool: pool, Folds: make([]string, m.Folds)}
		files.Final, err = s.waitForFinalCheckpoint(ctx, e.jobID)
		for fold := 0; fold < m.Folds && err == nil; fold++ {
			files.Folds[fold], err = s.waitForFinalCheckpoint(ctx, job.FoldID(e.jobID, fold))
		}
		if err != nil {
			return nil, err
		}
		return crossval.Predict(ctx, set, files, done)
	}
	weights, err := s.openBlob(ctx, r.Stored().Manifest)
	if err != nil {
		return nil, err
	}
	heads, err := crossval.NewHeads(ctx, r, set, weights, crossval.FeatureCache{Fetch: s.cachedFeatureFetcher(e.jobID, m.Digest())}, pool, nil, nil)
	if err != nil {
		return nil, err
	}
	defer heads.Close()
	return crossval.Predict(ctx, set, heads, done)
}

// fetchDatasetManifest returns the dataset manifest with the given digest. It first fetches the
// manifest and its shards from other coordinators, if they are missing here.
func (s *crossValidationService) fetchDatasetManifest(ctx context.Context, hexDigest string) (core.Manifest, error) {
	sum, err := digest.Parse(hexDigest)
	if err != nil {
		return core.Manifest{}, err
	}
	if s.jobs.shards.isDatasetDeleted(sum) {
		return core.Manifest{}, errors.New("its data set or its pretrained weights were deleted: train again")
	}
	if err := s.jobs.shards.fetchMissingManifestAndShards(ctx, sum); err != nil {
		return core.Manifest{}, err
	}
	return s.jobs.shards.store.Manifest(sum)
}

// openBlob opens the blob (stored weights or predictions) whose manifest has the given digest. It first
// fetches the shards that are missing on this coordinator.
func (s *crossValidationService) openBlob(ctx context.Context, hexDigest string) (*core.Blob, error) {
	m, err := s.fetchDatasetManifest(ctx, hexDigest)
	if err != nil {
		return nil, err
	}
	return core.OpenBlob(m, func(sha digest.Sum) ([]byte, error) { return s.jobs.shards.readOrFetchShard(ctx, sha) })
}

// waitForFinalCheckpoint returns the path of a trained job's last checkpoint. It waits for up to a minute
// while the replica fetches the file from other coordinators.
func (s *crossValidationService) waitForFinalCheckpoint(ctx context.Context, jobID string) (string, error) {
	for began := time.Now(); ; {
		if path, _, here := s.jobs.replica.NewestCheckpoint(jobID); here {
			return path, nil
		}
		if len(s.jobs.otherMembers()) == 0 || time.Since(began) > time.Minute || !sleep.For(ctx, time.Second) {
			return "", fmt.Errorf("coordinator %s does not have the model of job %s: start the other coordinators and ask again, or train again", s.jobs.cfg.ID, jobID)
		}
	}
}

// cachedFeatureFetcher returns a function that reads a job's features (the outputs of frozen layers)
// from this coordinator's cache. The function acts like a worker that only downloads features and
// extracts none.
func (s *crossValidationService) cachedFeatureFetcher(jobID string, manifest digest.Sum) crossval.Fetch {
	return func(ctx context.Context, table *compute.SharedFeatures, put func(int, []float32)) {
		// A job with audits does not trust the cached features, which other jobs may have computed.
		if s.jobs.replica.FSM().Job(jobID).GetSubmit().GetAudit() > 0 {
			return
		}
		const nonWorkerClientID = 2 // workers use odd client IDs, so an even ID cannot collide
		req := &api.ShareFeaturesRequest{Client: nonWorkerClientID, Download: true, Shelves: []*api.FeatureShelf{{Key: table.CacheKey[:], Split: table.SplitName, Floats: uint32(table.FloatsPerExample)}}}
		for {
			reply, err := s.features.cache.HandleShareRequest(ctx, manifest, req)
			if err != nil || len(reply.Features) == 0 { // the caller recomputes the features that are missing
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
