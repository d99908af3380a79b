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
