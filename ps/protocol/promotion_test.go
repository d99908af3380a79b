package protocol

import (
	"testing"

	"convoy/api"
	"convoy/internal/cluster/state"
)

func TestReadiness(t *testing.T) {
	want := PromotionTarget{AppliedIndex: 10, StepByJob: map[string]uint64{"i": 0, "j": 20}}
	ready := func(change func(*api.HeldResponse)) *api.HeldResponse {
		a := &api.HeldResponse{Applied: 10, Steps: map[string]uint64{"i": 0, "j": 20}}
		change(a)
		return a
	}
	for name, c := range map[string]struct {
		answer *api.HeldResponse
		met    bool
	}{
		"all there":          {ready(func(*api.HeldResponse) {}), true},
		"a few steps behind": {ready(func(a *api.HeldResponse) { a.Steps["j"] = 20 - state.MaxBufferedGradients }), true},
		"far behind":         {ready(func(a *api.HeldResponse) { a.Steps["j"] = 19 - state.MaxBufferedGradients }), false},
		"no state":           {ready(func(a *api.HeldResponse) { delete(a.Steps, "i") }), false},
		"log behind":         {ready(func(a *api.HeldResponse) { a.Applied = 9 }), false},
		"shards missing":     {ready(func(a *api.HeldResponse) { a.Lacks = "shards" }), false},
		"no answer":          {nil, false},
	} {
		if got := want.ReachedBy(c.answer); got != c.met {
			t.Errorf("%s: ready is %v, want %v", name, got, c.met)
		}
	}
}
