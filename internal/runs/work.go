package runs

import (
	"sync"

	"convoy/api"
	"convoy/internal/cluster/ledger"
	"convoy/internal/prepare/resolve"
	"convoy/job"
)

// A WorkMeter gives progress bars their values. It counts work and not steps, because a step on cached
// features can be a thousand times faster than one that trains all layers. Counting builds a job's
// network, so a WorkMeter remembers its jobs. The zero value is ready to use, also concurrently.
type WorkMeter struct {
	mu   sync.Mutex
	jobs map[meteredJob]*meterReading
}

// maxMeteredJobs limits the memory of a WorkMeter in a server. A full meter forgets all its jobs.
const maxMeteredJobs = 256

type meteredJob struct{ id, recipe string }

// A meterReading is the largest share that a job has had at its last known step.
type meterReading struct {
	work ledger.ProgressCalculator
	step uint64
	done float64
}

// Done returns the share of a job's work that is done, from 0 to 1. It counts steps instead if the
// status has no recipe that this release can read.
func (m *WorkMeter) Done(s *api.JobStatus) float64 {
	steps := min(1, float64(s.GetStep())/float64(max(1, s.GetSteps())))
	if steps == 1 { // a job that stops early has fewer steps than its recipe
		return 1
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	key := meteredJob{s.GetJob(), s.GetRecipe()}
	last := m.jobs[key]
	if last == nil {
		r, err := job.ParseRecipe([]byte(key.recipe))
		if err != nil {
			return steps
		}
		if m.jobs == nil || len(m.jobs) >= maxMeteredJobs {
			m.jobs = map[meteredJob]*meterReading{}
		}
		last = &meterReading{work: ledger.NewProgressCalculator(r, resolve.StageCosts(r))}
		m.jobs[key] = last
	}
	done := last.work.FractionDone(int(s.GetStep()), s.GetExtraction())
	if s.GetStep() == last.step { // an extraction leaves the status before its step ends
		done = max(done, last.done)
	}
	last.step, last.done = s.GetStep(), done
	return done
}
