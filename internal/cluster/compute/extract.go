package compute

import (
	"crypto/sha256"
	"fmt"
	"slices"

	"convoy/digest"
	"convoy/internal/data/core"
	"convoy/internal/numeric/floats"
	"convoy/internal/system/failpoint"
	"convoy/internal/text"
	"convoy/job"
	"convoy/models"
	"convoy/nn"
)

// SharedFeatures gives access to the frozen layers' outputs for one dataset split, which the workers of a
// cluster compute once and then exchange. The values are stored in the Computer's feature cache. An
// example's values are the concatenated features of all its variants (mirror image or evaluation views).
//
// A SharedFeatures is valid until its training stage ends, or until Computer.InvalidateCaches is called.
type SharedFeatures struct {
	// CacheKey is the hash of everything that determines an image's features, such
	// as the frozen weights and the preprocessing. It does not depend on the
	// dataset, on the trainable layers, or on how they train.
	CacheKey                      digest.Sum
	SplitName                     string
	NumExamples, FloatsPerExample int

	computer *Computer
	table    *featureTable
	// anyStepOfStage is the number of any step in the training stage that uses
	// these features.
	anyStepOfStage int
}

// HasSharedFeatures reports whether any training stage of the job has features that the workers compute once and
// exchange. Call it after UseFeatureCache.
func (c *Computer) HasSharedFeatures() bool {
	return c.loader.featureCache != nil && !c.simulatesWithoutLoadingData() && slices.ContainsFunc(c.cacheableFeatures, func(f models.Features) bool { return f.Shared })
}

// SharedFeatures returns the features, one entry per split, that the workers exchange before the training
// stage of step t. params may be the parameters of any step of that stage, because only the frozen ones
// matter. The result is nil if the features do not fit into the feature cache.
func (c *Computer) SharedFeatures(params []float32, t int) (all []*SharedFeatures) {
	c.enterStageOfStep(t)
	stage, bytes := c.job.Recipe.StageAt(t).Index, int64(0)
	for _, table := range c.loader.featureCache.tables {
		if table.Shared && table.coversStage(stage) && table.Cut == c.loader.frozenPrefixCutsByStage[stage].forStepKind(table.Evaluation) {
			all = append(all, &SharedFeatures{SplitName: splitNameOf(c.placeholderStepFor(table)), NumExamples: table.Examples, FloatsPerExample: table.Versions * table.Cut.Shape.Len(), computer: c, table: table, anyStepOfStage: t})
			bytes += table.Bytes()
		}
	}
	if all == nil || !c.loader.featureCache.canHold(bytes) {
		return nil
	}
	frozen := c.frozenParamsDigest(params)
	for _, s := range all {
		s.CacheKey = digest.Of(fmt.Appendf(nil, "%s %s %v %t %d %v", c.featureConfigDigest, frozen, s.table.Cut, s.table.Evaluation, s.table.Versions, s.testTimeAugmentations()))
	}
	return all
}

// placeholderStepFor returns a placeholder step that reads the same dataset split as a feature table. Its epoch is
// −1, so every table counts as still needed.
func (c *Computer) placeholderStepFor(table *featureTable) job.Step {
	return job.Step{Evaluation: table.Evaluation, Final: table.Final, Validation: table.Evaluation && !table.Final && c.job.Recipe.Data.Val > 0, Epoch: -1}
}

// featureConfigDigestOf hashes the settings that determine an image's features apart from the weights: the
// preprocessing, the network's architecture and the arithmetic.
func featureConfigDigestOf(r job.Recipe, m core.Manifest, in job.Input) (digest.Sum, error) {
	mean, deviation, err := core.InputMoments(m, in)
	front := job.Recipe{
		Model: r.Model, Auxiliary: r.Auxiliary, Layers: r.Layers, Input: in, Algorithm: r.Algorithm, Precision: r.Precision,
		Data:              job.Data{Channels: r.Data.Channels, Height: r.Data.Height, Width: r.Data.Width, Photos: r.Data.Photos},
		SimulateComputeMS: r.SimulateComputeMS, ArithmeticVersion: r.ArithmeticVersion,
	}
	fitted := text.If(core.EvaluatesOriginals(m, in), " fitted") // evaluating the original or the downscaled photo gives different features
	return digest.Of(fmt.Appendf(front.Canonical(), "%x %x%s", mean, deviation, fitted)), err
}

// frozenParamsDigest hashes the parameters that the current training stage does not train. The hash is part
// of the feature key, so a worker with corrupted weights shares no features with healthy workers.
func (c *Computer) frozenParamsDigest(params []float32) digest.Sum {
	h := sha256.New()
	for at := 0; at < len(params); {
		span := c.gradientLayout.Frozen(at, len(params))
		at = span.End
		if span.First < span.End {
			h.Write(fmt.Append(nil, span)) // writing to a hash never fails
			h.Write(floats.Bytes(params[span.First:span.End]))
		}
	}
	return digest.Sum(h.Sum(nil))
}

// testTimeAugmentations returns the test-time augmentations (flips and shifts) for which each example has
// features. The zero value stands for the unchanged image only.
func (s *SharedFeatures) testTimeAugmentations() nn.Views {
	if r := s.computer.job.Recipe; s.table.Evaluation && s.table.Versions > 1 {
		return nn.Views{Flip: r.Evaluation.Flip, Shift: r.Evaluation.Shift}
	}
	return nn.Views{}
}

// MACsPerExample returns the multiply-adds needed to compute the features of all variants of one example.
func (s *SharedFeatures) MACsPerExample() int { return s.table.Cut.MACs * s.table.Versions }

// Put adds the features of an example to the feature cache. Features that do not fit are dropped.
func (s *SharedFeatures) Put(index int, label int32, values []float32) {
	size := s.table.Cut.Shape.Len()
	for v := range s.table.Versions {
		s.computer.loader.featureCache.putVariant(s.table, variantKey{int32(index), int32(v)}, cachedFeaturesAndLabel{values[v*size:][:size], label}, nil)
	}
}

// Get returns the features of an example, or nil if they are not cached.
func (s *SharedFeatures) Get(index int) (values []float32) {
	found, _ := s.computer.loader.featureCache.appendVariants(nil, s.table, variantKey{exampleIndex: int32(index)}, s.table.Versions)
	for _, e := range found {
		values = append(values, e.features...)
	}
	return values
}

// Extract runs the given examples through the frozen layers, or through the teacher, and caches and returns
// their features. The result is invalid if the Computer was cancelled, or its dataset's context has ended.
func (s *SharedFeatures) Extract(params []float32, indices []int) (values [][]float32) {
	if s.table.Teacher {
		return s.extractTeacherLogits(indices)
	}
	c, views := s.computer, s.testTimeAugmentations()
	c.loader.examplesPerEvalPass = c.networkPass.Piece()
	for range indices {
		values = append(values, make([]float32, s.FloatsPerExample))
	}
	p := &preparedBatch{batchRange: loaderBatchRange{step: s.anyStepOfStage}, step: c.placeholderStepFor(s.table), cacheLookup: cacheLookup{table: s.table}}
	cuts, cacheFeatures := c.planFeatureCaching(p, s.table.Cut)
	for variant := 0; variant < s.table.Versions; variant += views.Len() { // in training, the mirror image needs a separate forward pass
		for first, size := 0, c.loader.forwardOnlyBatchSize(); first < len(indices); first += size {
			failpoint.PassIn(c.job.ID, failpoint.Extract)
			b := s.inputBatch(p, indices[first:min(first+size, len(indices))], variant)
			c.forwardFrozenLayers(views, params, !p.step.Evaluation, b, cuts, func(cutIndex, k, view int, features []float32) {
				if cacheFeatures(cutIndex, k, view, cachedFeaturesAndLabel{features, b.Labels[k]}); cutIndex == len(cuts)-1 {
					copy(values[first+k][(variant+view)*len(features):], features)
				}
			})
		}
	}
	return values
}

// inputBatch returns a batch with one variant (original or mirror image) of the given examples, and records
// their cache keys in p. The batch uses the Computer's buffers, and decodes images when Ready is called.
func (s *SharedFeatures) inputBatch(p *preparedBatch, indices []int, variant int) nn.Batch {
	c, dl, size := s.computer, s.computer.loader, s.computer.loader.preprocessing.Len()
	p.missingKeys = p.missingKeys[:0]
	for _, i := range indices {
		p.missingKeys = append(p.missingKeys, variantKey{int32(i), int32(variant)})
	}
	c.featureBuffer, c.labelBuffer = floats.Grown(c.featureBuffer, len(indices)*size), floats.Grown(c.labelBuffer, len(indices))
	return nn.Batch{Images: c.featureBuffer, Labels: c.labelBuffer, Ready: func(low, high int) {
		failpoint.PassIn(dl.jobID, failpoint.Examples)
		for k := low; k < high; k++ {
			one, image, label := indices[k:k+1], c.featureBuffer[k*size:][:size], c.labelBuffer[k:k+1]
			switch inputs, epoch := dl.preprocessingForStep(s.anyStepOfStage), 0; {
			case dl.skipDecodingForSimulation:
				dl.fetchWithoutDecoding(p.step, one, label)
			case p.step.Evaluation:
				dl.preprocessing.Evaluate(dl.evaluationSplit(p.step), one, image, label)
			default:
				// find an epoch whose random augmentation mirrors the image as this
				// variant requires; mirroring is the only augmentation here
				for inputs.Mirrors(epoch, one[0]) != (variant == 1) {
					epoch++
				}
				inputs.Train(dl.dataset.Train, epoch, one, image, label)
			}
		}
	}}
}
