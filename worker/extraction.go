package worker

import (
	"context"
	"errors"
	"hash/maphash"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"convoy/api"
	"convoy/client"
	"convoy/internal/cluster/compute"
	"convoy/internal/cluster/swarm"
	"convoy/internal/numeric/floats"
	"convoy/internal/system/sleep"
)

const (
	// featureClaimMACsPerThread sizes a claim: the batch of examples whose
	// features a worker asks the leader to let it compute. This many
	// multiply-accumulates take a thread about 0.1 s, which makes the cost of
	// the call negligible.
	featureClaimMACsPerThread = 4e9
	// minExamplesPerFeatureClaim is the smallest batch of examples that a
	// worker claims for feature extraction. It keeps a worker with a large
	// network from calling the leader for every few examples.
	minExamplesPerFeatureClaim = 16
	// maxExamplesPerFeatureClaim is the largest batch of examples that a worker
	// claims for feature extraction. It keeps one worker from claiming most of
	// the dataset if the network is small.
	maxExamplesPerFeatureClaim = 1024
	// maxBytesPerFeatureClaim limits the size of the features of one claimed
	// batch of examples, because the worker delivers them to the leader in one
	// gRPC message.
	maxBytesPerFeatureClaim = 2 << 20
	// shareFeaturesTimeout limits one ShareFeatures call. It is long, because the leader may first have to
	// read the index of a large dataset.
	shareFeaturesTimeout = 2 * time.Minute
	// maxShareFeaturesFailures is the number of consecutive failed ShareFeatures calls after which a worker
	// computes its features alone. With shareFeaturesRetryInterval, it gives a new leader at least 5 s to take over.
	maxShareFeaturesFailures = 50
	// shareFeaturesRetryInterval is the pause after a failed ShareFeatures call, which avoids a busy loop.
	shareFeaturesRetryInterval = 100 * time.Millisecond
)

// A featureExtraction is this worker's state in a pass over the dataset that computes the outputs of a
// training stage's frozen layers, or of a teacher, once for the whole cluster. The leader hands out the
// examples; its side is in package coordinator. The worker's computePoolLock guards a featureExtraction.
type featureExtraction struct {
	trainingStage, featureCacheGeneration int
	// isTeacherPass is true if this pass computes the logits of the
	// distillation teacher, instead of the outputs of frozen layers.
	isTeacherPass bool
	// missingTeacherLogits is true if this worker did not download the
	// teacher's logits, because it had no micro-batches to train on when the
	// teacher's pass ended.
	missingTeacherLogits bool
	// tables holds the feature tables that this extraction pass fills. It is
	// empty if this worker does not share features, and computes them on demand
	// instead.
	tables              featureTables
	request             *api.ShareFeaturesRequest
	consecutiveFailures int
	// download is the peer-to-peer download of the other workers' features. It
	// is nil unless the leader has offered such a download.
	download *featureDownload
}

// featureTables holds the feature tables that one extraction pass fills. The pass numbers its examples
// consecutively across the tables.
type featureTables []*compute.SharedFeatures

// runExtraction executes one ExtractFeatures action. It computes the features of the examples that the
// previous action claimed from the leader, while the newly claimed examples are prefetched.
func (w *Worker) runExtraction(lj *loadedJob, action ExtractFeatures) {
	lj.computePoolLock.acquire()
	defer lj.computePoolLock.release()
	w.runPoolWorkCatchingPanics(lj, func() {
		lj.dropStaleFeatures(action.FeatureCacheGeneration)
		if e := lj.extraction; e == nil || e.needsRestart(action) {
			lj.stopFeatureDownloads()
			lj.extraction = w.beginExtraction(lj, action, true)
		}
		done := FeaturesExtracted{ExtractFeatures: action, Finished: true}
		if len(lj.extraction.tables) > 0 {
			done.Progress, done.Finished = w.exchangeAndExtractFeatures(lj, lj.extraction, action)
		}
		// When the pass that computes the teacher's logits ends, start the pass
		// that computes the outputs of the frozen layers.
		if e := lj.extraction; done.Finished && e.isTeacherPass {
			w.reportOutOfDistributionCount(lj, e.request)
			lj.extraction = w.beginExtraction(lj, action, false)
			lj.extraction.missingTeacherLogits, done.Finished = !action.NeedsAllFeatures, len(lj.extraction.tables) == 0
		}
		if lj.ctx.Err() == nil {
			w.postEvent(done)
		}
	})
	w.postEvent(ComputationFinished{})
}

// needsRestart reports whether the action needs a new feature extraction pass:
// because the training stage has changed, because the feature cache was
// invalidated, or because the worker needs teacher logits that it did not
// download.
func (e *featureExtraction) needsRestart(action ExtractFeatures) bool {
	outdated := e.trainingStage != action.TrainingStage || e.featureCacheGeneration != action.FeatureCacheGeneration
	return outdated || e.missingTeacherLogits && action.NeedsAllFeatures
}

// beginExtraction starts the pass for the teacher's logits if withTeacher is set and logits are missing.
// Otherwise it starts the pass for the outputs of the stage's frozen layers.
func (w *Worker) beginExtraction(lj *loadedJob, action ExtractFeatures, withTeacher bool) *featureExtraction {
	e := &featureExtraction{trainingStage: action.TrainingStage, featureCacheGeneration: action.FeatureCacheGeneration}
	if logits := lj.computer.SharedTeacherLogits(); withTeacher && logits != nil {
		e.isTeacherPass, e.tables = true, []*compute.SharedFeatures{logits}
	} else {
		e.tables = lj.computer.SharedFeatures(action.State.Params, action.Step)
	}
	random := maphash.String(maphash.MakeSeed(), w.cfg.ID) | 1
	e.request = &api.ShareFeaturesRequest{Job: lj.job.ID, Worker: w.cfg.ID, Incarnation: w.gate.Incarnation, Client: random, Want: maxExamplesPerFeatureClaim}
	// The worker only says that it can download features from a
	// peer-to-peer swarm. The leader decides whether to use one, because
	// only the leader knows the total size of the features.
	e.request.Swarm = w.shouldUseSwarm(swarm.MinBytesForSwarmDownload)
	for _, s := range e.tables {
		e.request.Shelves = append(e.request.Shelves, &api.FeatureShelf{Key: s.CacheKey[:], Split: s.SplitName, Floats: uint32(s.FloatsPerExample)})
		want := max(minExamplesPerFeatureClaim, lj.memoryBudget.Threads*max(4, int(featureClaimMACsPerThread/float64(s.MACsPerExample()))))
		e.request.Want = min(e.request.Want, uint32(min(want, maxBytesPerFeatureClaim/(4*s.FloatsPerExample))))
	}
	return e
}

// exchangeAndExtractFeatures delivers finished features to the leader and claims more examples, in one call.
// During that call it computes the features of the previous claim, so the worker does not wait for the round
// trip. It reports whether this worker has finished the pass.
func (w *Worker) exchangeAndExtractFeatures(lj *loadedJob, e *featureExtraction, action ExtractFeatures) (_ *api.Extraction, finished bool) {
	req := e.request
	req.Download = action.NeedsAllFeatures
	var reply *api.ShareFeaturesResponse
	var err error
	var call sync.WaitGroup
	// Even if the computation panics, the call must end before the job's dataset and feature cache are closed.
	defer call.Wait()
	call.Go(func() { reply, err = w.shareFeaturesAndPrefetch(lj, e) })
	extracted := e.extractHeldExamples(action.State.Params)
	call.Wait()
	if err == nil {
		err = e.tables.storeFeatures(reply.Features)
	}
	if err != nil {
		// The next attempt repeats the request, and finds the extracted features in the feature cache.
		return nil, w.handleShareFeaturesFailure(lj, e, err)
	}
	e.consecutiveFailures, req.Session, req.Cursor = 0, reply.Session, reply.Cursor
	w.startOrStopFeatureDownload(lj, e, reply)
	if reply.Done == reply.Total {
		// The feature extraction is complete, so the leader needs no more features from this worker.
		req.Held, req.Delivered = nil, nil
		if reply.Swarm {
			return nil, e.download.waitUntilDone(featureDownloadWait) && e.download.err == nil
		}
		return nil, len(reply.Features) == 0
	}
	req.Held, req.Delivered = reply.Claimed, extracted
	return &api.Extraction{Done: reply.Done, Total: reply.Total, Teacher: e.isTeacherPass}, false
}

// shareFeaturesAndPrefetch sends the extraction's request to the leader, and starts to download the images of
// the newly claimed examples. It does not modify e, so it may run while features are computed.
func (w *Worker) shareFeaturesAndPrefetch(lj *loadedJob, e *featureExtraction) (*api.ShareFeaturesResponse, error) {
	reply, err := client.Ask(lj.ctx, w.cfg.CoordinatorConns, shareFeaturesTimeout, func(ctx context.Context, conn grpc.ClientConnInterface) (*api.ShareFeaturesResponse, error) {
		return api.NewFeaturesClient(conn).ShareFeatures(ctx, e.request)
	})
	if err != nil {
		return nil, err
	}
	if slices.ContainsFunc(reply.Claimed, func(example uint32) bool { s, _ := e.tables.findTable(example); return s == nil }) {
		return nil, errMismatchedFeatures
	}
	if lj.dataset.stream != nil {
		e.groupExamplesByTable(reply.Claimed, func(s *compute.SharedFeatures, indices []int, _ int) {
			lj.dataset.stream.PrefetchExamples(s.SplitName, slices.DeleteFunc(indices, func(i int) bool { return s.Get(i) != nil }))
		})
	}
	return reply, nil
}

// extractHeldExamples computes the features of the examples that this worker has claimed, and returns them in
// the form in which the next request delivers them.
func (e *featureExtraction) extractHeldExamples(params []float32) (extracted []*api.Feature) {
	e.groupExamplesByTable(e.request.Held, func(s *compute.SharedFeatures, indices []int, first int) {
		deliver := func(i int, values []float32) {
			extracted = append(extracted, &api.Feature{Example: uint32(first + i), Values: floats.Bytes(values)})
		}
		// Features that are already in the cache, for example after a leader
		// change, are sent again without being recomputed.
		indices = slices.DeleteFunc(indices, func(i int) bool {
			values := s.Get(i)
			if values != nil {
				deliver(i, values)
			}
			return values != nil
		})
		for k, values := range s.Extract(params, indices) {
			deliver(indices[k], values)
		}
	})
	return extracted
}

// handleShareFeaturesFailure counts a failed ShareFeatures call, and reports whether the worker abandons the shared
// extraction. The worker then computes missing features itself when a step needs them.
func (w *Worker) handleShareFeaturesFailure(lj *loadedJob, e *featureExtraction, err error) (giveUp bool) {
	rejected := slices.Contains([]codes.Code{codes.FailedPrecondition, codes.InvalidArgument, codes.PermissionDenied}, status.Code(err))
	e.consecutiveFailures++
	if !rejected && e.consecutiveFailures < maxShareFeaturesFailures {
		sleep.For(lj.ctx, shareFeaturesRetryInterval)
		return false
	}
	w.cfg.Log.Info("features are not shared", zap.String("job", lj.job.ID), zap.Error(err))
	e.tables = nil
	return true
}

// findTable returns the feature table that contains the example with the given pass-wide number, and the
// number of that table's first example. The table is nil if the number is out of range.
func (tables featureTables) findTable(example uint32) (_ *compute.SharedFeatures, firstExample int) {
	for _, s := range tables {
		if int(example) < firstExample+s.NumExamples {
			return s, firstExample
		}
		firstExample += s.NumExamples
	}
	return nil, firstExample
}

// groupExamplesByTable splits the examples into runs that lie in one feature table, and calls f for each run.
// f gets the examples' indices within the table, and the pass-wide number of the table's first example.
func (e *featureExtraction) groupExamplesByTable(examples []uint32, f func(s *compute.SharedFeatures, indices []int, first int)) {
	for len(examples) > 0 {
		s, first := e.tables.findTable(examples[0])
		var indices []int
		for ; len(examples) > 0 && first <= int(examples[0]) && int(examples[0]) < first+s.NumExamples; examples = examples[1:] {
			indices = append(indices, int(examples[0])-first)
		}
		f(s, indices, first)
	}
}

var errMismatchedFeatures = errors.New("the leader's answer does not fit the job")

// storeFeatures validates features that other workers have computed, and writes them to the feature cache.
func (tables featureTables) storeFeatures(features []*api.Feature) error {
	for _, f := range features {
		s, first := tables.findTable(f.Example)
		values, err := floats.View(f.Values)
		if s == nil || err != nil || len(values) != s.FloatsPerExample {
			return errMismatchedFeatures
		}
		s.Put(int(f.Example)-first, int32(f.Label), values)
	}
	return nil
}
