package stories

import (
	"strings"
	"testing"

	"convoy/api"
	"convoy/internal/test/skip"
	"convoy/test/clustertest"
)

// Jobs run side by side, pass one that cannot run, make room for an urgent one, and lose a worker
// and the leader. Each ends with the digest that it has alone.
func TestJobsSideBySide(t *testing.T) {
	skip.Long(t, skip.Race)
	t.Parallel()
	c := clustertest.Start(t, clustertest.Config{Replicas: 3, Workers: 2})
	submit := func(file string) string { return c.Submit(file, clustertest.Small()) }
	waits := func(job, reason string) {
		c.WaitFor(job, func(s *api.JobStatus) bool { return strings.Contains(s.Reason, reason) && s.Workers == 0 })
	}
	blocked, endless := submit(clustertest.OnWorkers(3, clustertest.Job(1, 1))), submit(clustertest.Job(10000, 1))
	c.WaitStep(endless, 5)
	waits(blocked, "it needs 3, and 2 of 2 can work on it")

	files := []string{clustertest.FaultJob(), clustertest.Job(2, 5)}
	jobs := []string{submit(files[0]), submit(files[1])}
	c.WaitStep(jobs[0], 3)
	urgent := submit(clustertest.Job(10000, 2) + "priority: 1\n")
	c.WaitStep(urgent, 3)
	waits(endless, "in use by "+urgent+", with a higher priority")

	c.Kill(c.Leader())
	c.Cancel(urgent)
	c.WaitMore(endless)
	c.KillWorker("w1")
	c.Cancel(endless)
	for i, job := range jobs {
		done := c.WaitDone(job)
		if want := clustertest.Alone(t, files[i]); done.Digest != want {
			t.Errorf("job %s has digest %s, alone %s", job, done.Digest, want)
		}
		clustertest.CheckLedger(t, c.Rows(job), done)
	}
}
