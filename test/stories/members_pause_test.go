package stories

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"convoy/api"
	"convoy/internal/modelfile"
	"convoy/internal/test/skip"
	"convoy/test/clustertest"
)

// TestPausesChangeNothing: whatever happens while a job is paused, it ends with
// the hash of the run that nobody paused.
func TestPausesChangeNothing(t *testing.T) {
	skip.Under(t, skip.Race, "goroutines meet there as in TestQueueAroundPausedJobs")
	t.Parallel()
	want, other := clustertest.Alone(t, clustertest.FaultJob()), clustertest.Job(1, 7)
	for _, s := range []struct {
		name  string
		tier  tier
		pause func(c *clustertest.Cluster, job string) // pauses it and sees it rest
	}{
		{"nothing else happens", long, func(c *clustertest.Cluster, job string) {
			c.Pause(job)
			c.WaitPaused(job)
		}},
		{"twice", long, func(c *clustertest.Cluster, job string) {
			for range 2 {
				c.Pause(job)
				c.WaitPaused(job)
			}
			c.Resume(job)
			c.Pause(job)
			c.WaitPaused(job)
		}},
		{"it is resumed before it rests", long, func(c *clustertest.Cluster, job string) {
			c.Pause(job)
			c.Resume(job)
			c.Pause(job)
			c.WaitPaused(job)
		}},
		{"the leader is killed while it is pausing", quick, func(c *clustertest.Cluster, job string) {
			leader := c.Leader()
			c.Pause(job)
			c.Kill(leader)
			c.WaitPaused(job)
			c.Restart(leader)
		}},
		{"all workers are replaced", long, func(c *clustertest.Cluster, job string) {
			c.Pause(job)
			c.WaitPaused(job)
			c.StopWorker("w1")
			c.KillWorker("w2")
			c.AddWorker()
			c.AddWorker()
		}},
		{"all replicas are killed", long, func(c *clustertest.Cluster, job string) {
			c.Pause(job)
			c.WaitPaused(job)
			for _, id := range []string{"r1", "r2", "r3"} {
				c.Kill(id)
			}
			for _, id := range []string{"r1", "r2", "r3"} {
				c.Restart(id)
			}
		}},
		{"another job runs", long, func(c *clustertest.Cluster, job string) {
			c.Pause(job)
			c.WaitDone(c.Submit(other, clustertest.Small()))
			c.WaitPaused(job) // they may have run side by side
		}},
	} {
		t.Run(s.name, func(t *testing.T) {
			runIn(t, s.tier)
			t.Parallel()
			c := clustertest.Start(t, clustertest.Config{Replicas: 3, Workers: 2, ChunkFloats: 4096})
			job := c.Submit(clustertest.FaultJob(), clustertest.Small())
			c.WaitStep(job, 21) // the last step may be lost with the leader
			s.pause(c, job)
			rests := c.Status(job)
			if rests.Phase != api.Phase_PHASE_PAUSED || rests.Committed < 20 || rests.Step != rests.Committed || rests.CheckpointStep != rests.Committed {
				t.Errorf("the job rests as %v at step %d, %d committed, with a checkpoint of step %d", rests.Phase, rests.Step, rests.Committed, rests.CheckpointStep)
			}
			file := c.Model(job)
			model, err := modelfile.ReadAny(bytes.NewReader(file), int64(len(file)))
			c.Must(err, "read the checkpoint")
			if rests.Digest != model.Digest.String() || rests.DigestStep != rests.Committed {
				t.Errorf("the job shows the digest %s of state %d, and its checkpoint has %s", rests.Digest, rests.DigestStep, model.Digest)
			}
			if n := holders(c, job, rests.Committed); n < 2 {
				t.Errorf("%d of 3 replicas have the checkpoint of step %d", n, rests.Committed)
			}
			c.Resume(job)
			done := c.WaitDone(job)
			if done.Digest != want {
				t.Errorf("digest %s, want %s", done.Digest, want)
			}
			clustertest.CheckLedger(t, c.Rows(job), done)
		})
	}
}

// holders counts the replicas that have a job's checkpoint of a step on disk.
func holders(c *clustertest.Cluster, job string, step uint64) (n int) {
	for _, p := range c.Members {
		if _, err := os.Stat(filepath.Join(c.Dir, p.ID, "jobs", job, "checkpoints", fmt.Sprintf("step-%09d.safetensors", step))); err == nil {
			n++
		}
	}
	return n
}

// TestQueueAroundPausedJobs: a resumed job waits for the one that runs, and says
// so; a paused one can be cancelled, and keeps what it has done.
func TestQueueAroundPausedJobs(t *testing.T) {
	skip.Long(t, skip.Race)
	t.Parallel()
	c := clustertest.Start(t, clustertest.Config{Replicas: 3, Workers: 1})
	first, second, third := c.Submit(clustertest.Job(1000, 1), clustertest.Small()), c.Submit(clustertest.Job(1000, 2), clustertest.Small()), c.Submit(clustertest.Job(1, 3), clustertest.Small())
	c.WaitStep(first, 5)
	if s := c.Pause(third); s.Phase != api.Phase_PHASE_PAUSED || s.Step != 0 {
		t.Errorf("a job that has not begun is %v at step %d, want it paused at once", s.Phase, s.Step)
	}
	c.Pause(first)
	rests := c.WaitPaused(first)
	c.WaitStep(second, 5)
	s := c.Resume(first)
	if s.Phase != api.Phase_PHASE_QUEUED || !strings.Contains(s.Reason, second) || s.Step != rests.Step {
		t.Errorf("resumed while %s runs: %v at step %d, %q; want it queued at step %d", second, s.Phase, s.Step, s.Reason, rests.Step)
	}
	c.Cancel(second)
	c.WaitStep(first, int(rests.Step)+5)
	c.Pause(first)
	rests = c.WaitPaused(first)
	c.Cancel(first)
	if s := c.Status(first); s.Phase != api.Phase_PHASE_CANCELLED || s.Committed != rests.Committed {
		t.Errorf("cancelled while paused: %v with %d steps, want %d", s.Phase, s.Committed, rests.Committed)
	}
	if rows := c.Rows(first); uint64(len(rows)) != rests.Committed {
		t.Errorf("the ledger of the cancelled job has %d rows, want %d", len(rows), rests.Committed)
	}
	c.Resume(third)
	if got, want := c.WaitDone(third).Digest, clustertest.Alone(t, clustertest.Job(1, 3)); got != want {
		t.Errorf("digest %s, want %s", got, want)
	}
	for _, decide := range []func(context.Context, string) (*api.JobStatus, error){c.Client.Pause, c.Client.Resume} {
		if _, err := decide(t.Context(), third); err == nil || !strings.Contains(err.Error(), "has ended") {
			t.Errorf("a decision on a finished job: %v, want that it has ended", err)
		}
	}
}

// TestJobWaitsForItsWorkers: a job that wants three workers says how many it
// waits for, starts with the third, and goes on with those that are left.
func TestJobWaitsForItsWorkers(t *testing.T) {
	skip.Long(t)
	t.Parallel()
	c := clustertest.Start(t, clustertest.Config{Replicas: 3, Workers: 1})
	file := strings.Replace(clustertest.FaultJob(), clustertest.Network, "lenet-relu", 1) // enough arithmetic for three
	job := c.Submit(file+"workers: {min: 3, max: 3}\n", clustertest.Small())
	for _, ready := range []int{1, 2} {
		s := c.WaitFor(job, func(s *api.JobStatus) bool {
			return s.Reason == fmt.Sprintf("waiting for workers: %d of 3 are ready", ready)
		})
		if s.Step != 0 || s.Workers != 0 {
			t.Errorf("with %d workers of 3 it is at step %d, with %d in the plan", ready, s.Step, s.Workers)
		}
		c.AddWorker()
	}
	c.WaitStep(job, 10)
	first := regexp.MustCompile(`^step 0: plan \d+: .*w1.*w2.*w3`) // a later one may pass over a slow worker
	c.Eventually("first plan with three workers", func(ctx context.Context) bool {
		return slices.ContainsFunc(logOf(ctx, c, job), func(l *api.LogLine) bool { return first.MatchString(l.Text) })
	})
	c.KillWorker("w1")
	c.StopWorker("w3")
	c.Kill(c.Leader()) // the next one does not wait for three either
	if got, want := c.WaitDone(job).Digest, clustertest.Alone(t, file); got != want {
		t.Errorf("digest %s, want %s", got, want)
	}
}
