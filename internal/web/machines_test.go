package web

import (
	"strings"
	"testing"

	"convoy/api"
)

func TestMachinesSayWhyAWorkerIsNotUsed(t *testing.T) {
	fast := &api.WorkerStatus{Id: "fast", Job: "j", Step: 100, Ranges: []*api.Block{{}}}
	for want, other := range map[string]*api.WorkerStatus{
		"the job is as fast without it":         {Id: "spare", Job: "j", Step: 30, Reserve: true},
		"it receives and applies the gradients": {Id: "slow", Job: "j", Step: 30},
	} {
		html, err := fragment("machines", overview{visit: &visit{}, Cluster: &api.ClusterStatus{Workers: []*api.WorkerStatus{fast, other}}})
		if text := string(html); err != nil || strings.Count(text, "not used") != 1 || !strings.Contains(text, "not used: "+want) {
			t.Errorf("worker %s: %v\n%s", other.Id, err, text)
		}
	}
}

func TestMachinesShowDrainsAndFaults(t *testing.T) {
	for want, w := range map[string]*api.WorkerStatus{
		`>draining</span> <span class="quiet">&lt;b&gt; (by ann)`: {Job: "j", Drain: &api.Drain{By: "ann", Reason: "<b>"}},
		">drained</span>": {Drain: &api.Drain{}},
		`>backed off</span> <span class="quiet">crashed 4 times; next trial in 20s`: {Health: &api.WorkerHealth{State: "backed_off", Reason: "crashed 4 times", RetrySeconds: 20}},
	} {
		w.Id, w.Threads = "w1", 1
		html, err := fragment("machines", overview{visit: &visit{}, Cluster: &api.ClusterStatus{Workers: []*api.WorkerStatus{w}}})
		if text := string(html); err != nil || !strings.Contains(text, want) || strings.Contains(text, "idle") {
			t.Errorf("want %s, and no idle worker: %v\n%s", want, err, text)
		}
	}
}
