package forecast

import (
	"convoy/internal/cluster/steptime"
	"convoy/internal/numeric/fmath"
	"convoy/internal/prepare/resolve"
	"convoy/job"
	"convoy/models"
)

// A phaseKind names the steps of a job that have the same speed.
type phaseKind struct {
	stage        int
	isEvaluation bool
}

// A phase is the work of the steps of one kind.
type phase struct {
	phaseKind
	// examples counts those of all steps. Each view of an evaluation counts as one.
	steps, examples float64
	// misses counts the examples that also run through frozen layers or a teacher, because the feature cache lacks
	// the result.
	misses float64
	// These are the multiply-adds of an example, of the further work for a miss, and of a step's update.
	macs, missMACs, updateMACs float64
}

// A speed has the seconds of each part of a phase.
type speed struct{ perStep, perExample, perMiss float64 }

func (s speed) seconds(p phase) float64 {
	return float64(p.steps*s.perStep) + float64(p.examples*s.perExample) + float64(p.misses*s.perMiss)
}

// gpuCores is the number of cores that a GPU is assumed to replace.
const gpuCores = 30

// assumedSpeed returns the speed of a phase by its multiply-adds. It may be several times too high or too low.
func (m Machine) assumedSpeed(p phase) speed {
	cores := float64(m.usedCores())
	onCPU := resolve.AssumedMACsPerCoreSecond * cores
	if m.Device != nil {
		cores = gpuCores
	}
	inNetwork := resolve.AssumedMACsPerCoreSecond * cores
	return speed{p.updateMACs / onCPU, p.macs / inNetwork, p.missMACs / inNetwork}
}

// loadingMACs returns the multiply-adds that take roughly as long as preparing one image.
func (r *rehearsal) loadingMACs() float64 {
	const perInputValue, perPhoto = 100, 3e7
	macs := float64(perInputValue * r.net.Input().Len())
	if r.job.Set.Manifest.HasPhotos() {
		macs += perPhoto
	}
	return macs
}

// phasesOf returns the phases of a recipe. stored returns the share of some features that need not be computed,
// because an earlier job has left them.
func (r *rehearsal) phasesOf(recipe job.Recipe, stored func(models.Features) float64) (all []phase, err error) {
	tables, err := models.FeaturesOf(r.net, recipe)
	if err != nil {
		return nil, err
	}
	cache, seq := cacheModel{tables: tables, limit: r.FeatureMemory, stored: stored}, recipe.Sequence()
	for _, s := range steptime.TrainingStages(recipe) {
		net, err := models.ForStage(r.net, s.Stage)
		if err != nil {
			return nil, err
		}
		cost, steps := resolve.CostWithoutFeatureCache(net, recipe), float64(s.End-s.First)
		training := phase{
			phaseKind: phaseKind{s.Index, false}, steps: steps, examples: steps * seq.MeanBatch(),
			macs: cost.PerTrainingExample.UncacheableMACs + r.loadingMACs(), updateMACs: cost.OptimizerAndMessageMACsPerStep,
		}
		evaluations := evaluationsIn(recipe, s)
		evaluations.macs = cost.PerEvaluationExample.UncacheableMACs + r.loadingMACs()
		for _, f := range tables {
			switch {
			case f.Teacher && s.Index == 0:
				training.missMACs += float64(f.Cut.MACs)
				training.misses = max(training.misses, cache.misses(f, training))
			case f.Teacher, f.Final, s.Index < f.First, s.Index > f.Last, f.Cut != models.CutOf(net, f.Evaluation):
			case f.Evaluation:
				evaluations.cacheFeatures(f, cache, r.loadingMACs())
			case models.Repeats(s.Augmentation(recipe.Augment)):
				training.cacheFeatures(f, cache, r.loadingMACs())
			}
		}
		all = append(all, training)
		if evaluations.examples > 0 {
			all = append(all, evaluations)
		}
	}
	return all, nil
}

// evaluationsIn counts the evaluations of a stage, with the final test of a job that has a validation split.
func evaluationsIn(r job.Recipe, s job.StageSpan) phase {
	p, seq := phase{phaseKind: phaseKind{s.Index, true}}, r.Sequence()
	add := func(t int, times int) {
		if step := seq.At(t); !step.Blank {
			p.steps, p.examples = p.steps+float64(times), p.examples+float64(times*step.Examples*r.Views(t).Len())
		}
	}
	first, end := s.First/seq.TrainingPerEpoch(), s.End/seq.TrainingPerEpoch()
	if first < end { // the last evaluation may have more views than the others
		add(evaluationAfter(seq, first), end-first-1)
		add(evaluationAfter(seq, end-1), 1)
	}
	if seq.Val > 0 && s.Index == r.LastStage().Index {
		add(seq.ModelStep(), 1)
	}
	return p
}

// evaluationAfter returns the step that ends an epoch.
func evaluationAfter(seq job.Sequence, epoch int) int { return (epoch+1-seq.Before)*seq.PerEpoch() - 1 }

// cacheFeatures moves the work of the frozen layers, and that of loading an image, from all examples to the misses.
func (p *phase) cacheFeatures(f models.Features, cache cacheModel, loadingMACs float64) {
	saved := float64(f.Cut.MACs) + loadingMACs
	p.macs, p.missMACs, p.misses = p.macs-saved, p.missMACs+saved, max(p.misses, cache.misses(f, *p))
}

// A cacheModel predicts the hits of a job's feature cache.
type cacheModel struct {
	tables []models.Features
	limit  int64 // bytes
	stored func(models.Features) float64
}

// misses returns how many of a phase's examples do not find their entry in the table f.
func (c cacheModel) misses(f models.Features, p phase) float64 {
	var bytes int64
	for _, other := range c.tables {
		if other.First <= p.stage && p.stage <= other.Last {
			bytes += other.Bytes()
		}
	}
	if f.Evaluation { // the final test has a table of its own
		for _, other := range c.tables {
			if other.Final && other.Cut == f.Cut && other.First == f.First {
				f.Examples += other.Examples
			}
		}
	}
	fits, entries := min(1, float64(max(0, c.limit))/float64(bytes)), float64(f.Examples*f.Versions)
	var filling float64
	switch epochs := p.examples / float64(f.Examples); {
	case f.First < p.stage: // an earlier stage has filled it
	case f.Shared && fits == 1: // the workers fill it before the first step
		filling = entries * (1 - c.stored(f))
	case f.Evaluation || epochs <= 1:
		filling = min(entries, p.examples)
	default: // each epoch takes one of an image's versions at random
		filling = entries * (1 - fmath.Power(1-1/float64(f.Versions), int(epochs)))
	}
	return float64(fits*filling) + float64((1-fits)*p.examples)
}
