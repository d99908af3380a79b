//go:build long

package progress

import (
	"strings"
	"testing"

	"convoy/api"
)

func TestEachChangeOfAHelperIsSaidOnce(t *testing.T) {
	own, busy := &api.WorkerStatus{Id: "r1-w1", Step: 100, Ranges: []*api.Block{{}}}, &api.WorkerStatus{Id: "pc", Threads: 2, Ranges: []*api.Block{{}}}
	var h helpers
	for _, c := range []struct {
		helper        *api.WorkerStatus
		scaling, want string
	}{
		{&api.WorkerStatus{Id: "pc", Threads: 2}, "", "worker pc has joined with 2 threads"},
		{busy, "a step takes 5 ms", "worker pc computes"},
		{&api.WorkerStatus{Id: "pc"}, "", ""}, // a trial without it
		{busy, "2 workers are 1.80 times as fast as 1", "worker pc helps: 2 workers are 1.80 times as fast as 1"},
		{busy, "2 workers are 1.81 times as fast as 1", ""},
		{busy, "", ""},
		{&api.WorkerStatus{Id: "pc", Reserve: true}, "1 worker is as fast as 2", "worker pc is not used: 1 worker is as fast as 2"},
		{&api.WorkerStatus{Id: "pc", Problem: "lacks memory"}, "", "worker pc does not compute: lacks memory"},
		{&api.WorkerStatus{Id: "pc", Health: &api.WorkerHealth{State: "backed_off", Reason: "crashed 4 times"}}, "", "worker pc is backed off: crashed 4 times"},
		{&api.WorkerStatus{Id: "pc", Step: 95}, "", ""},
		{&api.WorkerStatus{Id: "pc", Step: 30}, "", "worker pc is not used: it receives and applies the gradients more slowly than the others compute them"},
		{own, "", "worker pc has left"},
	} {
		lines := h.see(&api.ClusterStatus{Leader: "r1", Workers: []*api.WorkerStatus{own, c.helper}}, func(string) string { return c.scaling })
		if got := strings.Join(lines, "\n"); got != c.want {
			t.Errorf("after %v it says %q, want %q", c.helper, got, c.want)
		}
	}
}
