package lab

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"convoy/internal/lists"
	"convoy/internal/text"
)

// worthwhile is the factor by which more workers must be faster to count as a gain. Less is noise.
const worthwhile = 1.05

// verdict says in one sentence how many workers to use, and what they gain over `train`.
func (r ScalingResult) verdict() string {
	points := r.deciding()
	sentence := r.gain(points)
	if last := points[len(points)-1]; r.SimulateSeconds > 0 && r.Mode == Strong { // any number of workers sleeps equally long
		sentence = fmt.Sprintf("With %s, coordination adds %s ms to a step of %s", text.NumberOf(last.Workers, "worker"), text.Significant(1000*last.OverheadSeconds), r.Model)
	}
	if slices.ContainsFunc(r.Points, func(p ScalingPoint) bool { return p.Replicas != points[0].Replicas }) {
		sentence += " (" + text.NumberOf(points[0].Replicas, "coordinator") + ")"
	}
	return sentence + text.If(len(r.Disturbances) > 0, ", but the measurement was disturbed") + "."
}

// deciding returns the points of one number of coordinators, by workers. It takes the number with
// the most points, and of those the highest, which is the likeliest in use.
func (r ScalingResult) deciding() (points []ScalingPoint) {
	for _, p := range r.Points {
		same := slices.DeleteFunc(slices.Clone(r.Points), func(other ScalingPoint) bool { return other.Replicas != p.Replicas })
		if len(same) > len(points) || len(same) == len(points) && p.Replicas > points[0].Replicas {
			points = same
		}
	}
	slices.SortStableFunc(points, func(a, b ScalingPoint) int { return cmp.Compare(a.Workers, b.Workers) })
	return points
}

// gain recommends the fewest workers that are about as fast as any. points are sorted by workers.
func (r ScalingResult) gain(points []ScalingPoint) string {
	ratio := func(p ScalingPoint) string {
		return fmt.Sprintf("%s%.2f times as fast as `train` on one machine", text.If(r.Train.Basis == Estimated, "an estimated "), p.SpeedUpOverTrain)
	}
	several := lists.Where(points, func(p ScalingPoint) bool { return p.Workers > 1 })
	if len(several) == 0 {
		return fmt.Sprintf("With 1 worker, %s trains on %s images/s, %s; a speed-up needs a second number of workers",
			r.Model, text.Significant(points[0].ImagesPerSec), ratio(points[0]))
	}
	times := func(p ScalingPoint) string {
		idle := text.If(p.Busy < fullyUse*float64(p.Workers), ", of which "+p.BusyText()+" computed,")
		return fmt.Sprintf("%d workers%s train %s %s", p.Workers, idle, r.Model, ratio(p))
	}
	fastest := slices.MaxFunc(several, func(a, b ScalingPoint) int { return cmp.Compare(a.ImagesPerSec, b.ImagesPerSec) })
	switch {
	case fastest.slowerThanTrain():
		return "The cluster is slower than one machine: " + times(fastest)
	case fastest.SpeedUpOverTrain <= worthwhile:
		return "More workers do not help: " + times(fastest)
	}
	best := lists.Find(several, func(p ScalingPoint) bool {
		return worthwhile*p.ImagesPerSec >= fastest.ImagesPerSec && p.SpeedUpOverTrain > worthwhile
	})
	sentence := fmt.Sprintf("%s, which is %.0f %% of the ideal", times(best), 100*best.EfficiencyOverTrain)
	last := several[len(several)-1]
	if last.slowerThanTrain() {
		return fmt.Sprintf("%s, and %d workers are slower than one machine", sentence, last.Workers)
	}
	return sentence + text.If(best.Workers < last.Workers, ", and more workers add nothing")
}

// slowerThanTrain reports whether the point is slower than `train` by more than noise.
func (p ScalingPoint) slowerThanTrain() bool { return worthwhile*p.SpeedUpOverTrain < 1 }

// verdict says in one sentence which run and cluster reach the accuracy first.
func (t Times) verdict() string {
	goal := t.Measure().Format(t.Accuracy) + " " + t.Measure().Words
	reached := slices.DeleteFunc(slices.Clone(t.Estimates), func(e TimeEstimate) bool { return math.IsNaN(e.Seconds) })
	if len(reached) == 0 {
		return fmt.Sprintf("No run reaches %s: lower it, or train for more epochs.", t.Goal())
	}
	bySeconds := func(a, b TimeEstimate) int { return cmp.Compare(a.Seconds, b.Seconds) }
	several := slices.DeleteFunc(slices.Clone(reached), func(e TimeEstimate) bool { return e.Basis == Alone })
	if len(several) == 0 {
		return fmt.Sprintf("One machine reaches %s in %s s.", goal, text.Significant(slices.MinFunc(reached, bySeconds).Seconds))
	}
	best := slices.MinFunc(several, bySeconds)
	cluster := fmt.Sprintf("%d workers on %s", best.Workers, cmp.Or(best.Link, "loopback"))
	if n := t.Of(best).LocalSteps; n > 1 {
		cluster += fmt.Sprintf(" with %d local steps", n)
	}
	if best.SpeedUp < worthwhile {
		return fmt.Sprintf("One machine is the best choice: %s reach %s only %.2f times as fast.", cluster, goal, best.SpeedUp)
	}
	return fmt.Sprintf("%s are the best choice: they reach %s %.2f times as fast as one machine.", cluster, goal, best.SpeedUp)
}
