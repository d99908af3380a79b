package auto

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"convoy/api"
	"convoy/internal/data/core"
	"convoy/internal/evaluate/crossval"
	"convoy/internal/job/coding"
	"convoy/internal/jobfacts"
	"convoy/internal/lists"
	"convoy/job"
	"convoy/nn"
)

// This file validates the defaults of fine-tuning that can destroy evidence. Random crops blur classes that differ
// in size, flips turn left into right, and a backbone that trains on few images can lose good features. Each trial
// fine-tunes on one half of the sample and predicts the other half. A default is dropped if the trial without it
// is clearly better. The trials have the default rates and epochs, so that typing those changes no other key.

const (
	trainingFolds = 2
	// The halves are swapped too if one has fewer than enoughHeldOut images.
	enoughHeldOut = 100
	// The backbone gains from its training as the set grows, so the trials judge that stage only for a set of at
	// most maxShareForTuning times the sample.
	maxShareForTuning = 2
)

const augmentation = jobfacts.RandomCrops | jobfacts.Flips

// A Validation is the result of Chooser.Validate.
type Validation struct {
	Harmful jobfacts.Risks // those that the job must do without
	Metric  string
	Trials  []*api.TrainingTrial // nil if there were none
}

// HarmfulWithoutTrials returns the Risks that the resolved job f must do without if its data set allows no trials.
// Random crops can hide a flaw, and gain too little to be taken on trust.
func HarmfulWithoutTrials(f job.File) jobfacts.Risks { return f.Risks() & jobfacts.RandomCrops }

// Validate finds out which of the Risks of the resolved job f harm its data set. prepare must give a trial the
// job's own weights.
func (c *Chooser) Validate(ctx context.Context, f job.File, set *core.Set, prepare Prepare) (Validation, error) {
	s, err := c.sampleOf(ctx, set)
	if err != nil {
		return Validation{}, err
	}
	risks, m := f.Risks(), metricFor(f, set.Manifest)
	if s.set == nil {
		return Validation{Harmful: HarmfulWithoutTrials(f)}, nil
	}
	var harmful jobfacts.Risks
	// A random crop is nearly square, so it would show the network only the middle of a long photo.
	if f.Input.Fit != job.FitCrop && coding.CropLossOf(s.aspectRatios, 1) != (coding.CropLoss{}) {
		harmful = risks & jobfacts.RandomCrops
	}
	if s.ofImages > maxShareForTuning*s.set.Train.Len() {
		risks &^= jobfacts.Tuning
	}
	if risks&^harmful == 0 {
		return Validation{Harmful: harmful}, nil
	}

	var tried []jobfacts.Risks
	scores := map[jobfacts.Risks]score{}
	harmful, err = findHarmful(risks, harmful, m, func(without jobfacts.Risks) (score, error) {
		if known, ok := scores[without]; ok {
			return known, nil
		}
		result, err := c.try(ctx, trial{
			name: describeTraining(f, without), keys: trainingKeys(f, without), sample: s, metric: m, prepare: prepare,
			enough: func(soFar score) bool { return soFar.images >= enoughHeldOut },
		})
		if err != nil && !errors.Is(err, crossval.ErrDiverged) {
			return score{}, err
		}
		tried, scores[without] = append(tried, without), result
		return result, nil
	})
	return Validation{Harmful: harmful, Metric: m.Name, Trials: lists.Map(tried, func(without jobfacts.Risks) *api.TrainingTrial {
		result := scores[without]
		return &api.TrainingTrial{Training: describeTraining(f, without), Score: result.value, ScoredImages: uint32(result.images), Chosen: without == harmful}
	})}, err
}

// findHarmful returns the risks that a job must do without, besides those that are known to be harmful. try returns
// the score of the job without some risks. It is called only while a trial could still be clearly better.
func findHarmful(risks, known jobfacts.Risks, m metric, try func(without jobfacts.Risks) (score, error)) (jobfacts.Risks, error) {
	var err error
	beats := func(without, other jobfacts.Risks) bool {
		var rival, result score
		if err == nil {
			rival, err = try(other)
		}
		if err != nil || without == other || rival.images > 0 && m.nearlyPerfect(rival) {
			return false
		}
		result, err = try(without)
		return err == nil && m.clearlyBetter(result, rival)
	}
	harmful := known
	if whole := harmful | risks&jobfacts.CentreCrop; beats(whole, harmful) {
		harmful = whole
	}
	if plain := harmful | risks&augmentation; beats(plain, harmful) {
		hasBoth := plain&^harmful == augmentation
		switch { // one of two augmentations may be harmless
		case hasBoth && !beats(plain, plain&^jobfacts.Flips):
			harmful = plain &^ jobfacts.Flips
		case hasBoth && !beats(plain, plain&^jobfacts.RandomCrops):
			harmful = plain &^ jobfacts.RandomCrops
		default:
			harmful = plain
		}
	}
	if frozen := harmful | risks&(augmentation|jobfacts.Tuning); risks&jobfacts.Tuning != 0 && beats(frozen, harmful) {
		harmful = frozen
	}
	return harmful, err
}

// trainingKeys returns the job of a trial, as overrides. It has the network, the input and the risky defaults of f,
// except some.
func trainingKeys(f job.File, without jobfacts.Risks) []string {
	keys := []string{
		fmt.Sprint("data.folds=", trainingFolds),
		fmt.Sprint("augment.flip=", f.Augment.Flip), fmt.Sprint("augment.resized_crop=", f.Augment.ResizedCrop),
	}
	if f.Model != job.Listed { // otherwise the weights bring their layers
		keys = append(keys, "model.name="+f.Model)
	}
	if f.Effort > 0 {
		keys = append(keys, fmt.Sprint("effort=", f.Effort))
	}
	for _, v := range f.Values() {
		isTypedInput := strings.HasPrefix(v.Key, "input.") && v.Origin == job.OriginTyped
		if v.Value != "" && (isTypedInput || slices.Contains(keptInTrials, v.Key)) {
			keys = append(keys, v.Key+"="+v.Value)
		}
	}
	for _, off := range turnOff {
		if without&off.risk != 0 {
			keys = append(keys, off.keys...)
		}
	}
	return keys
}

// keptInTrials are the keys that a trial takes from its job, whatever their origin is.
var keptInTrials = strings.Fields(`model.weights model.weights_key model.freeze
	input.resize input.fit input.crop_pct input.crop_rounding input.filter input.pad`)

// turnOff has the overrides that remove each risk.
var turnOff = []struct {
	risk jobfacts.Risks
	keys []string
}{
	{jobfacts.CentreCrop, []string{"input.fit=" + job.FitSquash, "input.crop_pct=0"}},
	{jobfacts.RandomCrops, []string{"augment.resized_crop=0"}},
	{jobfacts.Flips, []string{"augment.flip=false"}},
	{jobfacts.Tuning, []string{"model.freeze=" + nn.Backbone}},
}

// describeTraining says in a few words how a job trains without some of its risks.
func describeTraining(f job.File, without jobfacts.Risks) string {
	parts := []string{"fine-tuning"}
	if without&jobfacts.Tuning != 0 || slices.Contains(f.Weights.Freeze, nn.Backbone) {
		parts[0] = "frozen backbone"
	}
	if without&jobfacts.CentreCrop != 0 {
		parts = append(parts, "whole images")
	} else if f.Risks()&jobfacts.CentreCrop != 0 {
		parts = append(parts, "centre crop")
	}
	if f.Augment.ResizedCrop > 0 && without&jobfacts.RandomCrops == 0 {
		parts = append(parts, "random crops")
	}
	if f.Augment.Flip && without&jobfacts.Flips == 0 {
		parts = append(parts, "flips")
	}
	return strings.Join(parts, ", ")
}
