package stories

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"convoy/api"
	"convoy/client"
	"convoy/data"
	"convoy/internal/lists"
	"convoy/internal/system/failpoint"
	"convoy/internal/test/skip"
	"convoy/internal/test/testenv"
	"convoy/job"
	"convoy/test/clustertest"
	"convoy/worker"
)

// tiny is a job with cheap steps that writes no checkpoint by itself.
func tiny(name string, epochs int) string {
	return fmt.Sprintf(`name: %s
model: {layers: [{type: maxpool, kernel: 4}, {type: flatten}, {type: linear, out: 10}]}
data: {name: small, dir: .}
batch: 8
epochs: %d
checkpoint: {every: 1000000, best: none}
`, name, epochs)
}

// wantSaved demands that a job has ended in a phase, with its last step in its model.
func wantSaved(t *testing.T, c *clustertest.Cluster, s *api.JobStatus, phase api.Phase) {
	t.Helper()
	if s.Phase != phase || s.Step == 0 || s.CheckpointStep != s.Step {
		t.Fatalf("job %s is %v at step %d with the checkpoint of step %d (%s), want it %v and saved", s.Job, s.Phase, s.Step, s.CheckpointStep, s.Reason, phase)
	}
	c.Model(s.Job)
}

func TestCancelKeepsTheStep(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, clustertest.Config{Replicas: 3, Workers: 1})
	started := func(name string) string {
		id := c.Submit(tiny(name, 10000), clustertest.Small())
		c.WaitStep(id, 3)
		return id
	}
	cancel := func(id string) *api.JobStatus {
		ctx, _ := testenv.PatientContext(t)
		s, err := c.Client.Cancel(ctx, id)
		c.Must(err, "cancel")
		return s
	}
	paused := started("paused")
	c.Pause(paused)
	wantSaved(t, c, cancel(paused), api.Phase_PHASE_CANCELLED)

	// A plain gRPC client makes one call and reads the phase.
	var s *api.JobStatus
	var err error
	plain := started("plain")
	c.Eventually("a leader to answer", func(ctx context.Context) bool {
		s, err = api.NewJobsClient(c.Client.Connections()[0]).Cancel(ctx, &api.JobRequest{Job: plain})
		return status.Code(err) != codes.Unavailable
	})
	c.Must(err, "cancel")
	wantSaved(t, c, s, api.Phase_PHASE_CANCELLED)

	sweep, err := job.ParseSweep([]byte(tiny("trials", 10000)+"sweep: {parameters: {seed: [1, 2]}}\n"), "sweep.yaml")
	c.Must(err, "parse the sweep")
	r, err := c.Client.SubmitSweep(t.Context(), client.SweepSubmission{RequestID: "cancel-keeps-the-step", Sweep: sweep, Data: slices.Repeat([]*data.Set{clustertest.Small()}, 2)})
	c.Must(err, "submit the sweep")
	c.WaitStep(r.Trials[0].Job, 3)
	r, err = c.Client.CancelSweep(t.Context(), r.Sweep)
	c.Must(err, "cancel the sweep")
	wantSaved(t, c, c.Status(r.Trials[0].Job), api.Phase_PHASE_CANCELLED)
	_, err = c.Client.Model(t.Context(), r.Trials[1].Job, filepath.Join(t.TempDir(), "none"))
	if err == nil || !strings.Contains(err.Error(), "ended before its first step") {
		t.Errorf("the model of a trial that never ran: %v", err)
	}

	orphan := started("orphan")
	c.KillWorker("w1")
	c.Kill(c.Leader())
	wantSaved(t, c, cancel(orphan), api.Phase_PHASE_CANCELLED)
}

// The only coordinator has lost the state, and no worker computes it again.
func TestCancelEndsAJobWhoseStateIsLost(t *testing.T) {
	t.Parallel()
	skip.Long(t)
	c := clustertest.Start(t, clustertest.Config{Replicas: 3, Workers: 1})
	id := c.Submit(tiny("lost", 10000), clustertest.Small())
	c.WaitFor(id, func(s *api.JobStatus) bool { return s.Committed > 3 })
	c.KillWorker("w1")
	restartAll(c)
	c.Cancel(id)
	if s := c.Status(id); s.Phase != api.Phase_PHASE_CANCELLED || !strings.Contains(s.Reason, "were not saved") {
		t.Errorf("the job is %v: %s", s.Phase, s.Reason)
	}
}

// Each job panics at another place. All fail, and the same processes finish a healthy job.
func TestAPanicEndsOnlyItsJob(t *testing.T) {
	skip.Long(t, skip.Race)
	t.Parallel()
	saves := map[failpoint.Point]bool{failpoint.Evaluate: true, failpoint.WorkerUpdate: true}
	points := []failpoint.Point{
		failpoint.Build, failpoint.Examples, failpoint.Compute, failpoint.Evaluate, failpoint.WorkerUpdate, failpoint.Initialise, failpoint.Update,
	}
	var traps []string
	for _, p := range points {
		traps = append(traps, fmt.Sprintf("panic-%s@bug-%[1]s", p))
	}
	if err := failpoint.Arm(strings.Join(traps, ",")); err != nil { // other tests have no such jobs
		t.Fatal(err)
	}
	c := clustertest.Start(t, clustertest.Config{Replicas: 3, Workers: 2, Threads: 2})
	var ids []string
	for _, p := range points {
		ids = append(ids, c.Submit(tiny("bug-"+string(p), 10000), clustertest.Small()))
	}
	healthy := c.Submit(clustertest.Job(2, 5), clustertest.Small())
	for i, p := range points {
		s := c.WaitEnd(ids[i])
		if s.Phase != api.Phase_PHASE_FAILED || !strings.Contains(s.Reason, "failpoint "+string(p)) {
			t.Errorf("after panics at %s the job is %v: %s", p, s.Phase, s.Reason)
		} else if saves[p] {
			wantSaved(t, c, s, api.Phase_PHASE_FAILED)
		}
	}
	if got, want := c.WaitDone(healthy).Digest, clustertest.Alone(t, clustertest.Job(2, 5)); got != want {
		t.Errorf("the healthy job has digest %s, alone %s", got, want)
	}
}

// The workers of two machines die twice each at one step, and the leader dies too.
func TestAJobThatKillsItsWorkersFails(t *testing.T) {
	t.Parallel()
	skip.Long(t)
	c := clustertest.Start(t, clustertest.Config{Replicas: 3, Steady: true})
	defer failpoint.OnStep("deadly", func(ctx context.Context, step int) {
		if step == 1 {
			<-ctx.Done()
		}
	})()
	// Each process has a new ID, like a container that is created again.
	hostByWorker := map[string]string{}
	start := func(host string) {
		hostByWorker[c.AddWorkerWith(func(cfg *worker.Config) { cfg.HostIDs = []string{host} })] = host
	}
	start("a")
	start("b")
	id := c.Submit(tiny("deadly", 1), clustertest.Small())
	c.WaitStep(id, 1)
	for n := range 4 {
		var victim string
		c.Eventually("a worker computes the step", func(ctx context.Context) bool {
			s, err := c.SeenBy(ctx, c.Leader())
			victim = lists.Find(s.GetWorkers(), func(k *api.WorkerStatus) bool { return c.Workers[k.Id] != nil && k.High > 0 && k.Step == 1 }).GetId()
			return err == nil && victim != ""
		})
		c.KillWorker(victim)
		start(hostByWorker[victim])
		if n == 1 {
			c.Kill(c.Leader())
		}
	}
	s := c.WaitEnd(id)
	wantSaved(t, c, s, api.Phase_PHASE_FAILED)
	if !strings.Contains(s.Reason, "at step 1, workers died 4 times in a row") {
		t.Errorf("the reason is %q", s.Reason)
	}
}
