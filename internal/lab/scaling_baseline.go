package lab

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"convoy/api"
	"convoy/internal/lists"
	"convoy/internal/text"
)

// A Baseline is the best single worker with one number of coordinators. Point.SpeedUp refers to it.
// That worker sends its gradients over its link, which `train` does not: see TrainBaseline.
//
// A started cluster gives its one worker the fastest link. On an existing cluster the leader chooses
// the worker, after a survey has shown it all of them. The choice can be wrong, and the measurement
// can be disturbed. So the run's other evidence can raise the baseline, but never lower it.
type Baseline struct {
	Replicas     int     `json:"replica_count"`
	Worker       string  `json:"worker"`
	ImagesPerSec float64 `json:"images_per_second"`
	Correction   string  `json:"correction,omitempty"` // why ImagesPerSec is above the worker's measured throughput

	measured ScalingPoint
}

func baselineOf(alone ScalingPoint) Baseline {
	return Baseline{Replicas: alone.Replicas, Worker: strings.Join(alone.ComputedBy, ", "), ImagesPerSec: alone.ImagesPerSec, measured: alone}
}

// baseline returns the baseline for a number of coordinators.
func (r ScalingResult) baseline(replicas int) Baseline {
	return lists.Find(r.Baselines, func(b Baseline) bool { return b.Replicas == replicas })
}

// clearlyFaster is the factor by which evidence must exceed a measured baseline. Less is noise.
const clearlyFaster = 1.1

// correct raises the baseline to the highest throughput that one worker reached within a larger
// cluster, or that another worker of the survey would reach alone.
func (b *Baseline) correct(points []ScalingPoint, survey timings) {
	raise := func(rate float64, evidence string) {
		if measured := b.measured.ImagesPerSec; rate > clearlyFaster*measured && rate > b.ImagesPerSec {
			b.ImagesPerSec = rate
			b.Correction = fmt.Sprintf("as the only worker, %s reached only %s images/s, and %s %s: speed-ups over 1 worker refer to the higher figure",
				b.Worker, text.Significant(measured), evidence, text.Significant(rate))
		}
	}
	for _, p := range points {
		if p.Replicas == b.Replicas {
			raise(p.largestShare*p.ImagesPerSec, fmt.Sprintf("the busiest of %d workers reached", p.Workers))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(survey)) {
		raise(b.estimate(survey[name], survey[b.Worker]), name+" would reach about")
	}
}

// estimate returns the throughput of another worker alone, or 0 if a speed is unknown. It scales the
// measured computation by the two workers' speeds in the survey, and the overhead by their bandwidths.
func (b Baseline) estimate(other, own *api.WorkerTiming) float64 {
	alone := b.measured.timings[b.Worker]
	compute := alone.GetExampleSeconds()
	if compute == 0 || other.GetExampleSeconds() == 0 {
		return 0
	}
	overhead := max(0, 1/b.measured.ImagesPerSec-compute)
	compute *= other.GetExampleSeconds() / cmp.Or(own.GetExampleSeconds(), compute)
	ownLink := cmp.Or(own.GetSendBandwidth(), alone.GetSendBandwidth()) // a single worker receives no gradient
	linksDiffer := own.GetThinLink() || other.GetThinLink()
	if linksDiffer && ownLink > 0 && other.GetSendBandwidth() > 0 {
		overhead *= ownLink / other.GetSendBandwidth()
	}
	return 1 / (compute + overhead)
}

// fastestComputation returns the worker that computes fastest, whatever its link, and its seconds for
// an example. That is the measured worker, unless another was clearly faster in the survey.
func (b Baseline) fastestComputation(survey timings) (worker string, seconds float64) {
	measured := b.measured.exampleSeconds()
	worker, seconds = b.Worker, measured
	own := cmp.Or(survey[b.Worker].GetExampleSeconds(), measured)
	for _, name := range slices.Sorted(maps.Keys(survey)) {
		other := measured * survey[name].GetExampleSeconds() / own
		if other > 0 && other < min(seconds, measured/clearlyFaster) {
			worker, seconds = name, other
		}
	}
	return worker, seconds
}

// exampleSeconds returns how long the worker of a point with one worker computes for an example. It
// prefers the leader's mean over the last training steps, because ScalingPoint.Compute includes evaluations.
func (p ScalingPoint) exampleSeconds() float64 {
	if step := p.timings[strings.Join(p.ComputedBy, ", ")].GetComputeSeconds(); step > 0 {
		return step / p.examplesPerStep()
	}
	return p.Compute / p.ImagesPerSec
}

// examplesPerStep returns the mean number of examples in a measured step, or in a round of local SGD.
func (p ScalingPoint) examplesPerStep() float64 { return p.ImagesPerSec * p.StepSeconds }

// timings has the leader's last figures of each worker in a job, by name.
type timings map[string]*api.WorkerTiming

// unknown returns the workers that have no speed, although a slow link did not keep them from computing.
func (t timings) unknown(workers []*api.WorkerStatus) []string {
	return lists.Where(lists.Map(workers, (*api.WorkerStatus).GetId), func(name string) bool {
		return t[name].GetExampleSeconds() == 0 && !t[name].GetThinLink()
	})
}
