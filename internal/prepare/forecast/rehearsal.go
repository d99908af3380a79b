package forecast

import (
	"cmp"
	"context"
	"math"
	"slices"
	"time"

	"convoy/digest"
	"convoy/internal/cluster/compute"
	"convoy/internal/cluster/features"
	"convoy/internal/cluster/state"
	"convoy/internal/cluster/steptime"
	"convoy/internal/data/core"
	"convoy/internal/evaluate/crossval"
	"convoy/internal/lists"
	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/threads"
	"convoy/internal/numeric/tree"
	"convoy/internal/prepare"
	"convoy/job"
	"convoy/kernels"
	"convoy/models"
	"convoy/nn"
	"convoy/optim"
)

const (
	// minTimedSeconds is the assumed time from which a phase is timed. Preparing a network for less would cost
	// too large a part of it.
	minTimedSeconds = 0.3
	// One sample takes this share of its phase's assumed time, within these limits. A phase computes about five.
	sampleShare, minSampleSeconds, maxSampleSeconds = 0.007, 0.015, 0.2
)

// A rehearsal times samples of one job, on its own copy of the weights. One goroutine uses it.
type rehearsal struct {
	Machine
	job  prepare.Job
	net  *nn.Net
	pool *kernels.Pool

	params        []float32 // nil until something needs them
	warmUpSeconds float64   // that first steps have taken longer than later ones, such as to compile a GPU's kernels
}

// computer returns one for a variant of the job's recipe. Close it.
func (r *rehearsal) computer(ctx context.Context, j *state.Job) (*compute.Computer, error) {
	if r.params == nil {
		initial, err := crossval.InitialState(r.net, r.job.Recipe, r.job.Initial)
		if err != nil {
			return nil, err
		}
		r.params = initial.Params
	}
	c, err := compute.New(ctx, j, r.net, r.job.Set, nil, r.pool)
	if err != nil {
		return nil, err
	}
	c.SetCancelChannel(ctx.Done())
	return c, nil
}

// useCaches gives a computer the job's teacher and an empty feature cache.
func (r *rehearsal) useCaches(c *compute.Computer) error {
	const unlimited = 1 << 50 // it gets only a sample
	c.UseFeatureCache(compute.NewFeatureCache(unlimited), unlimited)
	if r.job.Teacher == nil {
		return nil
	}
	return c.LoadTeacher(r.job.Teacher, r.Device, func(string) {})
}

// storedShare returns the share of some shared features that the folder of the feature cache has, judging by a
// few shards. It returns 0 if that is not worth finding out, or if it fails.
func (r *rehearsal) storedShare(ctx context.Context, f models.Features) float64 {
	const sampledShards = 3
	all := phase{misses: float64(f.Examples * f.Versions), missMACs: float64(f.Cut.MACs)}
	if r.FeatureCache == "" || r.assumedSpeed(all).seconds(all) < minTimedSeconds {
		return 0
	}
	recipe := r.job.Recipe
	c, err := r.computer(ctx, state.NewJob("", recipe))
	if err != nil {
		return 0
	}
	defer c.Close()
	if r.useCaches(c) != nil {
		return 0
	}
	table := c.SharedTeacherLogits()
	if !f.Teacher {
		first := steptime.TrainingStepToJobStep(recipe.Sequence(), steptime.TrainingStages(recipe)[f.Last].First)
		table = lists.Find(c.SharedFeatures(r.params, first), func(s *compute.SharedFeatures) bool { return (s.SplitName != core.Train) == f.Evaluation })
	}
	if table == nil {
		return 0
	}
	shards := lists.Where(r.job.Set.Manifest.Shards, func(s core.Shard) bool { return s.Split == table.SplitName })
	var sample []core.Shard
	for i, n := 0, min(len(shards), sampledShards); i < n; i++ {
		sample = append(sample, shards[(2*i+1)*len(shards)/(2*n)])
	}
	images, err := features.ImageDigests(r.job.Set, sample)
	if err != nil || len(images) == 0 {
		return 0
	}
	found := 0
	features.OpenClientStore(r.FeatureCache).LoadFeatures(table.CacheKey, table.FloatsPerExample, images, func(int, []float32) { found++ })
	return float64(found) / float64(len(images))
}

// speedsOf times the phases, the longest first. Those that are too short, or for which no patience is left, are taken to
// differ from their assumed speed as the others do.
func (r *rehearsal) speedsOf(ctx context.Context, phases []phase) (map[phaseKind]speed, error) {
	assumedSeconds := func(p phase) float64 { return r.assumedSpeed(p).seconds(p) }
	longestFirst := slices.SortedStableFunc(slices.Values(phases), func(a, b phase) int { return cmp.Compare(assumedSeconds(b), assumedSeconds(a)) })
	speeds, began := map[phaseKind]speed{}, time.Now()
	slowdown, timed, assumed := 1.0, 0.0, 0.0
	for _, p := range longestFirst {
		withFolds := assumedSeconds(p) * float64(1+len(r.job.Folds))
		if withFolds < minTimedSeconds || time.Since(began) > patience {
			s := r.assumedSpeed(p)
			speeds[p.phaseKind] = speed{slowdown * s.perStep, slowdown * s.perExample, slowdown * s.perMiss}
			continue
		}
		s, err := r.timePhase(ctx, p, min(max(sampleShare*withFolds, minSampleSeconds), maxSampleSeconds))
		if err != nil {
			return nil, err
		}
		speeds[p.phaseKind] = s
		timed, assumed = timed+s.seconds(p), assumed+assumedSeconds(p)
		slowdown = timed / assumed
	}
	return speeds, nil
}

// timePhase times samples of a phase that are assumed to take some seconds each.
func (r *rehearsal) timePhase(ctx context.Context, p phase, seconds float64) (speed, error) {
	assumed := r.assumedSpeed(p)
	affordable := int(min(seconds/(assumed.perExample+assumed.perMiss), 1e6))
	j := state.NewJob("", r.sampleRecipe(p, affordable))
	c, err := r.computer(ctx, j)
	if err != nil {
		return speed{}, err
	}
	defer c.Close()
	s := &sample{
		rehearsal: r, computer: c, recipe: j.Recipe, stage: steptime.TrainingStages(j.Recipe)[p.stage], budget: seconds,
		state: state.NewTrainStateWithoutLedger(j, optim.StateFor(j.Recipe, r.net.Layout(), r.params)),
	}
	var measured speed
	if p.isEvaluation {
		measured = s.timeEvaluations(p)
	} else if err = r.useCaches(c); err == nil {
		measured = s.timeTraining(p)
	}
	return measured, cmp.Or(ctx.Err(), r.job.Set.Err(), err)
}

// sampleRecipe returns the job's recipe with steps of about that many examples, if its own are larger. They keep the size
// of a micro-batch if they can, because the speed depends on it. The number of micro-batches is a power of two, and at
// least 2.
func (r *rehearsal) sampleRecipe(p phase, examples int) job.Recipe {
	recipe := r.job.Recipe
	examples = max(examples, 2*r.usedCores())
	if p.isEvaluation {
		examples = max(2, examples/recipe.Views(recipe.Sequence().ModelStep()).Len()) &^ 1
		recipe.Data.Val, recipe.Data.Test, recipe.MicroBatches = min(recipe.Data.Val, examples), min(recipe.Data.Test, examples), max(2, recipe.MicroBatches)
		return recipe
	}
	if p.missMACs > 0 { // the steps of a sample must not find each other's examples in the feature cache
		examples = min(examples, recipe.Data.Train/(2*samplesOfAStep+1))
	}
	if examples >= recipe.Batch*max(1, recipe.LocalSteps) && recipe.MicroBatches > 1 {
		return recipe
	}
	recipe.LocalSteps = min(recipe.LocalSteps, 2)
	examples = min(examples/max(1, recipe.LocalSteps), recipe.Batch)
	size := max(1, min(recipe.Batch/recipe.MicroBatches, examples/2))
	if size == 1 && r.net.NumStatistics() > 0 && p.macs > p.missMACs { // batch normalisation needs two values
		size = 2
	}
	for recipe.MicroBatches = 2; 2*recipe.MicroBatches*size <= examples; {
		recipe.MicroBatches *= 2
	}
	recipe.Batch, recipe.Wire, recipe.WireUnit = size*recipe.MicroBatches, job.WireFloat32, 0
	return recipe
}

// A sample computes some steps of one stage of a sampleRecipe.
type sample struct {
	*rehearsal
	computer *compute.Computer
	recipe   job.Recipe
	stage    job.StageSpan
	state    *state.TrainState
	budget   float64 // the seconds for which a measurement is repeated
	gradient []float32
}

// samplesOfAStep is the largest number of times that a measurement is made.
const samplesOfAStep = 5

// A timing is the time of a block of examples.
type timing struct{ examples, seconds float64 }

// median repeats a measurement at least some times, and further while the budget lasts.
func (s *sample) median(atLeast int, measure func() timing) timing {
	var all []timing
	for spent := 0.0; len(all) < atLeast || spent < s.budget && len(all) < samplesOfAStep; {
		all = append(all, measure())
		spent += all[len(all)-1].seconds
	}
	slices.SortFunc(all, func(a, b timing) int { return cmp.Compare(a.seconds/a.examples, b.seconds/b.examples) })
	low, high := all[(len(all)-1)/2], all[len(all)/2]
	return timing{(low.examples + high.examples) / 2, (low.seconds + high.seconds) / 2}
}

// compute times the first micro-batches of step t.
func (s *sample) compute(t, microBatches int) (timing, digest.Sums) {
	block := tree.Node{High: microBatches}
	s.gradient = floats.Grown(s.gradient, s.computer.GradientLen(t, block))
	began := time.Now()
	s.computer.Schedule(t, []tree.Node{block})
	sums := s.computer.ComputeBlock(s.state.State(), t, block, s.gradient, nil)
	return timing{float64(max(1, state.ExampleCount(s.recipe.Sequence(), t, 0, microBatches))), time.Since(began).Seconds()}, sums
}

// repeat times the first micro-batches of step t, without the examples that the data loader has prepared ahead.
func (s *sample) repeat(t, microBatches int) timing {
	s.computer.StopDataLoader()
	took, _ := s.compute(t, microBatches)
	return took
}

// fit returns the line through the timings of a block and of its first half. The part that does not grow with the examples
// is mostly the packing of the weights. It is at most maxFixed of the whole block, which limits the effect of noise.
func fit(whole, half timing, maxFixed float64) (perStep, perExample float64) {
	if whole.examples > half.examples {
		perStep = whole.seconds - float64(whole.examples*(whole.seconds-half.seconds)/(whole.examples-half.examples))
		perStep = min(max(perStep, 0), maxFixed*whole.seconds)
	}
	return perStep, (whole.seconds - perStep) / whole.examples
}

// maxFixed returns the largest share of a block's time that packing the weights can plausibly take.
func (s *sample) maxFixed(p phase, block timing) float64 {
	const macsPerParameter = 400
	packing := float64(macsPerParameter * s.net.NumParams())
	return min(0.6, 0.1+packing/(packing+float64(block.examples*(p.macs+p.missMACs))))
}

// timeEvaluations times the stage's last evaluation without a feature cache. The multiply-adds divide that time between
// the frozen layers and the others.
func (s *sample) timeEvaluations(p phase) speed {
	seq, all := s.recipe.Sequence(), s.recipe.MicroBatches
	t := evaluationAfter(seq, max(s.stage.End/seq.TrainingPerEpoch(), seq.Before+1)-1)
	s.repeat(t, all) // the buffers grow
	whole := s.median(1, func() timing { return s.repeat(t, all) })
	perStep, perExample := fit(whole, s.median(1, func() timing { return s.repeat(t, all/2) }), s.maxFixed(p, whole))
	perMAC := perExample / float64(s.recipe.Views(t).Len()) / (p.macs + p.missMACs)
	return speed{perStep * p.macs / (p.macs + p.missMACs), perMAC * p.macs, perMAC * p.missMACs}
}

// timeTraining times consecutive steps, so that the data loader works ahead as in the job. Their examples miss the feature
// cache. It then repeats steps to time the hits.
func (s *sample) timeTraining(p phase) speed {
	all, n, t := s.recipe.MicroBatches, 0, 0
	nextStep := func() {
		t = steptime.TrainingStepToJobStep(s.recipe.Sequence(), s.stage.First+n%(s.stage.End-s.stage.First))
		n++
	}
	update := math.Inf(1)
	wholeStep := func() timing {
		nextStep()
		s.state.Restore(s.state.State(), t, digest.Sum{}, nil)
		s.state.State().Enter(t)
		took, sums := s.compute(t, all)
		update = min(update, s.timeUpdate(sums))
		return took
	}
	s.state.UseThreads(s.pool)
	s.state.EnableFactorProductCache()
	first := wholeStep()
	whole := s.median(2, wholeStep)
	s.warmUpSeconds += max(0, first.seconds-whole.seconds)
	half, lastWhole := timing{examples: whole.examples}, t
	if s.recipe.Batch < s.job.Recipe.Batch || p.missMACs > 0 {
		half = s.median(2, func() timing {
			nextStep()
			took, _ := s.compute(t, all/2)
			return took
		})
	}
	perStep, perExample := fit(whole, half, s.maxFixed(p, whole))
	if p.missMACs == 0 && !s.recipe.Taught() {
		return speed{perStep + update, perExample, 0}
	}
	hit := func(microBatches int) timing {
		return s.median(1, func() timing { return s.repeat(lastWhole, microBatches) })
	}
	wholeHit := hit(all)
	if p.missMACs > p.macs && wholeHit.seconds > 0.8*whole.seconds { // a stage of one epoch keeps no features
		perMAC := perExample / (p.macs + p.missMACs)
		return speed{update, perMAC * p.macs, perMAC * p.missMACs}
	}
	perStepOfHits, perHit := fit(wholeHit, hit(all/2), 0.9)
	return speed{perStepOfHits + update, perHit, max(0, perExample-perHit)}
}

// timeUpdate applies the gradient of a whole step, and returns the time that this takes in a job. There the coordinator
// averages and hashes the gradient, and each worker hashes it too. All of them update their own weights, at the same time
// if there are cores for that.
func (s *sample) timeUpdate(sums digest.Sums) float64 {
	const withWorkersHash = 1.7
	began := time.Now()
	row, finite := s.state.AverageGradient(s.gradient, nil, sums)
	averaged := time.Now()
	if finite {
		s.state.Apply(&state.Gradient{LedgerRow: row, Data: s.gradient})
	}
	inTurn := max(1, float64((s.Workers+1)*s.usedCores())/float64(threads.Cores()))
	return float64(withWorkersHash*averaged.Sub(began).Seconds()) + float64(inTurn*time.Since(averaged).Seconds())
}
