// Package bottleneck finds a job's bottleneck from the times of its last steps. Each rule estimates the
// largest fraction of a step that its remedy could save. The rule with the largest saving wins.
package bottleneck

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"convoy/api"
	"convoy/cluster/steptime"
	"convoy/internal/lists"
	"convoy/internal/system/host"
	"convoy/internal/text"
	"convoy/job"
)

// The causes.
const (
	Arithmetic     = "arithmetic"
	SlowWorker     = "slow_worker"
	ThinLink       = "thin_link"
	TooManyWorkers = "too_many_workers"
	ShortSteps     = "short_steps"
	Coordinators   = "coordinators"
	Data           = "data"
)

const (
	worthNaming = 0.15 // share of a step
	slowFrom    = 1.8  // times what the usual worker takes for an example
	muchSending = 0.4  // share of a step
	// thinUpTo is in bits a second. Above it, the time goes to handling messages, not to the wire.
	thinUpTo = 1.5e9
	// thinFrom is in seconds. Shorter times count as latency, not as a lack of bandwidth.
	thinFrom = 0.005

	namedSpares = 8
)

type finding struct {
	cause string
	gain  float64
	text  string
}

// step is a Timing with the values derived from it.
type step struct {
	*api.Timing
	recipe        job.Recipe
	busy          int     // workers with blocks
	compute, rest float64 // seconds of the worker that computes longest, and those of sending
}

func stepOf(t *api.Timing, r job.Recipe) step {
	s := step{Timing: t, recipe: r}
	for _, w := range t.Workers {
		s.compute = max(s.compute, w.ComputeSeconds)
		if w.MicroBatches > 0 {
			s.busy++
		}
	}
	s.rest = max(0, t.StepSeconds-s.compute-t.HoldSeconds)
	return s
}

// LinksLimit reports whether low bandwidth costs much of a step, and how many seconds. If the
// leader has left workers idle, the seconds are a lower bound: the time that explains why twice as
// many workers were no faster.
func LinksLimit(t *api.Timing, r job.Recipe) (seconds float64, limit bool) {
	s := stepOf(t, r)
	seconds = s.rest
	if t.EnoughWorkers > 0 && s.busy > 0 {
		largest := func(workers int) float64 { return float64(steptime.LargestShare(steptime.Units(r), workers)) }
		seconds += s.compute - s.compute*largest(min(2*s.busy, len(t.Workers)))/largest(s.busy)
	}
	return seconds, s.thin(seconds) && s.share(seconds) >= muchSending
}

// Explain sets t's cause, gain and sentence.
func Explain(t *api.Timing, r job.Recipe) {
	s := stepOf(t, r)
	best := slices.MaxFunc([]finding{s.data(), s.slowWorker(), s.thinWorker(), s.sending(), s.coordinators()}, func(a, b finding) int { return cmp.Compare(a.gain, b.gain) })
	switch leader := s.slowLeader(); {
	case leader.gain >= worthNaming:
		best = leader
	case best.gain >= worthNaming:
	case t.EnoughWorkers > 0:
		best = s.tooMany()
	default:
		best = s.arithmetic()
	}
	t.Cause, t.Gain, t.Why = best.cause, best.gain, best.text+s.spares()+s.waiting()
}

// spares says why each spare waits, and when it is tried again. Spares with one reason share a sentence.
func (s step) spares() (all string) {
	why := func(w *api.WorkerTiming) string {
		if w.RetrySeconds == 0 {
			return w.Spare + ". The job ends before the next try."
		}
		return fmt.Sprintf("%s. The next try is in %.0f s.", w.Spare, w.RetrySeconds)
	}
	var reasons []string
	names := map[string][]string{}
	for _, w := range lists.Where(s.Workers, func(w *api.WorkerTiming) bool { return w.Spare != "" }) {
		reason := why(w)
		if names[reason] == nil {
			reasons = append(reasons, reason)
		}
		names[reason] = append(names[reason], w.Worker)
	}
	for _, reason := range reasons[:min(len(reasons), namedSpares)] {
		all += fmt.Sprintf(" %s is a spare, because %s", eachOf(names[reason]), reason)
	}
	return all + text.If(len(reasons) > namedSpares, " `-o json` lists the other spares.")
}

// waiting names the workers that have no share, although they are not spares.
func (s step) waiting() (all string) {
	for _, role := range [][2]string{
		{"joining", "is not ready: it is silent, loads the job or the model, or waits until its link is measured"},
		{"on_trial", "is about to be tried"},
		{"paused", "pauses for a few steps, which show whether it helps"},
	} {
		if idle := lists.Where(s.Workers, func(w *api.WorkerTiming) bool { return w.Role == role[0] && w.MicroBatches == 0 }); len(idle) > 0 {
			all += fmt.Sprintf(" %s %s.", eachOf(lists.Map(idle, (*api.WorkerTiming).GetWorker)), role[1])
		}
	}
	return all
}

func eachOf(names []string) string {
	return text.If(len(names) > 1, "Each of ") + lists.First(names, namedSpares)
}

func (s step) share(seconds float64) float64 { return min(1, max(0, seconds)/max(s.StepSeconds, 1e-9)) }

// part describes some seconds of a step.
func (s step) part(seconds float64) string {
	return fmt.Sprintf("%.0f %% of a step of %.1f ms", 100*s.share(seconds), 1000*s.StepSeconds)
}

// slowWorker compares with the step that the slowest worker would allow at the usual speed.
func (s step) slowWorker() finding {
	known := slices.DeleteFunc(slices.Clone(s.Workers), func(w *api.WorkerTiming) bool { return w.ExampleSeconds == 0 || w.Spare != "" && w.ThinLink })
	if len(known) < 2 {
		return finding{}
	}
	slices.SortFunc(known, func(a, b *api.WorkerTiming) int { return cmp.Compare(a.ExampleSeconds, b.ExampleSeconds) })
	slow, usual, sharing := known[len(known)-1], known[(len(known)-1)/2].ExampleSeconds, s.busy
	if slow.ExampleSeconds < slowFrom*usual || slow.DataSeconds > slow.ComputeSeconds/4 {
		return finding{}
	}
	if slow.MicroBatches == 0 {
		sharing++
	}
	gain := s.share(s.compute - usual*float64(s.recipe.Batch)/float64(sharing))
	return finding{SlowWorker, gain, fmt.Sprintf("%s takes %.1f times as long as the others for an example, and computes %d of %d micro-batches: "+
		"stop other programs on its machine, check its --threads, or replace it, to save up to %s.",
		slow.Worker, slow.ExampleSeconds/usual, slow.MicroBatches, s.recipe.MicroBatches, s.part(gain*s.StepSeconds))}
}

// data finds the worker that waits longest for its examples.
func (s step) data() (f finding) {
	for _, w := range s.Workers {
		if gain := s.share(w.DataSeconds); gain > f.gain {
			f = finding{Data, gain, fmt.Sprintf("Waiting for examples takes %s, longest for %s: faster links or disks for the coordinators, "+
				"more coordinators, or a larger --cache-size save up to that share.", s.part(w.DataSeconds), w.Worker)}
		}
	}
	return f
}

// thinWorker finds the slowest link among those that are slower than the best one and carry gradients.
func (s step) thinWorker() finding {
	thin := lists.Where(s.Workers, func(w *api.WorkerTiming) bool { return w.ThinLink && w.MicroBatches > 0 })
	if len(thin) == 0 {
		return finding{}
	}
	slowest := func(w *api.WorkerTiming) float64 { return min(w.SendBandwidth, w.ReceiveBandwidth) }
	compare := func(a, b *api.WorkerTiming) int { return cmp.Compare(slowest(a), slowest(b)) }
	w, best := slices.MinFunc(thin, compare), slices.MaxFunc(s.Workers, compare)
	return finding{ThinLink, s.share(s.rest), fmt.Sprintf("The network takes %s, longest for %s, which sends %s and receives %s, while %s sends %s and receives %s: "+
		"a faster link for %[2]s or a larger batch (--plan-for) saves up to that share.", s.part(s.rest), w.Worker,
		steptime.Rate(w.SendBandwidth), steptime.Rate(w.ReceiveBandwidth), best.Worker, steptime.Rate(best.SendBandwidth), steptime.Rate(best.ReceiveBandwidth))}
}

// slowLeader finds a leader whose link is slower than the workers'. It receives every gradient, so it can
// also be the reason why workers are spares.
func (s step) slowLeader() finding {
	if s.SlowLeaderBandwidth == 0 {
		return finding{}
	}
	idle := 1 - float64(s.busy)/float64(min(len(s.Workers), steptime.Units(s.recipe)))
	seconds := s.StepSeconds - s.compute + float64(idle*s.compute)
	return finding{ThinLink, s.share(seconds), fmt.Sprintf("The leader %s has a slow link, with %s where workers have %s, and it must receive every gradient: "+
		"give it a faster link and a free core, or let another coordinator lead if there is one (%s), to save up to %s.",
		s.Leader, steptime.Rate(s.SlowLeaderBandwidth), steptime.Rate(s.measured()), transferLeader, s.part(seconds))}
}

const transferLeader = "`coordinator cluster transfer-leader`"

func (s step) sending() finding {
	gain := s.share(s.rest)
	switch {
	case gain < muchSending:
		return finding{}
	case s.thin(s.rest):
		return s.thinLink(s.rest)
	case len(s.Workers) > 1:
		return s.tooMany()
	}
	return finding{ShortSteps, gain, fmt.Sprintf("Messages and updates take %s, because batch %d is small for this network: a larger batch saves up to that share.", s.part(s.rest), s.recipe.Batch)}
}

func (s step) thin(seconds float64) bool {
	return s.LinkBytes > 0 && seconds >= thinFrom && steptime.Bandwidth(float64(s.LinkBytes), seconds) < thinUpTo
}

// measured is the bandwidth of the best link in its slower direction, or 0 if none was measured.
func (s step) measured() (best float64) {
	for _, w := range s.Workers {
		best = max(best, min(w.SendBandwidth, w.ReceiveBandwidth))
	}
	return best
}

func (s step) thinLink(seconds float64) finding {
	remedies := []string{"a faster link"}
	if !s.recipe.BFloat16() {
		remedies = append(remedies, "`wire: bf16`")
	}
	rate := fmt.Sprintf("an estimated %.0f Mbit/s", steptime.Bandwidth(float64(s.LinkBytes), seconds)/1e6)
	if measured := s.measured(); measured > 0 {
		rate = "up to " + steptime.Rate(measured)
	}
	return finding{ThinLink, s.share(seconds), fmt.Sprintf("The network takes %s, and carries %s at %s: %s or a larger batch (--plan-for) saves up to that share.",
		s.part(seconds), host.Bytes(int64(s.LinkBytes)), rate, strings.Join(remedies, ", ")) +
		text.If(s.LeaderSums, fmt.Sprintf(" All of it crosses the link of the leader %s: if that is the slow one, use %s.", s.Leader, transferLeader))}
}

func (s step) tooMany() finding {
	all, enough := len(s.Workers), int(s.EnoughWorkers)
	switch blocks := steptime.Units(s.recipe); {
	case enough == 0 || s.share(s.rest) >= muchSending:
	case enough == blocks:
		return finding{TooManyWorkers, 0, fmt.Sprintf("Only %d of %d workers can share a step: raise micro_batches, as `--plan-for %[2]d` does, or leave the others to other jobs.", blocks, all)}
	case steptime.LargestShare(blocks, all) == steptime.LargestShare(blocks, enough):
		return finding{TooManyWorkers, 0, fmt.Sprintf("%d workers are no faster than %d, because they cannot share %d micro-batches evenly: add workers, or raise micro_batches, as `--plan-for %[1]d` does.", all, enough, s.recipe.MicroBatches)}
	}
	remedy := "fewer workers (workers.max)"
	if enough > 0 {
		remedy = fmt.Sprintf("`workers: {max: %d}`", enough)
	}
	return finding{TooManyWorkers, s.share(s.rest), fmt.Sprintf("%d workers are too many for batch %d, and their messages and updates take %s: use %s or a larger batch (--plan-for) to save up to that share.",
		all, s.recipe.Batch, s.part(s.rest), remedy)}
}

func (s step) coordinators() finding {
	whom, remedy := "the Raft log", "faster disks on the coordinators (see `coordinator doctor`)"
	if s.HeldBy != "" {
		whom, remedy = "coordinators ("+s.HeldBy+")", "faster links or free cores for them"
	}
	return finding{Coordinators, s.share(s.HoldSeconds), fmt.Sprintf("Waiting for %s takes %s: %s save up to that share.", whom, s.part(s.HoldSeconds), remedy)}
}

func (s step) arithmetic() finding {
	remedy := "twice as many workers or cores"
	if 2*s.busy > steptime.Units(s.recipe) {
		remedy = "twice as many cores, or twice as many workers and micro_batches (--plan-for),"
	}
	gain := s.share(s.compute / 2)
	thin := lists.Where(s.Workers, func(w *api.WorkerTiming) bool { return w.Spare != "" && w.ThinLink })
	if could := min(s.busy+len(thin), steptime.Units(s.recipe)); could > s.busy {
		gain = s.share(s.compute * float64(could-s.busy) / float64(could))
		return finding{Arithmetic, gain, fmt.Sprintf("Arithmetic takes %s: faster links would let the spares share it, and save up to %.0f %%.", s.part(s.compute), 100*gain)}
	}
	return finding{Arithmetic, gain, fmt.Sprintf("Arithmetic takes %s, so nothing holds the job up: %s save up to %.0f %%.", s.part(s.compute), remedy, 100*gain)}
}
