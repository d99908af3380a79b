package worker

import (
	"context"
	"errors"
	"hash/maphash"
	"slices"
	"time"

	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"convoy/api"
	"convoy/client"
	"convoy/cluster/compute"
	"convoy/cluster/swarm"
	"convoy/internal/numeric/floats"
	"convoy/internal/system/sleep"
)

const (
	// A claim should take a thread about a tenth of a second, so that its call costs little. It has
	// leastClaim to mostClaim examples, and at most claimBytes of features.
	claimMACs             = 4e9
	leastClaim, mostClaim = 16, 1024
	claimBytes            = 2 << 20
	// shareLimit allows for a leader that first reads the index of a large set.
	shareLimit = 2 * time.Minute
	// After mostFailures calls in a row, a worker goes on by itself. sharePause lies between two.
	mostFailures = 50
	sharePause   = 100 * time.Millisecond
)

// An extraction is this worker's part in the pass that computes a stage's frozen features once for
// the cluster. The leader's part is in package coordinator. poolLock guards it.
type extraction struct {
	stage, differed int
	teacher         bool    // the pass is for the answers of the job's teacher
	lacksAnswers    bool    // that pass has ended while the worker had no nodes, so it downloaded nothing
	shelves         shelves // none if the worker goes on by itself
	request         *api.ShareFeaturesRequest
	failures        int
	download        *download // nil unless the leader has offered a swarm
}

// shelves are those of a pass, which numbers their examples one shelf after the other.
type shelves []*compute.SharedFeatures

// extract takes one turn of an extraction: it computes the examples that it claimed in the last
// one, while those that it claims now are fetched.
func (w *Worker) extract(a *assignment, x Extract) {
	a.poolLock.acquire()
	defer a.poolLock.release()
	w.onPool(a, func() {
		a.forgetIf(x.Differed)
		if e := a.extraction; e == nil || e.stage != x.Stage || e.differed != x.Differed || e.lacksAnswers && x.Download {
			a.stopDownloads()
			a.extraction = w.beginExtraction(a, x, true)
		}
		done := Extracted{Extract: x, Over: true}
		if len(a.extraction.shelves) > 0 {
			done.Progress, done.Over = w.takeTurn(a, a.extraction, x)
		}
		if e := a.extraction; done.Over && e.teacher { // the stage's own features follow
			w.reportUnfamiliar(a, e.request)
			a.extraction = w.beginExtraction(a, x, false)
			a.extraction.lacksAnswers, done.Over = !x.Download, len(a.extraction.shelves) == 0
		}
		if a.ctx.Err() == nil {
			w.post(done)
		}
	})
	w.post(Idle{})
}

// beginExtraction begins the pass of the job's teacher, if that is wanted and its answers are missing.
// Otherwise it begins that of the stage.
func (w *Worker) beginExtraction(a *assignment, x Extract, withTeacher bool) *extraction {
	e := &extraction{stage: x.Stage, differed: x.Differed}
	if answers := a.computer.TeacherShared(); withTeacher && answers != nil {
		e.teacher, e.shelves = true, []*compute.SharedFeatures{answers}
	} else {
		e.shelves = a.computer.SharedFeatures(x.State.Params, x.Step)
	}
	random := maphash.String(maphash.MakeSeed(), w.cfg.ID) | 1
	e.request = &api.ShareFeaturesRequest{Job: a.job.ID, Worker: w.cfg.ID, Incarnation: w.gate.Incarnation, Client: random, Want: mostClaim}
	e.request.Swarm = w.swarms(swarm.MinBytes) // the leader knows the size
	for _, s := range e.shelves {
		e.request.Shelves = append(e.request.Shelves, &api.FeatureShelf{Key: s.Key[:], Split: s.Split, Floats: uint32(s.Floats)})
		want := max(leastClaim, a.budget.Threads*max(4, int(claimMACs/float64(s.MACs()))))
		e.request.Want = min(e.request.Want, uint32(min(want, claimBytes/(4*s.Floats))))
	}
	return e
}

// takeTurn reports whether the pass is over for this worker.
func (w *Worker) takeTurn(a *assignment, e *extraction, x Extract) (_ *api.Extraction, over bool) {
	req := e.request
	req.Download = x.Download
	reply, err := client.Ask(a.ctx, w.cfg.Replicas, shareLimit, func(ctx context.Context, conn grpc.ClientConnInterface) (*api.ShareFeaturesResponse, error) {
		return api.NewFeaturesClient(conn).ShareFeatures(ctx, req)
	})
	if err == nil {
		err = e.take(reply)
	}
	if err != nil {
		return nil, w.failedTurn(a, e, err)
	}
	e.failures, req.Session, req.Cursor, req.Delivered = 0, reply.Session, reply.Cursor, nil
	w.follow(a, e, reply)
	if reply.Done == reply.Total {
		req.Held = nil // others were faster
		if reply.Swarm {
			return nil, e.download.endsWithin(downloadWait) && e.download.err == nil
		}
		return nil, len(reply.Features) == 0
	}
	if a.data.stream != nil {
		e.byShelf(reply.Claimed, func(s *compute.SharedFeatures, indices []int, _ int) {
			a.data.stream.Expect(s.Split, slices.DeleteFunc(indices, func(i int) bool { return s.Get(i) != nil }))
		})
	}
	e.byShelf(req.Held, func(s *compute.SharedFeatures, indices []int, first int) {
		deliver := func(i int, values []float32) {
			req.Delivered = append(req.Delivered, &api.Feature{Example: uint32(first + i), Values: floats.Bytes(values)})
		}
		indices = slices.DeleteFunc(indices, func(i int) bool { // a new leader lacks what this worker has
			values := s.Get(i)
			if values != nil {
				deliver(i, values)
			}
			return values != nil
		})
		for k, values := range s.Extract(x.State.Params, indices) {
			deliver(indices[k], values)
		}
	})
	req.Held = reply.Claimed
	return &api.Extraction{Done: reply.Done, Total: reply.Total, Teacher: e.teacher}, false
}

// failedTurn reports whether the worker gives the pass up. It then computes the features that it
// lacks when a step needs them.
func (w *Worker) failedTurn(a *assignment, e *extraction, err error) (over bool) {
	refused := slices.Contains([]codes.Code{codes.FailedPrecondition, codes.InvalidArgument, codes.PermissionDenied, codes.Unimplemented}, status.Code(err))
	if e.failures++; !refused && e.failures < mostFailures {
		sleep.For(a.ctx, sharePause)
		return false
	}
	w.cfg.Log.Info("features are not shared", zap.String("job", a.job.ID), zap.Error(err))
	e.shelves = nil
	return true
}

// locate returns the shelf of an example of the pass, and the number of the shelf's first one.
func (all shelves) locate(example uint32) (_ *compute.SharedFeatures, first int) {
	for _, s := range all {
		if int(example) < first+s.Examples {
			return s, first
		}
		first += s.Examples
	}
	return nil, first
}

// byShelf calls f for each run of examples on one shelf, with their indices in its split.
func (e *extraction) byShelf(examples []uint32, f func(s *compute.SharedFeatures, indices []int, first int)) {
	for len(examples) > 0 {
		s, first := e.shelves.locate(examples[0])
		var indices []int
		for ; len(examples) > 0 && first <= int(examples[0]) && int(examples[0]) < first+s.Examples; examples = examples[1:] {
			indices = append(indices, int(examples[0])-first)
		}
		f(s, indices, first)
	}
}

var errOtherPass = errors.New("the leader's answer does not fit the job")

// take checks a reply, and caches its features.
func (e *extraction) take(reply *api.ShareFeaturesResponse) error {
	if slices.ContainsFunc(reply.Claimed, func(example uint32) bool { s, _ := e.shelves.locate(example); return s == nil }) {
		return errOtherPass
	}
	return e.shelves.put(reply.Features)
}

// put checks and caches features.
func (all shelves) put(features []*api.Feature) error {
	for _, f := range features {
		s, first := all.locate(f.Example)
		values, err := floats.View(f.Values)
		if s == nil || err != nil || len(values) != s.Floats {
			return errOtherPass
		}
		s.Put(int(f.Example)-first, int32(f.Label), values)
	}
	return nil
}
