package ps

import (
	"testing"
	"time"

	"convoy/digest"
)

func TestWavesShareNoOlderState(t *testing.T) {
	var all trainStateTransferGroups
	g, _, first := all.join("job-1", trainStateInfo{step: 3})
	if gathered, _, again := all.join("job-1", trainStateInfo{step: 4}); !first || again || gathered != g {
		t.Fatal("a worker does not join the wave that is gathering")
	}
	g.snapshotTakenAt, g.snapshotStep = time.Now(), 5
	for _, step := range []int{4, 5} {
		if joined, _, _ := all.join("job-1", trainStateInfo{step: step}); joined != g {
			t.Errorf("a worker that asked at step %d does not get state 5", step)
		}
	}
	if !g.hasOutdatedSnapshot(trainStateInfo{step: 5, chainHash: digest.Sum{1}}) {
		t.Error("a state of another chain is shared")
	}
	next, before, first := all.join("job-1", trainStateInfo{step: 6})
	if next == g || before != g || !first {
		t.Fatal("a worker that asked at step 6 gets state 5")
	}
	for left := 4; left > 0; left-- {
		if g.ctx.Err() != nil {
			t.Fatalf("the copy is freed while %d workers need it", left)
		}
		all.leave("job-1", g)
	}
	if all.leave("job-1", next); g.ctx.Err() == nil || len(all.newestByJob) > 0 {
		t.Error("a copy stays after its last worker")
	}
}
