package ps_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"convoy/internal/test/property"
	"convoy/ps/allocator"
)

// cluster has one worker for each letter, which names its job; "-" is none. Its jobs are active,
// are called a, b, c and so on, and can use eight workers.
func cluster(workers string, jobs int) allocator.ClusterSnapshot {
	c := allocator.ClusterSnapshot{ReplicaMemoryLimitBytes: 100}
	for i, jobID := range strings.Split(workers, "") {
		c.Workers = append(c.Workers, allocator.Worker{ID: fmt.Sprint("w", i), CurrentJobID: strings.Trim(jobID, "-"), MemoryBytes: 1})
	}
	for i := range jobs {
		c.Jobs = append(c.Jobs, allocator.Job{ID: string(rune('a' + i)), QueuePosition: allocator.QueuePosition{JobNumber: uint64(i)}, Admitted: true, MinWorkers: 1, FirstGrantWorkerCount: 1, MaxUsefulWorkers: 8, ComputeFraction: 1, ReplicaMemoryBytes: 1})
	}
	return c
}

func TestShares(t *testing.T) {
	for name, test := range map[string]struct {
		workers string
		jobs    int
		change  func(j []allocator.Job, w []allocator.Worker)
		want    string
	}{
		"equal shares":     {"aaaa", 2, func([]allocator.Job, []allocator.Worker) {}, "aabb"},
		"the oldest first": {"--", 3, func([]allocator.Job, []allocator.Worker) {}, "ab"},
		"no needless move": {"cb", 3, func([]allocator.Job, []allocator.Worker) {}, "cb"},
		"priority":         {"aab", 3, func(j []allocator.Job, _ []allocator.Worker) { j[2].Priority, j[2].MaxUsefulWorkers = 1, 2 }, "acc"},
		"owners":           {"abca", 4, func(j []allocator.Job, _ []allocator.Worker) { j[3].Owner = "ada" }, "abdd"},
		"a sweep is one": {"abca", 4, func(j []allocator.Job, _ []allocator.Worker) {
			j[0].SweepID, j[1].SweepID, j[2].SweepID = "s", "s", "s"
		}, "abdd"},
		"the greater gain": {"ab-", 2, func(j []allocator.Job, _ []allocator.Worker) { j[0].ComputeFraction = 0.3 }, "abb"},
		"no gain": {"aabb", 2, func(j []allocator.Job, w []allocator.Worker) {
			j[0].MaxUsefulWorkers, w[0].IsSpareInCurrentJob = 1, true
		}, "babb"},
		"a reserve":         {"a--", 1, func(j []allocator.Job, _ []allocator.Worker) { j[0].MaxUsefulWorkers, j[0].MaxWorkers = 1, 2 }, "aa-"},
		"a minimum is kept": {"aaab", 2, func(j []allocator.Job, _ []allocator.Worker) { j[0].FirstGrantWorkerCount = 3 }, "aaab"},
		"passing":           {"aa", 2, func(j []allocator.Job, _ []allocator.Worker) { j[0].MinWorkers, j[0].FirstGrantWorkerCount = 3, 3 }, "bb"},
		"the large worker":  {"a-", 2, func(j []allocator.Job, w []allocator.Worker) { j[1].WorkerMemoryBytes, w[0].MemoryBytes = 2, 2 }, "ba"},
		"the fastest cores": {"---", 1, func(j []allocator.Job, w []allocator.Worker) {
			j[0].MaxUsefulWorkers, j[0].MaxWorkers, w[1].RelativeSpeed = 1, 1, 2
		}, "-a-"},
		"a good link for the small job": {"aaa", 2, func(j []allocator.Job, w []allocator.Worker) {
			j[1].MaxUsefulWorkers, w[0].IsSpareInCurrentJob, w[0].LinkBytesPerSecond, w[1].LinkBytesPerSecond = 1, true, 1e6, 1e8
		}, "aba"},
		"a short job keeps its worker": {"a-", 1, func(j []allocator.Job, w []allocator.Worker) {
			j[0].MaxUsefulWorkers, j[0].MaxWorkers, w[1].RelativeSpeed = 1, 1, 2
		}, "a-"},
		"a long job changes it": {"a-", 1, func(j []allocator.Job, w []allocator.Worker) {
			j[0].MaxUsefulWorkers, j[0].MaxWorkers, j[0].HasTimeLeftForWorkerSwap, w[1].RelativeSpeed = 1, 1, true, 2
		}, "-a"},
		"but not for a little": {"a-", 1, func(j []allocator.Job, w []allocator.Worker) {
			j[0].MaxUsefulWorkers, j[0].MaxWorkers, j[0].HasTimeLeftForWorkerSwap, w[1].RelativeSpeed = 1, 1, true, 1.3
		}, "a-"},
		"a spare goes to a waiting job": {"aa", 2, func(j []allocator.Job, _ []allocator.Worker) {
			j[0].Priority, j[0].UnwantedWorkerIDs = 1, []string{"w0"}
		}, "ba"},
		"a spare stays if no job waits": {"aa", 1, func(j []allocator.Job, _ []allocator.Worker) { j[0].UnwantedWorkerIDs = []string{"w0"} }, "aa"},
		"workers that uneven shares make useless": {"aaaaaaa", 2, func(j []allocator.Job, _ []allocator.Worker) {
			j[0].Priority, j[0].WorkUnits = 1, 8
		}, "aaaabbb"},
		"slow workers that together shorten the step": {"aaaaa", 2, func(j []allocator.Job, w []allocator.Worker) {
			j[0].Priority, j[0].WorkUnits, w[3].RelativeSpeed, w[4].RelativeSpeed = 1, 8, 0.5, 0.5
		}, "aaaaa"},
		"a backed-off worker gets no job": {"ab", 2, func(_ []allocator.Job, w []allocator.Worker) { w[1].IsBackedOff = true }, "a-"},
		"unless it is the only one":       {"-", 1, func(_ []allocator.Job, w []allocator.Worker) { w[0].IsBackedOff = true }, "a"},
		"or the job cannot start without it": {"--", 1, func(j []allocator.Job, w []allocator.Worker) {
			j[0].MinWorkers, j[0].FirstGrantWorkerCount, w[1].IsBackedOff = 2, 2, true
		}, "aa"},
		"a reliable worker first": {"--", 1, func(j []allocator.Job, w []allocator.Worker) {
			j[0].MaxUsefulWorkers, j[0].MaxWorkers, w[0].IsUnreliable = 1, 1, true
		}, "-a"},
		"a banned worker is not even a spare": {"aa", 1, func(j []allocator.Job, _ []allocator.Worker) { j[0].BannedWorkerIDs = []string{"w0"} }, "-a"},
		"before admission":                    {"aa", 2, func(j []allocator.Job, _ []allocator.Worker) { j[1].Admitted = false }, "aa"},
	} {
		c := cluster(test.workers, test.jobs)
		test.change(c.Jobs, c.Workers)
		got := ""
		for _, jobID := range allocator.Decide(c).JobIDByWorkerIndex {
			got += (jobID + "-")[:1]
		}
		if got != test.want {
			t.Errorf("%s: %s become %s, want %s", name, test.workers, got, test.want)
		}
	}
}

func TestJobsSayWhatTheyWaitFor(t *testing.T) {
	c := cluster("aa", 5)
	c.Jobs[0].Priority, c.Jobs[0].MaxUsefulWorkers = 1, 1
	c.Jobs[1].ReplicaMemoryBytes, c.Jobs[1].Admitted = 100, false
	c.Jobs[2].WorkerMemoryBytes = 2 << 30
	for jobID, want := range map[string]string{
		"b": "of memory on the coordinators: in use by a and 1 more",
		"c": "it needs 1, and 0 of 2 can work on it; each needs 2",
		"e": "waiting for workers: in use by a and 1 more",
	} {
		if got := allocator.Decide(c).WaitReasonByJobID[jobID]; !strings.Contains(got, want) {
			t.Errorf("%s is %q, want %q", jobID, got, want)
		}
	}
}

func drawCluster(t *rapid.T) allocator.ClusterSnapshot {
	draw := func(low, high int) int { return rapid.IntRange(low, high).Draw(t, "") }
	c := cluster(strings.Repeat("-", draw(1, 7)), draw(1, 7))
	c.ReplicaMemoryLimitBytes = int64(draw(3, 9))
	differInMemory := draw(0, 1) == 0 // or else in speed
	for i := range c.Workers {
		w := &c.Workers[i]
		w.MemoryBytes, w.RelativeSpeed, w.IsUnreliable = 3, 1, draw(0, 4) == 4
		if differInMemory {
			w.MemoryBytes = int64(draw(1, 3))
		} else {
			w.RelativeSpeed = []float64{1, 1, 0.95, 0.5, 0.2}[draw(0, 4)]
		}
		w.IsBackedOff = w.IsUnreliable && draw(0, 1) == 1
	}
	for i := range c.Jobs {
		j := &c.Jobs[i]
		j.Admitted, j.Priority, j.Owner, j.MaxUsefulWorkers, j.FirstGrantWorkerCount = false, draw(0, 1), fmt.Sprint(draw(0, 2)), draw(1, 4), draw(1, 3)
		j.MinWorkers, j.ReplicaMemoryBytes, j.WorkerMemoryBytes, j.ComputeFraction = draw(1, j.FirstGrantWorkerCount), int64(draw(1, 3)), int64(draw(1, 3)), 1/float64(draw(1, 3))
		if hasStarted := j.FirstGrantWorkerCount == 1; !hasStarted {
			continue
		}
		j.MaxUsefulWorkers <<= draw(0, 1)
		j.WorkUnits, j.HasTimeLeftForWorkerSwap = j.MaxUsefulWorkers*draw(0, 1), draw(0, 1) == 1
	}
	return c
}

// carryOut applies a decision, and reports whether that changed anything.
func carryOut(c allocator.ClusterSnapshot, d allocator.Decision) (changed bool) {
	for i, j := range c.Jobs {
		c.Jobs[i].Admitted = slices.Contains(d.JobsToAdmit, j.ID) || j.Admitted && !slices.Contains(d.JobsToEvict, j.ID)
	}
	for i, jobID := range d.JobIDByWorkerIndex {
		if slices.Contains(d.JobsToEvict, jobID) {
			jobID = ""
		}
		changed, c.Workers[i].CurrentJobID = changed || c.Workers[i].CurrentJobID != jobID, jobID
	}
	for i := range c.Jobs {
		reviewSpares(&c.Jobs[i], c.Workers)
	}
	return changed || len(d.JobsToAdmit)+len(d.JobsToEvict) > 0
}

// reviewSpares has a started job give up its very slow workers, as long as it has a fast one.
func reviewSpares(j *allocator.Job, workers []allocator.Worker) {
	if !slices.ContainsFunc(workers, func(w allocator.Worker) bool { return w.CurrentJobID == j.ID && j.CanUse(&w) && w.RelativeSpeed > 0.9 }) {
		j.UnwantedWorkerIDs = nil
		return
	}
	for _, w := range workers {
		if w.CurrentJobID == j.ID && w.RelativeSpeed < 0.3 && j.MinWorkers == 1 {
			j.UnwantedWorkerIDs = append(j.UnwantedWorkerIDs, w.ID)
		}
	}
}

// Whenever a job comes, the decisions soon stop changing, and the active jobs fit into memory.
func TestDecisionsSettle(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		c := drawCluster(t)
		all := c.Jobs
		for n := range all {
			c.Jobs = all[:n+1]
			for round := 0; carryOut(c, allocator.Decide(c)); round++ {
				taken := int64(0)
				for _, j := range c.Jobs {
					if j.Admitted {
						taken += j.ReplicaMemoryBytes
					}
				}
				if round > 8 || taken > c.ReplicaMemoryLimitBytes {
					t.Fatalf("round %d, with %d bytes taken: %+v\nthen %+v", round, taken, c, allocator.Decide(c))
				}
			}
		}
	})
}

func BenchmarkDecide(b *testing.B) {
	c := cluster(strings.Repeat("-", 256), 512)
	c.ReplicaMemoryLimitBytes = 1000
	for b.Loop() {
		allocator.Decide(c)
	}
}

func TestLineGoesByPriorityAndThenByOwner(t *testing.T) {
	c := allocator.ClusterSnapshot{Workers: []allocator.Worker{{ID: "w", CurrentJobID: "a1"}}}
	for i, id := range []string{"a1", "c1", "a2", "a3", "b1", "b2"} {
		c.Jobs = append(c.Jobs, allocator.Job{ID: id, Owner: id[:1], QueuePosition: allocator.QueuePosition{JobNumber: uint64(i)}, MinWorkers: 1, FirstGrantWorkerCount: 1, MaxUsefulWorkers: 1})
	}
	c.Jobs[0].Admitted, c.Jobs[1].Priority = true, -1
	if got, want := allocator.Decide(c).NextWaitingJobIDs, []string{"b1", "a2", "b2", "a3", "c1"}; !slices.Equal(got, want) {
		t.Errorf("line %v, want %v", got, want)
	}
}
