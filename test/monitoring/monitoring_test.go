//go:build long

// Package monitoring checks deploy/monitoring against the scrapes of a real cluster. The checks that
// need promtool run with `make monitoring`.
package monitoring

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"

	"convoy/api"
	"convoy/job"
	"convoy/test/clustertest"
)

func TestMain(m *testing.M) { clustertest.Main(m) }

// shows waits until the leader's page has all lines.
func shows(c *clustertest.Cluster, lines ...string) {
	c.T.Helper()
	for _, line := range lines {
		c.Eventually(line, func(context.Context) bool {
			return strings.Contains(c.Replicas[c.Leader()].Scrape(), "\nconvoy_"+line+"\n")
		})
	}
}

func ofJob(metric, job string, value any) string {
	return fmt.Sprintf("job_%s{job_id=%q} %v", metric, job, value)
}

func TestStalledAndFailedJobsAlert(t *testing.T) {
	if os.Getenv("PROMTOOL") == "" {
		t.Skip("`make monitoring` runs this test")
	}
	c := clustertest.Start(t, clustertest.Config{Replicas: 3, Workers: 1, Keys: true})
	c.Workers["w1"].Metrics.RegisterBuildInfo("test")
	submit := func(file string) string { return c.Submit(file, clustertest.Small()) }
	validated, err := clustertest.Small().WithValidation(t.Context(), job.ValidationUnit/10, nil)
	c.Must(err, "set validation examples aside")
	done := c.WaitDone(c.Submit(clustertest.Job(2, 1), validated))
	shows(c, `workers{state="idle"} 1`, `jobs{phase="finished"} 1`, "voters 3",
		ofJob("step", done.Job, done.Steps), ofJob("epoch", done.Job, 2), ofJob("train_loss", done.Job, done.TrainLoss),
		ofJob("test_loss", done.Job, done.TestLoss), ofJob("test_accuracy", done.Job, done.TestAccuracy),
		ofJob("validation_loss", done.Job, done.GetValidation().GetLoss()), ofJob("validation_accuracy", done.Job, done.GetValidation().GetAccuracy()))
	var seen history
	seen.scrape(c, 1)

	// No scrape sees this job before its leader is killed.
	failed := c.WaitEnd(submit(strings.Replace(clustertest.Job(2, 2), "0.05", "1e30", 1))).Job
	killed := c.Leader()
	c.Kill(killed)

	paused := submit(clustertest.Job(10_000, 3))
	c.WaitStep(paused, 1)
	stalled := submit(clustertest.Job(10_000, 4) + "priority: 1\n")
	c.WaitStep(stalled, 1)
	shows(c, ofJob("displaced", paused, 1), ofJob("workers", stalled, 1), `workers{state="busy"} 1`)
	_, err = c.Client.Pause(t.Context(), paused)
	c.Must(err, "pause")
	c.Watch(paused, func(s *api.JobStatus) bool { return s.Phase == api.Phase_PHASE_PAUSED })
	c.StopWorker("w1")
	submit(clustertest.Job(1, 5))
	shows(c, ofJob("workers", stalled, 0), `jobs{phase="queued"} 1`)
	seen.scrape(c, 0)

	seen.check(t, append(dashboardQueries(t, "29m"), firing("14m"), firing("29m",
		fmt.Sprintf(`{alertname="ConvoyJobStalled", job_id=%q}`, stalled),
		fmt.Sprintf(`{alertname="ConvoyJobFailed", job_id=%q}`, failed),
		fmt.Sprintf(`{alertname="ConvoyCoordinatorDown", instance=%q}`, killed),
		`{alertname="ConvoyCoordinatorLags"}`, `{alertname="ConvoyNoSpareCoordinator"}`)))
}
