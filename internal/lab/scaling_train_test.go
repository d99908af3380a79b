//go:build long

package lab

import (
	"context"
	"errors"
	"math"
	"strings"
	"testing"
	"time"

	"convoy/client"
	"convoy/internal/formats/picture"
	"convoy/internal/test/skip"
)

// measuredTrain returns a measurement of `train` in which an example's computation took computeMS.
func measuredTrain(imagesPerSec, computeMS float64) TrainBaseline {
	p := ScalingPoint{Workers: 1, ImagesPerSec: imagesPerSec, Min: imagesPerSec, Max: imagesPerSec, Compute: imagesPerSec * computeMS / 1000}
	return TrainBaseline{ImagesPerSec: imagesPerSec, Basis: Measured, measured: p}
}

// As the only worker, w1 computes each of a step's 10 examples for 2 ms, and spends 8 ms more on its link.
func TestTheTrainBaselineLeavesOutTheLink(t *testing.T) {
	surveyWith := func(w2MS float64) timings {
		return timings{"w1": {ExampleSeconds: 0.004, SendBandwidth: 8}, "w2": {ExampleSeconds: w2MS / 1000, SendBandwidth: 1, ThinLink: true}}
	}
	for name, c := range map[string]struct {
		train                  TrainBaseline
		survey                 timings
		want                   float64
		basis, worker, warning string
	}{
		"measured":              {measuredTrain(400, 2), nil, 400, Measured, "", ""},
		"measured with noise":   {measuredTrain(1000/2.6, 2.1), nil, 1000 / 2.6, Measured, "", ""},
		"disturbed measurement": {measuredTrain(1000/4.5, 4), nil, 400, Estimated, "w1", "`train` reached only 222 images/s"},
		"existing cluster":      {TrainBaseline{updateSeconds: 0.005}, surveyWith(3.9), 400, Estimated, "w1", ""},
		"fast cores, slow link": {TrainBaseline{updateSeconds: 0.01}, surveyWith(2), 500, Estimated, "w2", ""},
		"slow update here":      {TrainBaseline{updateSeconds: 1}, nil, 100, Estimated, "w1", ""},
	} {
		r := calm(100, 160)
		r.Baselines[0].measured.StepSeconds, r.Baselines[0].measured.timings = 0.1, timings{"w1": {ComputeSeconds: 0.02}}
		r.Train, r.survey = c.train, c.survey
		r.compare()
		if got := r.Train; math.Abs(got.ImagesPerSec-c.want) > 1e-9 || got.Basis != c.basis || got.Worker != c.worker {
			t.Errorf("%s: %g images/s, %s from %q; want %g, %s from %q", name, got.ImagesPerSec, got.Basis, got.Worker, c.want, c.basis, c.worker)
		}
		if got := r.disturbances(); len(got) != min(1, len(c.warning)) || !strings.Contains(strings.Join(got, ""), c.warning) {
			t.Errorf("%s: warnings %q, want only %q", name, got, c.warning)
		}
		two := r.Points[1]
		if two.SpeedUp != 1.6 || math.Abs(two.SpeedUpOverTrain-160/c.want) > 1e-9 || two.EfficiencyOverTrain != two.SpeedUpOverTrain/2 {
			t.Errorf("%s: %+v, want speed-ups of 1.6 and %g", name, two, 160/c.want)
		}
	}
}

func TestTheChartHasBothSpeedUps(t *testing.T) {
	panels := againstTrain(200, calm(100, 160)).Panels()
	for i, want := range map[int]picture.Point{1: {X: 2, Y: 0.8}, 2: {X: 2, Y: 1.6}, 3: {X: 2, Y: 40}} {
		if got := panels[i].Series[0].Points[1]; got != want {
			t.Errorf("%s: %v, want %v", panels[i].Title, got, want)
		}
	}
}

func TestTheUpdateIsTimedUnlessLayersAreFrozen(t *testing.T) {
	for _, c := range []struct {
		override string
		frozen   bool
	}{
		{"stages=[{epochs: 1, freeze: [backbone]}, {lr_factor: 0.5}]", false},
		{"local_steps=4", false},
		{"optimizer.type=muon", false},
		{"stages=[{freeze: [backbone]}]", true},
	} {
		o := withSubject(t, c.override)
		o.Time = time.Millisecond
		j, err := o.trial(1)
		if err != nil {
			t.Fatal(err)
		}
		got, err := o.timeUpdate(t.Context(), j.Recipe)
		if err != nil || math.IsInf(got, 0) || c.frozen && got != 0 { // a coarse clock can give 0 for any job
			t.Errorf("%s: %g s: %v", c.override, got, err)
		}
	}
}

func TestAnEstimateReplacesAFailedMeasurementOfTrain(t *testing.T) {
	skip.Long(t)
	t.Parallel()
	o := sound()
	o.Time = time.Second
	o.WithTrainCluster = func(context.Context, int, func(context.Context, *client.Client) error) error {
		return errors.New("out of memory")
	}
	b, err := o.findTrainBaseline(t.Context(), func(p ScalingPoint) { t.Errorf("%s was reported", p.Size()) })
	if err != nil || !strings.Contains(b.Correction, "out of memory") || b.Basis == Measured {
		t.Errorf("%+v, want no measurement, and the reason: %v", b, err)
	}
}
