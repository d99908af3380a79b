package advice

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"convoy/api"
	"convoy/gradient"
	"convoy/internal/cluster/bottleneck"
	"convoy/internal/cluster/steptime"
	"convoy/internal/lists"
	"convoy/internal/prepare/resolve"
	"convoy/internal/system/platform"
	"convoy/job"
	"convoy/models"
)

// The kinds of remedies.
const (
	LocalSteps = "local_steps"
	LowRank    = "low_rank"
	PlanFor    = "plan_for"
	BFloat16   = "bf16"
	OneMachine = "one_machine"
)

const (
	worthTrying = 1.1 // the least speed-up that is worth another model
	// Rounds grow until communication falls to this fraction of their compute time, but not beyond
	// longestRound, because longer ones cost more epochs.
	linksInRound = 0.25
	longestRound = 32
	// A narrow network gets a lower rank than the recommended one, but none below minAdvisedRank. A rank is
	// advised only if it leaves at most maxLowRankTraffic of a step's traffic.
	minAdvisedRank    = 8
	maxLowRankTraffic = 0.5
)

// A Remedy is another way to train a job that links limit.
type Remedy struct {
	Kind    string  `json:"kind"`
	Setting string  `json:"setting,omitempty"` // KEY=VALUE
	SpeedUp float64 `json:"speed_up"`          // of an epoch
	Text    string  `json:"text"`
}

// changesModel reports whether the job would train another model with the remedy.
func (r Remedy) changesModel() bool { return r.Kind != OneMachine }

// ForSpeed returns paragraphs that explain a running job's bottleneck, and its remedies. Those that
// keep the model the same come first.
func ForSpeed(s *api.JobStatus) []string {
	same, other := []string{s.GetTiming().GetWhy()}, []string{s.GetTiming().GetModelChangingAdvice()}
	for _, r := range ForLinks(s) {
		if r.changesModel() {
			other = append(other, r.Text)
		} else {
			same = append(same, r.Text)
		}
	}
	return lists.Where(append(same, other...), func(paragraph string) bool { return paragraph != "" })
}

// ForLinks estimates from a job's last steps the speed-up from other settings. The remedy that keeps
// the model comes first, and the others follow, largest gain first. It returns nothing unless the
// network limits the job.
func ForLinks(s *api.JobStatus) (all []Remedy) {
	t := s.GetTiming()
	switch t.GetCause() {
	case bottleneck.CauseHungWorker, bottleneck.CauseStragglers: // the time that they cost is not the links'
		return nil
	}
	if t.GetLinkBytes() == 0 {
		return nil
	}
	r, err := job.ParseRecipe([]byte(s.Recipe))
	if err != nil {
		return nil
	}
	links, limit := bottleneck.SecondsLostToSlowLinks(t, r)
	c := costsOf(t, r)
	if !limit || c.compute == 0 {
		return nil
	}
	alone := c.oneMachine()
	seldom := c.localSteps(int(s.Step), max(links, c.exchange), alone.SpeedUp)
	if fineTunes(s) { // local steps would cost much accuracy
		seldom = c.plan(len(t.Workers), max(links, c.exchange), alone.SpeedUp)
	}
	for _, other := range []Remedy{c.lowRank(int(s.Step), max(links, c.exchange), alone.SpeedUp), seldom, c.bfloat16()} {
		if other.SpeedUp >= worthTrying {
			all = append(all, other)
		}
	}
	slices.SortStableFunc(all, func(a, b Remedy) int { return cmp.Compare(b.SpeedUp, a.SpeedUp) })
	if alone.SpeedUp > 1 {
		return slices.Insert(all, 0, alone)
	}
	return all
}

// fineTunes reports whether a job starts from pretrained weights. Its recipe does not tell them from
// the kernels of a whitening layer.
func fineTunes(s *api.JobStatus) bool {
	f, err := job.Parse([]byte(s.JobFile), s.Job)
	return err == nil && f.Weights.From != "" && !f.Weights.Partial
}

// costs are in seconds.
type costs struct {
	recipe   job.Recipe
	exchange float64 // all of a step that is not arithmetic
	// These are times for one batch: the total, the slowest worker's compute time, the same if the
	// reserve workers took part, and the compute time if the fastest worker ran by itself.
	batch, compute, shared, alone float64
	fastest                       string
}

func costsOf(t *api.Timing, r job.Recipe) costs {
	batches := steptime.MeanBatchesPerStep(r)
	c := costs{recipe: r, batch: t.StepSeconds / batches, alone: math.Inf(1)}
	var largest uint32 // share
	for _, w := range t.Workers {
		c.compute, largest = max(c.compute, w.ComputeSeconds/batches), max(largest, w.MicroBatches)
		if own := w.ExampleSeconds * float64(r.Batch); own > 0 && own < c.alone {
			c.alone, c.fastest = own, w.Worker
		}
	}
	c.exchange, c.shared = t.StepSeconds-c.compute*batches, c.compute
	if workers := len(t.Workers); t.EnoughWorkers > 0 && largest > 0 {
		even := steptime.MaxUnitsPerWorker(steptime.WorkUnitsPerStep(r), workers) * r.Unit()
		c.shared *= min(1, float64(even)/float64(largest))
	}
	return c
}

func (c costs) oneMachine() Remedy {
	gain := c.batch / c.alone
	return Remedy{Kind: OneMachine, SpeedUp: gain, Text: fmt.Sprintf("One machine would be about %.1f times as fast as this cluster, with the same model: run `%s` on the machine of %s.",
		gain, platform.Coordinator("train", "--job", "JOB.yaml"), c.fastest)}
}

func (c costs) bfloat16() Remedy {
	if c.recipe.BFloat16() {
		return Remedy{}
	}
	const setting = "wire=" + job.WireBFloat16
	gain := c.batch / (c.compute + c.exchange/2/steptime.MeanBatchesPerStep(c.recipe))
	return Remedy{BFloat16, setting, gain, fmt.Sprintf("Submitted with `--set %s`, an epoch would be about %.1f times as fast, or less if the links' delay is the limit. That rounds what workers send, so it trains a slightly different model.", setting, gain)}
}

// plan proposes the largest batch that plan_for would give a fine-tuning job. exchange and alone are
// as for localSteps.
func (c costs) plan(workers int, exchange, alone float64) Remedy {
	batch := resolve.MaxFineTuningBatchSize(c.recipe.Data.Train)
	if batch <= c.recipe.Batch || c.recipe.Local() || workers < 2 {
		return Remedy{}
	}
	if !c.recipe.BFloat16() {
		exchange /= 2
	}
	gain := c.batch / (c.shared + exchange*float64(c.recipe.Batch)/float64(batch))
	if gain < worthTrying*alone {
		return Remedy{}
	}
	return Remedy{PlanFor, fmt.Sprint("plan_for=", workers), gain, fmt.Sprintf("Submitted with `--plan-for %d`, and without a batch or learning rate of its own, an epoch would be up to %.1f times as fast. "+
		"That trains another model, with batches of up to %d examples and usually about the same accuracy.", workers, gain, batch)}
}

// lowRank proposes the recommended rank, or a lower one if the network is too narrow for it. The arguments are
// as for localSteps.
func (c costs) lowRank(t int, exchange, alone float64) Remedy {
	layout, err := layoutAt(c.recipe, t)
	if err != nil || c.recipe.LowRank > 0 || !c.recipe.AllowsLowRank() {
		return Remedy{}
	}
	sketched := c.recipe
	for sketched.LowRank = job.RecommendedLowRank; sketched.LowRank >= minAdvisedRank; sketched.LowRank /= 2 {
		traffic := float64(steptime.FloatsPerLink(sketched, layout)) / float64(steptime.FloatsPerLink(c.recipe, layout))
		if traffic > maxLowRankTraffic {
			continue
		}
		gain := c.batch / (c.shared + exchange*traffic)
		if gain < worthTrying*alone {
			continue
		}
		return Remedy{LowRank, fmt.Sprint("low_rank=", sketched.LowRank), gain, fmt.Sprintf("Submitted with `--low-rank %d`, a step would send %.1f times fewer bytes, and an epoch would be an estimated %.1f times as fast, "+
			"or less if the links' delay is the limit. That trains another model, which may be less accurate.", sketched.LowRank, 1/traffic, gain)}
	}
	return Remedy{}
}

// localSteps proposes the shortest local SGD rounds in which computation dominates. t is the job's
// current step. The other arguments give the seconds for an exchange among all workers and, in
// alone, the speed-up from using a single machine.
func (c costs) localSteps(t int, exchange, alone float64) Remedy {
	if c.recipe.LowRank > 0 { // the two cannot be combined
		return Remedy{}
	}
	rounds := c.recipe
	rounds.LocalSteps = max(1, rounds.LocalSteps)
	exchange *= growthInRounds(c.recipe, t)
	links := exchange / steptime.MeanBatchesPerStep(rounds)
	for 2*rounds.LocalSteps <= min(longestRound, rounds.Sequence().BatchesPerEpoch()) && links > linksInRound*c.shared {
		rounds.LocalSteps *= 2
		links = exchange / steptime.MeanBatchesPerStep(rounds)
	}
	gain := c.batch / (c.shared + links)
	pays := gain / max(1, alone)
	if rounds.LocalSteps == max(1, c.recipe.LocalSteps) || pays < worthTrying {
		return Remedy{}
	}
	setting, rival := fmt.Sprintf("local_steps=%d", rounds.LocalSteps), "this job"
	if alone > 1 {
		rival = "one machine"
	}
	return Remedy{LocalSteps, setting, gain, fmt.Sprintf("Submitted with `--set %s`, an epoch would be about %.1f times as fast. That trains another model, which usually needs more epochs for the same accuracy. "+
		"It beats %s if it needs less than %.1f times as many.", setting, gain, rival, pays)}
}

// growthInRounds returns how many times the bytes of step t a round sends: it has no factors.
func growthInRounds(r job.Recipe, t int) float64 {
	layout, err := layoutAt(r, t)
	if err != nil {
		return math.Inf(1)
	}
	now := r.Form(layout).Len(r.Batch)
	r.LocalSteps = 2
	return float64(r.Form(layout).Len(r.Batch)) / float64(now)
}

// layoutAt returns the network's tensors, frozen as in step t. It fails for a model of a later release.
func layoutAt(r job.Recipe, t int) ([]gradient.Tensor, error) {
	net, err := models.ForRecipe(r)
	if err != nil {
		return nil, err
	}
	return r.StageAt(t).Layout(net.Layout())
}
