package ps

import (
	"testing"
	"time"

	"convoy/digest"
)

func TestWavesShareNoOlderState(t *testing.T) {
	var all waves
	w, _, first := all.enter("job-1", position{step: 3})
	if gathered, _, again := all.enter("job-1", position{step: 4}); !first || again || gathered != w {
		t.Fatal("a worker does not join the wave that is gathering")
	}
	w.taken, w.step = time.Now(), 5
	for _, step := range []int{4, 5} {
		if joined, _, _ := all.enter("job-1", position{step: step}); joined != w {
			t.Errorf("a worker that asked at step %d does not get state 5", step)
		}
	}
	if !w.outdated(position{step: 5, chain: digest.Sum{1}}) {
		t.Error("a state of another chain is shared")
	}
	next, before, first := all.enter("job-1", position{step: 6})
	if next == w || before != w || !first {
		t.Fatal("a worker that asked at step 6 gets state 5")
	}
	for left := 4; left > 0; left-- {
		if w.ctx.Err() != nil {
			t.Fatalf("the copy is freed while %d workers need it", left)
		}
		all.leave("job-1", w)
	}
	if all.leave("job-1", next); w.ctx.Err() == nil || len(all.newest) > 0 {
		t.Error("a copy stays after its last worker")
	}
}
