package scaling

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"convoy/internal/text"
)

// worthwhile is the factor by which more workers must be faster to count as a gain. Less is noise.
const worthwhile = 1.05

// verdict says in one sentence how many workers to use, and what they gain.
func (r Result) verdict() string {
	points := r.deciding()
	sentence := gain(r.Model, points)
	if last := points[len(points)-1]; r.SimulateMS > 0 && r.Mode == Strong { // any number of workers sleeps equally long
		sentence = fmt.Sprintf("With %s, coordination adds %s ms to a step of %s", text.NumberOf(last.Workers, "worker"), text.Significant(last.OverheadMS), r.Model)
	}
	if slices.ContainsFunc(r.Points, func(p Point) bool { return p.Replicas != points[0].Replicas }) {
		sentence += " (" + text.NumberOf(points[0].Replicas, "coordinator") + ")"
	}
	return sentence + text.If(len(r.Disturbances) > 0, ", but the measurement was disturbed") + "."
}

// deciding returns the points of one number of coordinators, by workers. It takes the number with
// the most points, and of those the highest, which is the likeliest in use.
func (r Result) deciding() (points []Point) {
	for _, p := range r.Points {
		same := slices.DeleteFunc(slices.Clone(r.Points), func(other Point) bool { return other.Replicas != p.Replicas })
		if len(same) > len(points) || len(same) == len(points) && p.Replicas > points[0].Replicas {
			points = same
		}
	}
	slices.SortStableFunc(points, func(a, b Point) int { return cmp.Compare(a.Workers, b.Workers) })
	return points
}

// gain recommends the fewest workers that are about as fast as any. points are sorted by workers.
func gain(model string, points []Point) string {
	bySpeed := func(a, b Point) int { return cmp.Compare(a.ImagesPerSec, b.ImagesPerSec) }
	base, last, fastest := points[0], points[len(points)-1], slices.MaxFunc(points, bySpeed)
	if base.Workers == last.Workers {
		return fmt.Sprintf("With %s, %s trains on %s images/s; a speed-up needs a second number of workers",
			text.NumberOf(base.Workers, "worker"), model, text.Significant(base.ImagesPerSec))
	}
	times := func(p Point) string {
		return fmt.Sprintf("%d workers train %s %.2f times as fast as %d", p.Workers, model, p.ImagesPerSec/base.ImagesPerSec, base.Workers)
	}
	best := points[slices.IndexFunc(points, func(p Point) bool { return worthwhile*p.ImagesPerSec >= fastest.ImagesPerSec })]
	if best.Workers == base.Workers {
		more := slices.DeleteFunc(slices.Clone(points), func(p Point) bool { return p.Workers == base.Workers })
		return "More workers do not help: " + times(slices.MaxFunc(more, bySpeed))
	}
	return fmt.Sprintf("%s, which is %.0f %% of the ideal%s", times(best), 100*best.Efficiency, text.If(best.Workers < last.Workers, ", and more workers add nothing"))
}

// verdict says in one sentence which run and cluster reach the accuracy first.
func (t Times) verdict() string {
	goal := text.Percent(t.Accuracy)
	reached := slices.DeleteFunc(slices.Clone(t.Estimates), func(e Estimate) bool { return math.IsNaN(e.Seconds) })
	if len(reached) == 0 {
		return fmt.Sprintf("No run reaches an accuracy of %s: lower it, or train for more epochs.", goal)
	}
	bySeconds := func(a, b Estimate) int { return cmp.Compare(a.Seconds, b.Seconds) }
	several := slices.DeleteFunc(slices.Clone(reached), func(e Estimate) bool { return e.Basis == Alone })
	if len(several) == 0 {
		return fmt.Sprintf("One machine reaches %s accuracy in %s s.", goal, text.Significant(slices.MinFunc(reached, bySeconds).Seconds))
	}
	best := slices.MinFunc(several, bySeconds)
	cluster := fmt.Sprintf("%d workers on %s", best.Workers, cmp.Or(best.Link, "loopback"))
	if n := t.Of(best).LocalSteps; n > 1 {
		cluster += fmt.Sprintf(" with %d local steps", n)
	}
	if best.SpeedUp < worthwhile {
		return fmt.Sprintf("One machine is the best choice: %s reach %s accuracy only %.2f times as fast.", cluster, goal, best.SpeedUp)
	}
	return fmt.Sprintf("%s are the best choice: they reach %s accuracy %.2f times as fast as one machine.", cluster, goal, best.SpeedUp)
}
