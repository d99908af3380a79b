package scaling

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

// A Baseline is the best single worker with one number of coordinators. All speed-ups with that
// number refer to it.
//
// A started cluster gives its one worker the fastest link. On an existing cluster the leader chooses
// the worker, after a survey has shown it all of them. The choice can be wrong, and the measurement
// can be disturbed. So the run's other evidence can raise the baseline, but never lower it.
type Baseline struct {
	Replicas     int     `json:"replica_count"`
	Worker       string  `json:"worker"`
	ImagesPerSec float64 `json:"images_per_second"`
	Correction   string  `json:"correction,omitempty"` // why ImagesPerSec is above the worker's measured throughput

	measured Point
}

func baselineOf(alone Point) Baseline {
	return Baseline{Replicas: alone.Replicas, Worker: strings.Join(alone.ComputedBy, ", "), ImagesPerSec: alone.ImagesPerSec, measured: alone}
}

// baseline returns the baseline for a number of coordinators.
func (r Result) baseline(replicas int) Baseline {
	return lists.Find(r.Baselines, func(b Baseline) bool { return b.Replicas == replicas })
}

// clearlyFaster is the factor by which evidence must exceed a measured baseline. Less is noise.
const clearlyFaster = 1.1

// correct raises the baseline to the highest throughput that one worker reached within a larger
// cluster, or that another worker of the survey would reach alone.
func (b *Baseline) correct(points []Point, survey timings) {
	raise := func(rate float64, evidence string) {
		if measured := b.measured.ImagesPerSec; rate > clearlyFaster*measured && rate > b.ImagesPerSec {
			b.ImagesPerSec = rate
			b.Correction = fmt.Sprintf("%s alone reached only %s images/s, and %s %s: speed-ups refer to the higher figure",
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

// timings has the leader's last figures of each worker in a job, by name.
type timings map[string]*api.WorkerTiming

// unknown returns the workers that have no speed, although a slow link did not keep them from computing.
func (t timings) unknown(workers []*api.WorkerStatus) []string {
	return lists.Where(lists.Map(workers, (*api.WorkerStatus).GetId), func(name string) bool {
		return t[name].GetExampleSeconds() == 0 && !t[name].GetThinLink()
	})
}
