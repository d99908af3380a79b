package stories

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"convoy/api"
	"convoy/internal/cluster/bus"
	"convoy/internal/cluster/bus/embedded"
	"convoy/internal/test/skip"
	"convoy/test/clustertest"
	"convoy/worker"
)

// waitSign waits until `cluster status` says something of a worker or, without a name, of
// a coordinator.
func waitSign(c *clustertest.Cluster, worker, text string) {
	c.T.Helper()
	c.Eventually(text+" of "+worker, func(ctx context.Context) bool {
		s, err := c.Client.Cluster(ctx)
		if err != nil {
			return false
		}
		for _, w := range s.Workers {
			if w.Id == worker && strings.Contains(w.Problem, text) {
				return true
			}
		}
		for _, r := range s.Replicas {
			if worker == "" && strings.Contains(r.Problem, text) {
				return true
			}
		}
		return false
	})
}

// logOf returns a job's log. A line reaches it some time after its event.
func logOf(ctx context.Context, c *clustertest.Cluster, job string) (lines []*api.LogLine) {
	c.T.Helper()
	c.Must(c.Client.Logs(ctx, job, false, func(l *api.LogLine) error {
		lines = append(lines, l)
		return nil
	}), "logs")
	return lines
}

// TestTwoClustersOfOneName: both use one NATS server, and have replicas and workers of the
// same names. Their jobs end with the digest of a cluster that is by itself, and both say
// that there is another one.
func TestTwoClustersOfOneName(t *testing.T) {
	skip.Long(t)
	t.Parallel()
	want := clustertest.Alone(t, clustertest.Job(1, 1))
	a := clustertest.Start(t, clustertest.Config{Replicas: 3, Workers: 1})
	b := clustertest.Start(t, clustertest.Config{Replicas: 3, Workers: 1, Beside: a})
	var jobs []string
	for range 2 {
		jobs = append(jobs, a.Submit(clustertest.Job(1, 1), clustertest.Small()), b.Submit(clustertest.Job(1, 1), clustertest.Small()))
	}
	for i, id := range jobs {
		if got := []*clustertest.Cluster{a, b}[i%2].WaitDone(id).Digest; got != want {
			t.Errorf("job %d: digest %s, want %s", i, got, want)
		}
	}
	waitSign(a, "", "another cluster")
	waitSign(b, "", "another cluster")
}

// TestWorkersThatCannotTakePart: the cluster says why, and so does a job that waits for
// one of them.
func TestWorkersThatCannotTakePart(t *testing.T) {
	skip.Long(t, skip.Race)
	t.Parallel()
	c := clustertest.Start(t, clustertest.Config{Replicas: 3})
	c.AddWorkerWith(func(cfg *worker.Config) { cfg.ClusterName = "other" })
	waitSign(c, "w1", "start it with --cluster "+clustertest.Name)
	id := c.Submit(clustertest.Job(1, 1), clustertest.Small())
	c.WaitFor(id, func(s *api.JobStatus) bool { return strings.Contains(s.Reason, "w1 cannot take part") })

	elsewhere, err := embedded.Start(embedded.Options{})
	c.Must(err, "another NATS server")
	t.Cleanup(elsewhere.Shutdown)
	transport, err := bus.Dial(context.Background(), bus.Options{URLs: []string{elsewhere.ClientURL()}})
	c.Must(err, "dial it")
	t.Cleanup(func() { c.Must(transport.Close(), "close") })
	c.AddWorkerWith(func(cfg *worker.Config) { cfg.Transport = transport })
	waitSign(c, "w2", "--nats")

	c.AddWorkerWith(func(cfg *worker.Config) { // below a file there is no folder, for root neither
		cfg.CacheDir = filepath.Join(c.Dir, "file")
		c.Must(writeFile(cfg.CacheDir), "a file")
	})
	waitSign(c, "w3", "--cache")
	if used := c.WaitDone(id).WorkersUsed; len(used) != 1 || used["w3"] == 0 {
		t.Errorf("%v computed, want the worker without a cache", used)
	}
}

// TestOneNameOneWorker: of two workers with one name the first works, and the other one is
// told and takes over when the first has gone.
func TestOneNameOneWorker(t *testing.T) {
	skip.Long(t, skip.Race)
	t.Parallel()
	c := clustertest.Start(t, clustertest.Config{Replicas: 3, Workers: 1})
	id := c.Submit(clustertest.Job(2000, 1), clustertest.Small())
	c.WaitStep(id, 1)
	c.AddWorkerWith(func(cfg *worker.Config) { cfg.ID = "w1" })
	waitSign(c, "w1", "start this one with another --id")
	c.KillWorker("w1")
	s, err := c.Client.Status(t.Context(), id)
	c.Must(err, "status")
	c.WaitStep(id, int(s.Step)+30)
	_, err = c.Client.Cancel(t.Context(), id)
	c.Must(err, "cancel")
}

// TestALostWorkerIsTold: its name, and who has its share.
func TestALostWorkerIsTold(t *testing.T) {
	skip.Long(t)
	t.Parallel()
	c := clustertest.Start(t, clustertest.Config{Replicas: 3, Workers: 2, Steady: true}) // only this leader knows its plans
	id := c.Submit(clustertest.OnWorkers(2, clustertest.Job(2000, 1)), clustertest.Small())
	c.WaitFor(id, func(s *api.JobStatus) bool { return s.Workers == 2 && s.Step > 3 })
	c.KillWorker("w2")
	waitSign(c, "w2", "went to w1")
	var told []*api.LogLine
	c.Eventually("line about the loss", func(ctx context.Context) bool {
		told = slices.DeleteFunc(logOf(ctx, c, id), func(l *api.LogLine) bool { return !strings.Contains(l.Text, "w2 is lost") })
		return len(told) > 0
	})
	if len(told) != 1 {
		t.Errorf("the job's log says of the loss %v, want one line", told)
	}
	_, err := c.Client.Cancel(t.Context(), id)
	c.Must(err, "cancel")
}

func writeFile(path string) error { return os.WriteFile(path, nil, 0o600) }

// TestAGapInTheLogIsNamed while the coordinator that wrote it is away, and is gone when
// that is back.
func TestAGapInTheLogIsNamed(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, clustertest.Config{Replicas: 3, Workers: 1})
	id := c.Submit(clustertest.Job(2000, 1), clustertest.Small())
	c.WaitStep(id, 2)
	for _, m := range c.Members { // the next leader must have seen who led the job
		c.WaitLevel(m.ID, id)
	}
	gone := c.Leader()
	c.Kill(gone)
	hole := func(ctx context.Context) bool {
		return slices.ContainsFunc(logOf(ctx, c, id), func(l *api.LogLine) bool { return l.Replica == gone && strings.Contains(l.Text, "are missing") })
	}
	c.Eventually("line about the gap", hole)
	c.Restart(gone)
	c.Eventually("whole log", func(ctx context.Context) bool { return !hole(ctx) })
	_, err := c.Client.Cancel(t.Context(), id)
	c.Must(err, "cancel")
}

// TestStatusAdvisesRemovalOnlyWithALeader: without one, `cluster remove` could only wait.
func TestStatusAdvisesRemovalOnlyWithALeader(t *testing.T) {
	skip.Long(t)
	t.Parallel()
	c := clustertest.Start(t, clustertest.Config{Replicas: 3})
	c.StopReplica("r3")
	waitSign(c, "", "`coordinator cluster remove r3`")
	c.StopReplica("r2")
	c.Eventually("advice that needs no leader", func(ctx context.Context) bool {
		s, err := c.SeenBy(ctx, "r1")
		if err != nil || s.Leader != "" {
			return false
		}
		for _, r := range s.Replicas {
			if r.Id != "r1" && (strings.Contains(r.Problem, "cluster remove") || !strings.Contains(r.Problem, "`coordinator doctor`")) {
				t.Errorf("without a leader, %s %s", r.Id, r.Problem)
			}
		}
		return true
	})
}
