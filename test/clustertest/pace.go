package clustertest

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"convoy/internal/cluster/bus"
	"convoy/internal/system/failpoint"
)

// A worker on NATS takes at least stepTime for a step, and slowStepTime once its job is more than
// headStart steps past the one that the test has waited for. So a fault normally strikes a job at
// full speed, and a job does not run to its end while a busy machine holds the test up.
const (
	stepTime     = 4 * time.Millisecond
	slowStepTime = 100 * time.Millisecond
	headStart    = 30
)

// pace knows how far a test wants its jobs to get.
type pace struct {
	mu      sync.Mutex
	awaited map[string]int // steps by job
}

func (p *pace) await(job string, step int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.awaited[job] = max(p.awaited[job], step)
}

func (p *pace) timeOf(job string, step int) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	if step-headStart > p.awaited[job] {
		return slowStepTime
	}
	return stepTime
}

// paced is the transport of a worker that is slow without using a core. Most stories wait for an
// election or a timeout while their job runs. A job at full speed would fill the cores
// meanwhile, or end before its fault strikes.
type paced struct {
	*bus.NATS
	pace *pace
	step atomic.Uint64 // the last one that it has waited in
}

func (p *paced) Publish(subject string, m bus.Message) error {
	if partial := m.GetPartial(); partial != nil && p.step.Swap(partial.Step) != partial.Step {
		time.Sleep(p.pace.timeOf(m.Job, int(partial.Step)))
	}
	return p.NATS.Publish(subject, m)
}

// StallAfter lets the only worker of a job compute n steps, and then stalls it until it leaves the
// job. So a longer job cannot finish before the test interrupts it. It applies to the jobs of this
// process whose ID begins with name, until remove is called.
func StallAfter(name string, n int) (remove func()) {
	var steps atomic.Int64
	return failpoint.OnStep(name, func(ctx context.Context, _ int) {
		if steps.Add(1) > int64(n) {
			<-ctx.Done()
		}
	})
}
