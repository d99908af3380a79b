package cluster

import (
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"convoy/api"
	"convoy/internal/cluster/metrics"
)

// TestMetricsPagesShowWhatTheDocsList: every metric of ours is on a page and in
// docs/reference/metrics.md, and the other way round.
func TestMetricsPagesShowWhatTheDocsList(t *testing.T) {
	replica, worker := metrics.NewReplica(), metrics.NewWorker()
	replica.CountRejectedCall("/a/method", "malformed")
	replica.RegisterDiskMetrics(func() *api.DiskSpace { return &api.DiskSpace{} })
	measured := &api.Measured{Metrics: []*api.Metric{{Name: "macro_f1"}}}
	running := &api.JobStatus{Job: "a", Phase: api.Phase_PHASE_RUNNING, HasTrainLoss: true, HasTest: true, TestMeasured: measured, Validation: &api.Scores{Measured: measured}}
	replica.RegisterClusterMetrics(func() *metrics.ClusterSnapshot {
		machine := &api.WorkerStatus{Id: "w1", Drain: &api.Drain{}, Health: &api.WorkerHealth{State: "backed_off"}}
		return &metrics.ClusterSnapshot{Jobs: []metrics.JobSnapshot{{JobStatus: running}}, Machines: []*api.WorkerStatus{machine}, WebhookEnabled: true, LagByCoordinator: map[string]time.Duration{"r1": 0}}
	})
	text, err := os.ReadFile("../../docs/reference/metrics.md")
	if err != nil {
		t.Fatal(err)
	}
	_, both, _ := strings.Cut(string(text), "\n## Both\n")
	both, coordinators, _ := strings.Cut(both, "\n## Coordinator\n")
	coordinators, workers, _ := strings.Cut(coordinators, "\n## Worker\n")
	workers, servers, _ := strings.Cut(workers, "\n## Model server\n")
	server := metrics.NewModelServer(func() int { return 0 })
	server.ObserveRequest("predict", http.StatusOK, time.Second)
	for _, c := range []struct {
		name   string
		of     *metrics.Process
		listed string
	}{
		{"coordinator", &replica.Process, both + coordinators},
		{"worker", &worker.Process, both + workers},
		{"model server", &server.Process, both + servers},
	} {
		t.Run(c.name, func(t *testing.T) {
			c.of.RegisterBuildInfo("v1")
			c.of.RegisterTLSKeyExpiry(time.Now)
			c.of.CountRefetchedObjects(metrics.LabelTrainState, 2)
			c.of.CountRejectedMessage("partial", "step")
			c.of.RegisterTransportMetrics(func() metrics.TransportStats { return metrics.TransportStats{SentBytes: 7} })
			page := pageOf(c.of)
			shown, listed := names(page, `(?m)^# TYPE (convoy_\w+) `), names(c.listed, "(?m)^\\| `(convoy_\\w+)` ")
			if len(shown) == 0 || !slices.Equal(shown, listed) {
				t.Errorf("the page shows %v, the docs list %v", shown, listed)
			}
			for _, want := range []string{`convoy_repairs_total{what="state"} 2`, `convoy_bus_refused_total{kind="partial",reason="step"} 1`} {
				if !strings.Contains(page, want+"\n") {
					t.Errorf("no %s in\n%s", want, page)
				}
			}
		})
	}
}

func TestMetricsNameMachinesAndCauses(t *testing.T) {
	replica := metrics.NewReplica()
	replica.RegisterClusterMetrics(func() *metrics.ClusterSnapshot {
		return &metrics.ClusterSnapshot{Machines: []*api.WorkerStatus{
			{Id: "a-17", Machine: "a", Health: &api.WorkerHealth{State: "backed_off", Cause: "crash", Reason: "crashed 4 times", RetrySeconds: 20}},
			{Id: "b-18", Machine: "b", Health: &api.WorkerHealth{State: "hung", Cause: "hang"}, Drain: &api.Drain{Reason: "new fan"}},
		}}
	})
	got, want := names(pageOf(&replica.Process), `(?m)^convoy_machine_(.*)`), []string{
		`drained{machine="b"} 1`,
		`retry_seconds{machine="a"} 20`,
		`unhealthy{cause="crash",machine="a",state="backed_off"} 1`,
		`unhealthy{cause="hang",machine="b",state="hung"} 1`,
	}
	if !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}

func names(text, pattern string) (list []string) {
	for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
		list = append(list, m[1])
	}
	slices.Sort(list)
	return list
}

func pageOf(p *metrics.Process) string {
	page := httptest.NewRecorder()
	p.HTTPHandler().ServeHTTP(page, httptest.NewRequest(http.MethodGet, "/metrics", nil))
	return page.Body.String()
}
