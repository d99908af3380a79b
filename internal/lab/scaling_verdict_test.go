//go:build long

package lab

import (
	"math"
	"strings"
	"testing"
)

// calm returns an undisturbed result whose points have 1, 2 … workers and these throughputs.
func calm(rates ...float64) ScalingResult {
	r := ScalingResult{Model: "nin", Threads: 1, CPUs: 4}
	for i, rate := range rates {
		n := i + 1
		r.Points = append(r.Points, ScalingPoint{
			Replicas: 3, Workers: n, ImagesPerSec: rate, Min: rate, Max: rate, Compute: rate / rates[0] / float64(n), usable: n, Busy: float64(n),
		})
	}
	r.Points[0].ComputedBy = []string{"w1"}
	r.Baselines = []Baseline{baselineOf(r.Points[0])}
	return againstTrain(rates[0], r)
}

// againstTrain returns r with a measured throughput of `train`.
func againstTrain(imagesPerSec float64, r ScalingResult) ScalingResult {
	r.Train = measuredTrain(imagesPerSec, 1000/imagesPerSec)
	r.compare()
	return r
}

func TestVerdict(t *testing.T) {
	cutShort := calm(100, 150)
	cutShort.Points = append(cutShort.Points, ScalingPoint{Replicas: 5, Workers: 1, ImagesPerSec: 90})
	disturbed := calm(100, 200)
	disturbed.Disturbances = []string{"overloaded"}
	asleep := calm(100, 90)
	asleep.Mode, asleep.SimulateSeconds, asleep.Points[1].OverheadSeconds = Strong, 0.05, 0.007
	idle := calm(100, 0, 190)
	idle.Points = idle.Points[2:]
	idle.Points[0].Busy = 2
	estimated := calm(100, 190)
	estimated.Train.Basis = Estimated
	for want, r := range map[string]ScalingResult{
		"The cluster is slower than one machine: 2 workers train nin 0.70 times as fast as `train` on one machine.":                                againstTrain(200, calm(100, 140)),
		"More workers do not help: 2 workers train nin 0.98 times as fast as `train` on one machine.":                                              againstTrain(200, calm(100, 196)),
		"2 workers train nin 1.50 times as fast as `train` on one machine, which is 75 % of the ideal, and 3 workers are slower than one machine.": againstTrain(120, calm(100, 180, 105)),
		"2 workers train nin an estimated 1.90 times as fast as `train` on one machine, which is 95 % of the ideal.":                               estimated,
		"3 workers, of which 2 computed, train nin 1.90 times as fast as `train` on one machine, which is 63 % of the ideal.":                      idle,
		"With 2 workers, coordination adds 7.00 ms to a step of nin.":                                                                              asleep,
		"With 1 worker, nin trains on 100 images/s, 1.00 times as fast as `train` on one machine; a speed-up needs a second number of workers.":    calm(100),
		"3 workers train nin 2.70 times as fast as `train` on one machine, which is 90 % of the ideal.":                                            calm(100, 190, 270),
		"2 workers train nin 1.90 times as fast as `train` on one machine, which is 95 % of the ideal, and more workers add nothing.":              calm(100, 190, 195),
		"More workers do not help: 3 workers train nin 1.02 times as fast as `train` on one machine.":                                              calm(100, 80, 102),
		"2 workers train nin 1.50 times as fast as `train` on one machine, which is 75 % of the ideal (3 coordinators).":                           cutShort,
		"2 workers train nin 2.00 times as fast as `train` on one machine, which is 100 % of the ideal, but the measurement was disturbed.":        disturbed,
	} {
		if got := r.verdict(); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

func TestVerdictOfTimes(t *testing.T) {
	for want, seconds := range map[string][2]float64{
		"One machine is the best choice: 5 workers on 1gbit with 8 local steps reach 90.00 % accuracy only 0.50 times as fast.": {10, 20},
		"5 workers on 1gbit with 8 local steps are the best choice: they reach 90.00 % accuracy 4.00 times as fast":             {20, 5},
		"No run reaches": {math.NaN(), math.NaN()},
	} {
		times := Times{Accuracy: 0.9, Runs: []TrainedRun{{LocalSteps: 8}}, Estimates: []TimeEstimate{
			{Workers: 1, Basis: Alone, Seconds: seconds[0]}, {Workers: 5, Link: "1gbit", Basis: Simulated, Seconds: seconds[1]},
		}}
		if times.compare(); !strings.HasPrefix(times.verdict(), want) {
			t.Errorf("%q, want %q", times.verdict(), want)
		}
	}
}

func TestDisturbances(t *testing.T) {
	for want, spoil := range map[string]func(*ScalingResult, *ScalingPoint){
		"":                                func(_ *ScalingResult, p *ScalingPoint) { p.others, p.CoreLoad = 1.9, 3 }, // two cores are free
		"used 2.5 of its 4 cores":         func(_ *ScalingResult, p *ScalingPoint) { p.others = 2.5 },
		"only 1.2 of 2 workers":           func(_ *ScalingResult, p *ScalingPoint) { p.Busy = 1.2 },
		"took 1.8 times as long":          func(_ *ScalingResult, p *ScalingPoint) { p.Compute *= 1.8 },
		"varied from 60.0 to 110":         func(_ *ScalingResult, p *ScalingPoint) { p.Min = 60 },
		"cores limited the communication": func(r *ScalingResult, p *ScalingPoint) { r.Link, p.CoreLoad = "1gbit", 1.1 },
	} {
		r := calm(100, 110)
		spoil(&r, &r.Points[1])
		if got := r.disturbances(); len(got) != min(1, len(want)) || !strings.Contains(strings.Join(got, ""), want) {
			t.Errorf("%q, want only %q", got, want)
		}
	}
}
