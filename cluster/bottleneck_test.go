package cluster

import (
	"fmt"
	"strings"
	"testing"

	"convoy/api"
	"convoy/cluster/bottleneck"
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
		{with(timing(90, 90, 90, 90, 90, 90), func(t *api.Timing) { t.EnoughWorkers = 4 }), bottleneck.CauseTooManyWorkers, "cannot share 8 micro-batches evenly"},
		{with(timing(20, 20), func(t *api.Timing) { t.LinkBytes = 1e8 }), bottleneck.CauseTooManyWorkers, "80 %"},
		{with(timing(80, 80), func(t *api.Timing) { t.EnoughWorkers = 1 }), bottleneck.CauseTooManyWorkers, "{max: 1}"},
		{with(timing(30, 90), func(t *api.Timing) { t.Workers[1].DataSeconds = 0.06 }), bottleneck.CauseDataLoading, "60 % of a step of 100.0 ms, longest for w2"},
		{timing(20), bottleneck.CauseShortSteps, "batch 256"},
		{with(timing(20), func(t *api.Timing) { t.HoldSeconds, t.HeldBy = 0.07, "b" }), bottleneck.CauseCoordinatorWait, "(b) takes 70 %"},
	} {
		bottleneck.Diagnose(test.timing, job.Recipe{Batch: 256, MicroBatches: 8})
		if got := test.timing; got.Cause != test.cause || !strings.Contains(got.Why, test.says) {
			t.Errorf("%s: %s\nwant %s with %q", got.Cause, got.Why, test.cause, test.says)
		}
	}
}
