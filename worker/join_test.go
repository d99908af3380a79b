package worker

import (
	"testing"
)

// A busy worker leaves for another job immediately, and sends nothing more of the old one.
func TestAnotherJobInterruptsTheComputation(t *testing.T) {
	ts := leaderState(2)
	d := joined(t, ts, 0, 0, 4)
	next := planFor(1, 2, 0, 4)
	next.Job = "job-2"
	if d.step(next); len(asked[ReleaseJob](d.got)) != 1 || len(asked[PrepareJob](d.got)) != 1 {
		t.Fatalf("a plan of another job: %v", d.got)
	}
	d.step(JobPrepared{JobID: next.Job, Job: ts.Job()}, StateFetched{JobID: next.Job, Snapshot: ts.Snapshot()}, computed(2, 0, 4))
	if len(partials(d.got))+len(asked[ComputeBlocks](d.got)) > 0 {
		t.Fatalf("before the old computation has ended: %v", d.got)
	}
	if d.step(ComputationFinished{}); len(asked[ComputeBlocks](d.got)) != 1 || len(partials(d.got)) > 0 {
		t.Errorf("after it: %v", d.got)
	}
}
