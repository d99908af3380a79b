package protocol

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"convoy/api"
	"convoy/internal/cluster/bottleneck"
	"convoy/internal/test/skip"
)

func slowerBy(factor float64) machineKind {
	return usualKind.with(func(k *machineKind) { k.each = time.Duration(factor * float64(k.each)) })
}

// limitedJob starts a long job that may have only some of the workers.
func limitedJob(t *testing.T, most uint32, kinds ...machineKind) unequal {
	return clusterShape{replicas: 1, microBatches: 4, steps: 8000, by: workersAdd, most: most, tick: 90 * time.Millisecond}.start(t, 1, kinds...)
}

// passUntilComputing runs until a worker computes, or no longer does.
func (u unequal) passUntilComputing(id string, want bool, limit time.Duration) {
	u.t.Helper()
	for end := u.now + limit; slices.Contains(u.computing(), id) != want; u.pass(time.Second) {
		if u.now > end || len(u.invariants.violations) > 0 {
			u.t.Fatalf("after %v, it is not %v that %s computes: %q", limit, want, id, u.invariants.violations)
		}
	}
}

func TestARecoveredIdleWorkerIsTriedAgainSoon(t *testing.T) {
	skip.Long(t)
	fast := slowerBy(0.25)
	for name, c := range map[string]struct {
		most  uint32
		spell machineKind
	}{
		"one worker":  {1, slowerBy(2.5)},
		"two workers": {2, slowerBy(2.5)},
		"a slow link": {1, fast.with(func(k *machineKind) { k.up, k.down = 15, 15 })},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			u := limitedJob(t, c.most, []machineKind{c.spell, usualKind}[:c.most]...)
			u.pass(5 * time.Second)
			u.add("other", usualKind)
			u.passUntilComputing("w1", false, 3*time.Minute)
			before := u.settle(10 * time.Second)
			u.workers[0].become(fast)
			u.passUntilComputing("w1", true, 90*time.Second)
			u.expectAtMost("after its return", u.settle(time.Minute), 0.8, before)
		})
	}
}

func TestWorkersThatStaySlowCostLittle(t *testing.T) {
	skip.Long(t)
	const span = 15 * time.Minute
	for _, factor := range []float64{3, 30} {
		t.Run(fmt.Sprint(factor), func(t *testing.T) {
			t.Parallel()
			u := limitedJob(t, 1, slowerBy(factor))
			u.pass(5 * time.Second)
			u.add("other", usualKind)
			u.passUntilComputing("other", true, 3*time.Minute)
			step, first := u.settle(10*time.Second), len(u.publishedAt)
			u.pass(span)
			lost := span - time.Duration(len(u.publishedAt)-first)*step
			// The budget begins with the allowance of two minutes, and the last retry may overdraw it.
			if most := time.Duration(slowWorkerRetryBudget*float64(span+2*time.Minute) + slowStepsPerRetry*factor*float64(step)); lost > most {
				t.Errorf("retries lose %v in %v, want at most %v", lost, span, most)
			}
		})
	}
}

func TestWhyNamesASlowIdleWorker(t *testing.T) {
	u := limitedJob(t, 1, slowerBy(3))
	u.pass(5 * time.Second)
	u.add("other", usualKind)
	u.passUntilComputing("other", true, time.Minute)
	u.pass(20 * time.Second)
	timing := u.machine().AverageStepTiming()
	bottleneck.Diagnose(timing, u.recipe, bottleneck.Capacity{
		JobID: u.id, MaxWorkers: 1, ClusterWorkers: []*api.WorkerStatus{{Id: "w1", Threads: 1}}, SlowWorkers: u.machine().SlowIdleWorkers(),
	})
	want := regexp.MustCompile(`w1 is idle, because steps took 2\.\d times as long with it .* tries it again in \d+s`)
	if !want.MatchString(timing.Why) || strings.Contains(timing.Why, "Idle workers in service") {
		t.Errorf("the advice is %q", timing.Why)
	}
}
