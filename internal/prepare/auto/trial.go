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
	"convoy/internal/numeric/measure"
	"convoy/job"
	"convoy/kernels"
	"convoy/nn"
)

// A score is the result of a candidate's cross-validation.
type score struct {
	value     float64 // of the comparison's metric
	images    int     // that were held out and predicted; 0 if there was no trial
	trainedOn int     // the images that the model of one fold has trained on
}

// try cross-validates a candidate. It trains no further network from scratch once hopeless returns true.
func (c *Chooser) try(ctx context.Context, k *candidate, s *sample, m metric, hopeless func(score) bool) (score, error) {
	keys := k.trialKeys(s, m)
	name := strings.Join(keys, " ")
	if known, tried := s.scores[name]; tried && (known.images == s.set.Train.Len() || hopeless(known)) {
		return known, nil
	}
	f, err := job.ParseOverrides(keys...)
	if err != nil {
		return score{}, err
	}
	prepared, err := c.Prepare(ctx, f, s.set)
	if err != nil {
		return score{}, err
	}
	t := trial{Prepared: prepared, metric: m, pool: kernels.NewPool(c.Threads), report: c.reporter(k, s.set.Train.Len())}
	defer t.pool.Close()
	t.device, t.deviceNote = c.Device, func(message string) { c.DeviceNote("the trial of " + k.name() + ": " + message) }
	var result score
	if k.backbone == nil {
		result, err = t.trainFromScratch(ctx, hopeless)
	} else {
		result, err = t.probe(ctx, c.FeatureCache)
	}
	if err != nil {
		return score{}, fmt.Errorf("try %s on a sample of the training images: %w", k.name(), err)
	}
	s.scores[name] = result
	return result, nil
}

// reporter returns a function that shows for how many images a candidate's trial is done.
func (c *Chooser) reporter(k *candidate, images int) func(done int) {
	return func(done int) {
		if c.Progress != nil {
			c.Progress.Report(core.StageTry(k.name()), int64(done), int64(images))
		}
	}
}

// A trial is the cross-validation of one candidate.
type trial struct {
	Prepared
	metric metric
	pool   *kernels.Pool
	report func(done int)
	// These are the arguments of nn.Net.On.
	device     nn.Device
	deviceNote func(message string)
}

// probe trains a linear head for each fold, on the features of the frozen backbone.
func (t trial) probe(ctx context.Context, cacheDir string) (score, error) {
	cache, err := t.featureCache(cacheDir)
	if err != nil {
		return score{}, err
	}
	heads, err := crossval.NewHeads(ctx, t.Recipe, t.Set, t.Initial, cache, t.pool, t.device, t.deviceNote)
	if err != nil {
		return score{}, err
	}
	defer heads.Close()
	pooled, err := crossval.Evaluate(ctx, t.Set, heads, func(crossval.Pooled) bool { return false })
	return t.scoreOf(pooled), err
}

// featureCache reads and writes the folder in which the job will look for the same features, and reports the progress.
func (t trial) featureCache(dir string) (crossval.FeatureCache, error) {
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

// trainFromScratch trains the whole network for each fold.
func (t trial) trainFromScratch(ctx context.Context, hopeless func(score) bool) (score, error) {
	jobs := crossval.Jobs{Set: t.Set, Folds: t.Folds, Pool: t.pool, Device: t.device, DeviceNote: t.deviceNote, Progress: func(fold int, share float64) {
		t.report(int((float64(fold) + share) / float64(len(t.Folds)) * float64(t.Set.Train.Len())))
	}}
	pooled, err := crossval.Evaluate(ctx, t.Set, jobs, func(soFar crossval.Pooled) bool { return hopeless(t.scoreOf(soFar)) })
	return t.scoreOf(pooled), err
}

func (t trial) scoreOf(pooled crossval.Pooled) score {
	m := t.Set.Manifest
	value := lists.Find(pooled.Values(), func(v measure.Value) bool { return v.Name == t.metric.Name }).Value
	if t.metric.Name == measure.Accuracy { // which is not among the Values
		value = pooled.Accuracy
	}
	return score{value: value, images: pooled.Examples, trainedOn: m.Train - m.Train/m.Folds}
}
