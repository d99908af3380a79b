package stories

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"convoy/api"
	"convoy/client"
	"convoy/internal/system/failpoint"
	"convoy/internal/test/skip"
	"convoy/internal/test/testenv"
	"convoy/job"
	"convoy/keys"
	"convoy/test/clustertest"
)

// restartAll kills all replicas, and starts them again.
func restartAll(c *clustertest.Cluster) {
	for _, do := range []func(string){c.Kill, c.Restart} {
		for _, m := range c.Members {
			do(m.ID)
		}
	}
}

// waitForWorkers waits until want accepts the workers that the cluster status shows in a job.
func waitForWorkers(c *clustertest.Cluster, job string, want func(workers []string) bool) {
	c.Eventually("the job has the wanted workers", func(ctx context.Context) bool {
		s, err := c.Client.Cluster(ctx)
		var workers []string
		for _, w := range s.GetWorkers() {
			if w.Job == job {
				workers = append(workers, w.Id)
			}
		}
		return err == nil && want(workers)
	})
}

func TestDrainsAndUpdatesOutlastTheLeader(t *testing.T) {
	skip.Long(t)
	t.Parallel()
	c := clustertest.Start(t, clustertest.Config{Replicas: 3, Workers: 2})
	ctx, moved := testenv.PatientContext(t)
	only := func(worker string) func([]string) bool {
		return func(workers []string) bool { return slices.Equal(workers, []string{worker}) }
	}
	id := c.Submit(clustertest.OnWorkers(2, tiny("steady", 100000)), clustertest.Small())
	c.WaitStep(id, 3)
	recipe := c.Status(id).RecipeHash
	_, err := c.Client.Drain(ctx, []string{"w1"}, "new fan")
	c.Must(err, "drain")
	waitForWorkers(c, id, only("w2"))
	_, err = c.Client.Update(ctx, id, client.Update{Priority: new(int32(5)), WorkersMax: new(uint32(1))})
	c.Must(err, "update")

	wantSettings := func(after string) {
		t.Helper()
		moved()
		m, err := c.Client.Machines(ctx, []string{"w1"})
		c.Must(err, "find the machine after %s", after)
		if d := m.Machines[0].Drain; d.GetReason() != "new fan" {
			t.Errorf("after %s the drain is %v", after, d)
		}
		found, _, err := c.Client.Search(ctx, client.Query{Where: []string{"priority=5", "workers.max=1"}})
		c.Must(err, "search after %s", after)
		if len(found) != 1 {
			t.Fatalf("after %s, %d jobs have the new settings", after, len(found))
		}
		if s := found[0]; s.Priority != 5 || s.WorkersMax != 1 || s.RecipeHash != recipe {
			t.Errorf("after %s the job has priority %d, at most %d workers, and the recipe %s", after, s.Priority, s.WorkersMax, s.RecipeHash)
		}
	}
	leader := c.Leader()
	c.Kill(leader)
	wantSettings("a change of leader")
	c.WaitMore(id)
	c.Restart(leader)
	restartAll(c)
	wantSettings("a restart")
	c.WaitMore(id)
	waitForWorkers(c, id, only("w2"))

	_, err = c.Client.Undrain(ctx, []string{"w1"})
	c.Must(err, "undrain")
	_, err = c.Client.Drain(ctx, []string{"w2"}, "")
	c.Must(err, "drain the other machine")
	waitForWorkers(c, id, only("w1"))
	c.WaitMore(id)

	_, err = c.Client.Drain(ctx, []string{"w1"}, "new fan")
	c.Must(err, "drain again")
	backup, err := backUp(c)
	c.Must(err, "back up")
	replace(c, "n1")("n1", backup)
	wantSettings("a restore")
}

// One job fails on the coordinators, so its checkpoint is older than its committed steps. The other fails in
// its final test, which needs the thresholds of its last validation. The test is not parallel, because it
// arms the process's failpoints.
func TestAResumedJobHasTheModelOfAnUndisturbedOne(t *testing.T) {
	skip.Long(t)
	set, err := withSeveralLabels(t, clustertest.Digits(240, 31, 4<<20)).WithValidation(t.Context(), job.ValidationUnit/4, nil)
	if err != nil {
		t.Fatal(err)
	}
	c := clustertest.Start(t, clustertest.Config{Replicas: 3, Workers: 2})
	submit := func(name string) string {
		return c.Submit(fmt.Sprintf("name: %s\n%sbatch: 8\nepochs: 4\nthresholds: best\n", name, measuredJob), set)
	}
	want := c.WaitDone(submit("undisturbed"))

	c.Must(failpoint.Arm("panic-update@unsaved:120"), "arm") // three replicas apply each of 40 steps
	t.Cleanup(func() { c.Must(failpoint.Arm(""), "disarm") })
	repair := failpoint.OnStep("untested", func(_ context.Context, step int) {
		if uint64(step) == want.Steps-1 {
			panic("a bug in the test step")
		}
	})
	failed := []*api.JobStatus{c.WaitEnd(submit("unsaved")), c.WaitEnd(submit("untested"))}
	repair()
	c.Must(failpoint.Arm(""), "disarm")
	if s := failed[0]; s.CheckpointStep >= s.Committed {
		t.Fatalf("job %s has saved step %d of %d, so it has nothing to recompute", s.Job, s.CheckpointStep, s.Committed)
	}
	restartAll(c)
	for _, s := range failed {
		if s.Phase != api.Phase_PHASE_FAILED {
			t.Fatalf("job %s is %v, want it to fail", s.Job, s.Phase)
		}
		c.Resume(s.Job)
		got := c.WaitDone(s.Job)
		clustertest.CheckLedger(t, c.Rows(s.Job), got)
		if got.Digest != want.Digest || !bytes.Equal(c.Model(s.Job), c.Model(want.Job)) {
			t.Errorf("job %s has another model, with the digest %s instead of %s", s.Job, got.Digest, want.Digest)
		}
		if !proto.Equal(got.Test(), want.Test()) {
			t.Errorf("job %s has the test results %v, want %v", s.Job, got.Test(), want.Test())
		}
	}
}

func TestUsersControlOnlyTheirOwnJobs(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, clustertest.Config{Replicas: 3, Keys: true})
	ctx, _ := testenv.PatientContext(t)
	ada := c.Dial(c.Authority.Key(keys.User, "ada"))
	own, err := ada.Submit(ctx, client.Submission{RequestID: "a-request-of-ada-1", File: []byte(tiny("own", 1)), Data: clustertest.Small()})
	c.Must(err, "submit")
	other := c.Submit(tiny("other", 1), clustertest.Small())
	for i, step := range []struct {
		by       *client.Client
		priority int32
		allowed  bool
	}{{ada, -5, true}, {ada, 0, true}, {ada, 1, false}, {c.Client, 9, true}, {ada, 10, false}, {ada, 4, true}, {ada, 5, false}} {
		_, err := step.by.Update(ctx, own.Job, client.Update{Priority: &step.priority})
		if denied := strings.Contains(fmt.Sprint(err), "ask an admin"); denied == step.allowed || (err == nil) != step.allowed {
			t.Errorf("update %d, to priority %d: %v", i, step.priority, err)
		}
	}

	all, err := ada.List(ctx)
	c.Must(err, "list")
	plan, err := ada.PlanCancellation(ctx, all)
	c.Must(err, "plan")
	if len(plan.Jobs) != 1 || !slices.Equal(plan.Forbidden, []string{other}) {
		t.Errorf("the plan is %+v", plan)
	}
	_, err = ada.CancelAll(ctx, client.Cancellation{Jobs: all}) // the leader must not rely on the plan
	c.Must(err, "cancel")
	if mine, others := c.Status(own.Job), c.Status(other); mine.Reason != "cancelled by user ada" || others.Phase.Ended() {
		t.Errorf("her job is %v (%s), and the other one %v", mine.Phase, mine.Reason, others.Phase)
	}
}
