package cluster

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"convoy/api"
	"convoy/internal/cluster/bottleneck"
	"convoy/job"
)

// timing is a step of 100 ms, in which workers with equal shares compute for so many.
func timing(ms ...float64) *api.Timing {
	t := &api.Timing{StepSeconds: 0.1}
	for i, own := range ms {
		t.Workers = append(t.Workers, &api.WorkerTiming{
			Worker: fmt.Sprint("w", i+1), MicroBatches: uint32(8 / len(ms)), ComputeSeconds: own / 1000, ExampleSeconds: own / 1000 * float64(len(ms)) / 256,
		})
	}
	return t
}

func TestBottleneckCauses(t *testing.T) {
	with := func(t *api.Timing, change func(*api.Timing)) *api.Timing { change(t); return t }
	for _, test := range []struct {
		timing      *api.Timing
		cause, says string
	}{
		{timing(90, 80), bottleneck.CauseComputeBound, "up to 45 %"},
		{timing(30, 90), bottleneck.CauseSlowWorker, "w2 takes 3.0 times as long"},
		{with(timing(90), func(t *api.Timing) {
			t.Workers = append(t.Workers, &api.WorkerTiming{Worker: "old", ExampleSeconds: 1})
		}), bottleneck.CauseSlowWorker, "computes 0 of 8"},
		{with(timing(20, 20), func(t *api.Timing) { t.LinkBytes = 1e6 }), bottleneck.CauseSlowLink, "100 Mbit/s"},
		{with(timing(70, 70), func(t *api.Timing) {
			t.Workers[0].SendBandwidth, t.Workers[0].ReceiveBandwidth, t.Workers[0].SendSeconds = 1e8, 1e8, 0.03
			t.Workers[1].SendBandwidth, t.Workers[1].ReceiveBandwidth, t.Workers[1].ThinLink = 1e7, 1e8, true
		}), bottleneck.CauseSlowLink, "longest for w2, which sends 10 Mbit/s"},
		{with(timing(90), func(t *api.Timing) {
			t.Workers = append(t.Workers, &api.WorkerTiming{Worker: "far", ExampleSeconds: 1, ThinLink: true, Spare: "it is far"})
		}), bottleneck.CauseComputeBound, "let the spares share it, and save up to 45 %. far is a spare, because it is far."},
		{with(timing(90), func(t *api.Timing) {
			t.Workers = append(t.Workers, &api.WorkerTiming{Worker: "new", Role: "joining"})
		}), bottleneck.CauseComputeBound, "new is not ready"},
		{with(timing(20, 20), func(t *api.Timing) { t.LinkBytes = 1e8 }), bottleneck.CauseTooManyWorkers, "80 %"},
		{with(timing(80, 80), func(t *api.Timing) { t.EnoughWorkers = 1 }), bottleneck.CauseTooManyWorkers, "lower workers.max to 1"},
		{with(timing(30, 90), func(t *api.Timing) { t.Workers[1].DataSeconds = 0.06 }), bottleneck.CauseDataLoading, "60 % of a step of 100.0 ms, longest for w2"},
		{timing(20), bottleneck.CauseShortSteps, "batch 256"},
		{with(timing(20), func(t *api.Timing) { t.HoldSeconds, t.HeldBy = 0.07, "b" }), bottleneck.CauseCoordinatorWait, "(b) takes 70 %"},
		{with(timing(20), func(t *api.Timing) { t.HoldSeconds, t.Coordinators = 0.07, 1 }), bottleneck.CauseCoordinatorWait, "a faster disk"},
		{with(timing(20), func(t *api.Timing) {
			t.HoldSeconds, t.Coordinators, t.SilentCoordinators = 0.07, 3, []string{"c"}
		}), bottleneck.CauseCoordinatorWait, "faster links or disks for them (see `coordinator doctor`) save up to that share. c does not respond"},
	} {
		bottleneck.Diagnose(test.timing, job.Recipe{Batch: 256, MicroBatches: 8}, bottleneck.Capacity{})
		if got := test.timing; got.Cause != test.cause || !strings.Contains(got.Why, test.says) {
			t.Errorf("%s: %s\nwant %s with %q", got.Cause, got.Why, test.cause, test.says)
		}
	}
}

// shared is a step in which each worker computes its share of micro-batches, and then waits for the last one.
// A micro-batch takes 100 ms, times the worker's entry in slowness. A worker without a share is a spare.
func shared(slowness map[string]float64, shares ...uint32) *api.Timing {
	t := &api.Timing{Steps: 8}
	for i, share := range shares {
		w := &api.WorkerTiming{Worker: fmt.Sprint("w", i+1), MicroBatches: share}
		w.ExampleSeconds = 0.1 * max(1, slowness[w.Worker])
		w.ComputeSeconds = w.ExampleSeconds * float64(share)
		t.Workers, t.StepSeconds = append(t.Workers, w), max(t.StepSeconds, w.ComputeSeconds)
		if share == 0 {
			w.Spare, t.EnoughWorkers = "it gains nothing", uint32(slices.Index(shares, 0))
		}
	}
	for _, w := range t.Workers {
		if w.MicroBatches > 0 {
			w.WaitSeconds = t.StepSeconds - w.ComputeSeconds
		}
	}
	return t
}

// delayed lengthens a step by a wait of all other workers for w1.
func delayed(t *api.Timing, seconds float64) *api.Timing {
	t.StepSeconds += seconds
	for _, w := range t.Workers[1:] {
		w.WaitSeconds, w.WaitsFor = w.WaitSeconds+seconds, "w1"
	}
	return t
}

func idleWorkers(n int) (all []*api.WorkerStatus) {
	for i := range n {
		all = append(all, &api.WorkerStatus{Id: fmt.Sprint("idle", i+1), Threads: 1})
	}
	return all
}

func TestBottleneckAdvisesWorkers(t *testing.T) {
	outOfService := []*api.WorkerStatus{
		{Id: "a-1", Machine: "a", Threads: 1, Drain: &api.Drain{By: "ann", Reason: "new\nfan"}},
		{Id: "a-2", Machine: "a", Threads: 1, Drain: &api.Drain{By: "ann", Reason: "new\nfan"}},
		{Id: "b", Threads: 1, Health: &api.WorkerHealth{State: "backed_off", Reason: "crashed 4 times", RetrySeconds: 20}},
		{Id: "c", Threads: 1, Job: "other", Health: &api.WorkerHealth{State: "on_trial"}},
		{Id: "gone", Problem: "lost"},
	}
	hung := shared(nil, 1, 1, 1, 1, 1, 1, 2)
	hung.Workers[2].HungSeconds = 75
	smallDelays := delayed(shared(map[string]float64{"w1": 1.15}, 4, 4), 0.05)
	type slowness = map[string]float64
	for name, test := range map[string]struct {
		timing       *api.Timing
		unit, max    int
		others       []*api.WorkerStatus
		cause        string
		says, omits  []string
		changesModel bool
	}{
		"seven of eight": {
			timing: shared(nil, 1, 1, 1, 1, 1, 1, 2), cause: bottleneck.CauseUnevenShares, changesModel: true,
			says: []string{"among 7 workers: w7 computes 2", "waits for 50 %", "8 workers would save up to 50 %: add 1 more worker.", "Only 4 workers would be about as fast", "job update j"},
		},
		"three of eight": {
			timing: shared(nil, 2, 3, 3), cause: bottleneck.CauseUnevenShares, changesModel: true,
			says: []string{"4 workers would save up to 33 %"}, omits: []string{"as fast"},
		},
		"five of eight": {
			timing: shared(nil, 1, 1, 2, 2, 2), cause: bottleneck.CauseUnevenShares, changesModel: true,
			says: []string{"8 workers would", "add 3 more workers", "Only 4 workers"},
		},
		"five of sixteen": {
			timing: shared(nil, 2, 2, 4, 4, 4), cause: bottleneck.CauseUnevenShares, changesModel: true,
			says: []string{"6 workers would save up to 25 %", "Only 4 workers"},
		},
		"groups of bfloat16": {
			timing: shared(nil, 2, 2, 4, 4, 4), unit: 2, cause: bottleneck.CauseUnevenShares, changesModel: true,
			says: []string{"in groups of 2", "8 workers would save up to 50 %"},
		},
		"surplus workers are spares": {
			timing: shared(nil, 2, 2, 2, 2, 0, 0), cause: bottleneck.CauseUnevenShares, changesModel: true,
			says: []string{"among 6 workers, so these are no faster than 4", "8 workers would save up to 50 %: add 2 more workers."},
		},
		"spares could share evenly": {timing: shared(nil, 2, 2, 2, 2, 0, 0, 0, 0), cause: bottleneck.CauseTooManyWorkers, changesModel: true},
		"shares fit unequal machines": {
			timing: shared(slowness{"w2": 1.6}, 5, 3), cause: bottleneck.CauseComputeBound, says: []string{"nothing holds the job up"},
		},
		"shares cannot fit unequal machines": {
			timing: shared(slowness{"w3": 1.4, "w4": 1.4}, 2, 2, 2, 2), cause: bottleneck.CauseUnevenShares, changesModel: true,
			says: []string{"4 workers of unequal speed", "5 workers would save up to 29 %"},
		},
		"all wait for a slightly slower machine": {
			timing: shared(slowness{"w8": 1.5}, 1, 1, 1, 1, 1, 1, 1, 1), cause: bottleneck.CauseSlowWorker, says: []string{"w8 takes 1.5 times", "33 %"},
		},
		"replacing a slow machine gains nothing": {
			timing: shared(slowness{"w1": 1.9}, 1, 1, 1, 1, 1, 1, 2), cause: bottleneck.CauseUnevenShares, changesModel: true,
		},
		"a worker freezes": {
			timing: delayed(shared(nil, 2, 2, 2, 2), 0.2), cause: bottleneck.CauseStragglers, says: []string{"50 %", "those of w1"},
		},
		"small delays add up": {timing: smallDelays, cause: bottleneck.CauseComputeBound, omits: []string{"nothing holds"}},
		"a worker hangs": {
			timing: hung, max: 7, cause: bottleneck.CauseHungWorker, says: []string{"w3 hangs", "1m15s", "before the hang"}, omits: []string{"evenly"},
		},
		"the only worker hangs in its first step": {
			timing: &api.Timing{Workers: []*api.WorkerTiming{{Worker: "w1", HungSeconds: 9}}}, others: outOfService, cause: bottleneck.CauseHungWorker,
			says: []string{"w1 hangs", "No idle worker", "could use a"}, omits: []string{"before the hang"},
		},
		"limited beside idle workers": {
			timing: shared(nil, 8), max: 1, others: idleWorkers(6), cause: bottleneck.CauseWorkerLimit,
			says: []string{"limits the job to 1 worker.", "4 workers would save up to 75 %: raise", "workers.max=4`.", "idle5, idle6."},
		},
		"limited without idle workers": {
			timing: shared(nil, 4, 4), max: 2, others: outOfService, cause: bottleneck.CauseWorkerLimit,
			says: []string{"workers.max=3`, and add 1 more worker"}, omits: []string{"Idle workers"},
		},
		"limited to an uneven number": {
			timing: shared(nil, 1, 1, 1, 1, 1, 1, 2), max: 7, others: idleWorkers(1), cause: bottleneck.CauseUnevenShares, changesModel: true,
			says: []string{"workers.max=8`. Idle workers in service: idle1."},
		},
		"limited beside another cause": {
			timing: shared(slowness{"w2": 3}, 6, 2), max: 2, cause: bottleneck.CauseSlowWorker, says: []string{"Also, workers.max limits"},
		},
		"more workers would not help": {
			timing: shared(nil, 1, 1, 1, 1, 1, 1, 1, 1), max: 8, others: append(idleWorkers(8), outOfService...), cause: bottleneck.CauseComputeBound, changesModel: true,
			omits: []string{"workers.max", "could use"},
		},
		"machines are out of service": {
			timing: shared(nil, 4, 4), others: outOfService, cause: bottleneck.CauseComputeBound,
			says:  []string{`50 %. The job could use a, but it is drained: new\nfan (by ann). The job could use b, but it is backed off: crashed 4 times; next trial in 20s.`},
			omits: []string{"use c", "gone"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			got, r := test.timing, job.Recipe{Batch: 256, WireUnit: test.unit}
			for _, w := range got.Workers {
				r.MicroBatches += int(w.MicroBatches)
			}
			bottleneck.Diagnose(got, r, bottleneck.Capacity{JobID: "j", MaxWorkers: test.max, ClusterWorkers: test.others})
			if got.Cause != test.cause {
				t.Errorf("the cause is %s, want %s: %s", got.Cause, test.cause, got.Why)
			}
			for _, want := range test.says {
				if !strings.Contains(got.Why, want) {
					t.Errorf("no %q in: %s", want, got.Why)
				}
			}
			for _, unwanted := range append(test.omits, "plan-for", "micro_batches") {
				if strings.Contains(got.Why, unwanted) {
					t.Errorf("%q in: %s", unwanted, got.Why)
				}
			}
			if strings.Contains(got.ModelChangingAdvice, "different model") != test.changesModel {
				t.Errorf("the advice that changes the model is %q", got.ModelChangingAdvice)
			}
		})
	}
}
