package train

import (
	"cmp"
	"context"
	"time"

	"convoy/internal/cluster/compute"
	"convoy/internal/data/core"
	"convoy/internal/prepare"
	"convoy/internal/prepare/forecast"
)

// Estimated says how long a new run will take on this machine. It comes only with Options.Estimate, before [Started].
type Estimated struct {
	// Total is for the whole call, if the job does not stop early. For a dry run it is that of the real run, which
	// finds the downloads, the prepared photos and the features of the dry run in their caches.
	Total time.Duration
	// Passed is the part of Total that preparing the job has taken. It is 0 for a dry run.
	Passed time.Duration
	// Threads counts those of all workers. Device is the name of Options.Device, or "".
	Threads int
	Device  string
	// MayEndSooner says that the job has early stopping, or that other machines may help.
	MayEndSooner bool
}

func (Estimated) event() {}

// estimate emits the estimate for a prepared job and keeps it for the result. A job does not need one, so an error
// is left for the training to find.
func (s *session) estimate(ctx context.Context, j prepare.Job, isDryRun bool) {
	if !s.Estimate || j.Recipe.Simulated() > 0 {
		return
	}
	left, err := forecast.Duration(ctx, j, forecast.Machine{
		Workers: s.Workers, Threads: s.Threads, Device: s.Device,
		FeatureMemory: cmp.Or(s.FeatureMemory, compute.DefaultFeatureCacheBytes), FeatureCache: s.FeatureCache,
	})
	if err != nil {
		return
	}
	passed := time.Since(s.preparation.began)
	e := Estimated{Total: passed + left, Passed: passed, Threads: s.Workers * s.Threads, MayEndSooner: s.othersMayJoin || j.Recipe.EarlyStop.Patience > 0}
	if s.Device != nil {
		e.Device = s.Device.Name()
	}
	if isDryRun {
		e.Total, e.Passed = e.Total-s.preparation.cached, 0
	}
	s.estimated = e.Total
	s.emit(e)
}

// A preparationTimer finds out how much of the preparation of a job a second one will skip.
type preparationTimer struct {
	began  time.Time
	cached time.Duration // spent in stages whose results stay in a cache

	stage      core.Stage // of the last report
	reportedAt time.Time
}

// countProgress takes a report of the preparation's progress.
func (s *session) countProgress(stage core.Stage) {
	s.emitting.Lock()
	defer s.emitting.Unlock()
	t, now := &s.preparation, time.Now()
	if stage == t.stage && s.source.Caches(stage) {
		t.cached += now.Sub(t.reportedAt)
	}
	t.stage, t.reportedAt = stage, now
}
