package ps

import (
	"slices"
	"testing"
	"time"

	"go.uber.org/zap"

	"convoy/api"
	"convoy/internal/cluster/metrics"
	"convoy/internal/numeric/tree"
	"convoy/job"
	"convoy/ps/protocol"
)

func manyJobs(now time.Time) (all []*api.JobRecord) {
	phases := []api.Phase{api.Phase_PHASE_RUNNING, api.Phase_PHASE_QUEUED, api.Phase_PHASE_FAILED, api.Phase_PHASE_FINISHED}
	for i := range 100_000 {
		r := &api.JobRecord{Number: uint64(i), Phase: phases[i%4], Active: i%4 == 0}
		if r.Phase.Ended() {
			r.EndedUnixNanos = now.UnixNano()
		}
		all = append(all, r)
	}
	return all
}

func TestSeriesAreBoundedAndShowTheLastFailure(t *testing.T) {
	now := time.Now()
	all := manyJobs(now)
	last := all[50_002]
	last.EndedUnixNanos++
	if shown, phases := selectJobsForMetrics(all, now); len(shown) != 400 || !slices.Contains(shown, last) || phases[api.Phase_PHASE_FAILED] != 25_000 {
		t.Errorf("%d jobs are shown of %v", len(shown), phases)
	}
	if shown, _ := selectJobsForMetrics(all, now.Add(61*time.Minute)); len(shown) != 300 {
		t.Errorf("an hour later, %d jobs are shown", len(shown))
	}
}

func BenchmarkWithSeries(b *testing.B) {
	all := manyJobs(time.Now())
	for b.Loop() {
		selectJobsForMetrics(all, time.Now())
	}
}

func TestEachWorkerIsCountedOnce(t *testing.T) {
	f := newWorkerRegistry(func() time.Duration { return 0 }, newChangeNotifier(), zap.NewNop())
	for _, name := range []string{"busy", "idle", "wrong", "drained", "flaky", "needed", "hung"} {
		f.workers[name] = &protocol.Worker{Heartbeat: &api.Hello{ArithmeticVersion: job.ArithmeticVersion}}
	}
	f.quarantined["wrong"], f.lostWorkers["gone"] = &api.Quarantined{}, &lostWorker{}
	f.recordProblem("gone", "1", "no NATS")
	f.recordProblem("deaf", "1", "no NATS")
	f.lostWorkers["off"] = &lostWorker{}
	jobs := map[string]string{"busy": "a", "wrong": "a", "needed": "a", "hung": "a"}
	drains := map[string]*api.Drain{"drained": {}, "off": {}, "wrong": {}}
	faults := map[string]*api.WorkerHealth{"flaky": {State: "backed_off"}, "needed": {State: "backed_off"}, "hung": {State: "hung"}}
	rows := f.workerStatuses(func(string) ([]tree.Node, time.Duration) { return nil, 0 })
	for _, row := range rows {
		row.Drain, row.Health = drains[row.Id], faults[row.Id]
	}
	want := metrics.WorkerCounts{Busy: 2, Idle: 1, Quarantined: 1, UnableToTrain: 1, RecentlyLost: 1, Drained: 2, BackedOff: 1, Hung: 1}
	if got := f.countByState(rows, func(w string) string { return jobs[w] }); got != want {
		t.Errorf("%+v", got)
	}
}
