package auto

import (
	"context"
	"fmt"
	"strings"

	"convoy/digest"
	"convoy/internal/cluster/compute"
	"convoy/internal/cluster/features"
	"convoy/internal/data/core"
	"convoy/internal/evaluate/crossval"
	"convoy/internal/lists"
	"convoy/job"
	"convoy/kernels"
)

// A trial is the cross-validation of one job on a sample.
type trial struct {
	name    string   // for users
	keys    []string // the job, as overrides, without its data set
	sample  *sample
	metric  metric
	prepare Prepare
	// enough is called after each fold. The remaining folds are skipped if it returns true.
	enough func(soFar score) bool
}

// try runs a trial, unless an earlier one with the same keys has the answer.
func (c *Chooser) try(ctx context.Context, t trial) (score, error) {
	s := t.sample
	keys := append([]string{"data=" + s.set.Manifest.Name}, t.keys...)
	if t.metric.Name == job.MetricBalancedAccuracy {
		keys = append(keys, "class_weights=balanced")
	}
	name := strings.Join(keys, " ")
	if known, tried := s.scores[name]; tried && (known.images == s.set.Train.Len() || t.enough(known)) {
		return known, nil
	}
	f, err := job.ParseOverrides(keys...)
	if err != nil {
		return score{}, err
	}
	r := trialRun{trial: t, Chooser: c, pool: kernels.NewPool(c.Threads)}
	defer r.pool.Close()
	if r.Prepared, err = t.prepare(ctx, f, s.set); err != nil {
		return score{}, err
	}
	run := r.probe
	if len(r.Folds) > 0 {
		run = r.trainFolds
	}
	result, err := run(ctx)
	if err != nil {
		return score{}, fmt.Errorf("try %s on a sample of the training images: %w", t.name, err)
	}
	s.scores[name] = result
	return result, nil
}

// A trialRun is a trial whose job is prepared.
type trialRun struct {
	trial
	Prepared
	*Chooser
	pool *kernels.Pool
}

// report shows for how many images the trial is done.
func (t trialRun) report(done int) {
	if t.Progress != nil {
		t.Progress.Report(core.StageTry(t.name), int64(done), int64(t.Set.Train.Len()))
	}
}

func (t trialRun) deviceNote(message string) { t.DeviceNote("the trial of " + t.name + ": " + message) }

// probe trains a linear head for each fold, on the features of the frozen backbone.
func (t trialRun) probe(ctx context.Context) (score, error) {
	cache, err := t.featureCache(t.FeatureCache)
	if err != nil {
		return score{}, err
	}
	heads, err := crossval.NewHeads(ctx, t.Recipe, t.Set, t.Initial, cache, t.pool, t.Device, t.deviceNote)
	if err != nil {
		return score{}, err
	}
	defer heads.Close()
	return t.evaluate(ctx, heads)
}

// featureCache reads and writes the folder in which the job will look for the same features, and reports the progress.
func (t trialRun) featureCache(dir string) (crossval.FeatureCache, error) {
	images, err := features.ImageDigests(t.Set, lists.Where(t.Set.Manifest.Shards, func(s core.Shard) bool { return s.Split == core.Train }))
	done, folder := 0, features.OpenClientStore(dir)
	return crossval.FeatureCache{
		Fetch: func(_ context.Context, shelf *compute.SharedFeatures, put func(int, []float32)) {
			folder.LoadFeatures(shelf.CacheKey, shelf.FloatsPerExample, images, func(example int, values []float32) {
				put(example, values)
				done++
			})
			t.report(done)
		},
		Store: func(shelf *compute.SharedFeatures, examples []int, values [][]float32) {
			folder.StoreFeatures(shelf.CacheKey, lists.Map(examples, func(i int) digest.Sum { return images[i] }), values)
			done += len(examples)
			t.report(done)
		},
	}, err
}

// trainFolds trains the whole job for each fold.
func (t trialRun) trainFolds(ctx context.Context) (score, error) {
	return t.evaluate(ctx, crossval.Jobs{Set: t.Set, Folds: t.Folds, Pool: t.pool, Device: t.Device, DeviceNote: t.deviceNote, Progress: func(fold int, share float64) {
		t.report(int((float64(fold) + share) / float64(len(t.Folds)) * float64(t.Set.Train.Len())))
	}})
}

func (t trialRun) evaluate(ctx context.Context, folds crossval.FoldModels) (score, error) {
	m := t.Set.Manifest
	scoreOf := func(p crossval.Predictions) score {
		return score{value: valueOf(t.metric.Name, p), images: len(p.Examples), trainedOn: m.Train - m.Train/m.Folds, predictions: p}
	}
	predictions, err := crossval.Evaluate(ctx, t.Set, folds, func(soFar crossval.Predictions) bool { return t.enough(scoreOf(soFar)) })
	if err != nil {
		return score{}, err
	}
	return scoreOf(predictions), nil
}
