package health

import (
	"fmt"
	"time"

	"convoy/api"
)

// A worker cancels its computation when it leaves a job, and can start no other until that
// one has ended. If it hangs, the computation does not end, which heartbeats show to every
// replica, whatever has become of the job.
const (
	// maxTimeToAbandon is how long a cancelled computation may continue before the worker
	// counts as stuck. A large network may not check for cancellation for some seconds.
	maxTimeToAbandon = 5 * time.Second
	// minAbandonedHang is how long a cancelled computation must continue to count as a fault.
	minAbandonedHang = time.Minute
)

// RecordHang records that a worker's process responds, but has not finished
// work that other workers have done in its place.
func (t *Tracker) RecordHang(now time.Duration, workerID string) {
	if p := t.processByWorker[workerID]; p != nil {
		t.addFault(now, p, fault{CauseHang, now, p.work.Job})
	}
}

// followAbandonedComputation learns from the heartbeat h whether the process p computes
// without holding a training state. The back-off for a hang begins when that ends.
func (t *Tracker) followAbandonedComputation(now time.Duration, p *process, h *api.Hello) {
	before, m := p.heartbeat, p.machine
	switch isAbandoned := !h.Ready && !before.Ready && h.ComputeNanos > before.ComputeNanos; {
	case h.UpNanos <= before.UpNanos: // The heartbeat is a repetition.
	case isAbandoned && p.abandonedSince == 0:
		p.abandonedSince = now
	case isAbandoned || p.abandonedSince == 0:
	default:
		isRecorded := m.latestFault.cause == CauseHang && p.abandonedSince-m.latestFault.at < maxTimeToAbandon
		if isRecorded {
			m.latestFault.at = now
		} else if now-p.abandonedSince > minAbandonedHang {
			t.addFault(now, p, fault{CauseHang, now, ""})
		}
		p.abandonedSince = 0
	}
}

func (p *process) isStuck() bool {
	return p.abandonedSince != 0 && p.lastHeardAt-p.abandonedSince > maxTimeToAbandon
}

func (p *process) stuckStatus() *api.WorkerHealth {
	reason := fmt.Sprintf("left its job %v ago, but still hangs in that job's computation; restart the worker if it does not recover", (p.lastHeardAt - p.abandonedSince).Round(time.Second))
	return &api.WorkerHealth{State: StateHung, Cause: CauseHang, Reason: reason}
}
