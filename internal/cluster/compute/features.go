package compute

import (
	"slices"

	"convoy/internal/numeric/floats"
	"convoy/models"
	"convoy/nn"
)

// UseFeatureCache makes the Computer cache the outputs of frozen layers in cache. All Computers that run the
// same recipe on one cache share their features, and each adds quotaBytes to their common memory quota.
// Call UseFeatureCache before the first Schedule, and call Close when the job ends.
func (c *Computer) UseFeatureCache(cache *FeatureCache, quotaBytes int64) {
	if len(c.cacheableFeatures) > 0 && cache.maxBytes > 0 {
		c.loader.featureCache, c.cacheQuotaBytes = cache.acquire(c.job.RecipeHash, c.cacheableFeatures, quotaBytes), quotaBytes
	}
}

// InvalidateCaches discards everything that was derived from the frozen parameters: cached features, packed weights
// and the local SGD replica. Call it if the worker's parameters may have been corrupted.
func (c *Computer) InvalidateCaches() {
	c.StopDataLoader()
	c.loader.currentBatch.batchRange, c.localSGDReplica = loaderBatchRange{}, nil
	c.networkPass.HoldFrozen()
	if rc := c.loader.featureCache; rc != nil {
		rc.clearTables(func(*featureTable) bool { return true })
	}
}

// Close stops the data loader, and withdraws the Computer's quota from the feature cache. Cached features
// are freed as far as they exceed the quotas of the remaining Computers.
func (c *Computer) Close() {
	c.StopDataLoader()
	if rc := c.loader.featureCache; rc != nil {
		rc.release(c.cacheQuotaBytes)
		c.loader.featureCache = nil
	}
}

// A cacheLookup records which examples of a batch were found in the feature cache. The data loader decodes
// only the missing examples.
type cacheLookup struct {
	// table is the table of the feature cache in which the batch's examples
	// were looked up. It is nil if the batch does not use the feature cache.
	table *featureTable
	// cachedVariants holds the features of the examples that were found in the
	// feature cache, in batch order, with one entry for each test-time
	// augmentation.
	cachedVariants []cachedFeaturesAndLabel
	// missingPositions lists the positions in the batch of the examples that
	// were not found in the feature cache.
	missingPositions []int
	// missingKeys holds, for each example that was not found in the feature
	// cache, the cache key of its first variant.
	missingKeys []variantKey
}

// featureTableFor returns the table that caches the frozen layers' outputs at
// the given cut (point in the network), for the dataset split that step t
// reads. It returns nil if there is no such table, or if random augmentation
// prevents caching.
func (dl *dataLoader) featureTableFor(t int, cut nn.Cut) *featureTable {
	step := dl.stepSequence.At(t)
	if dl.featureCache == nil || !step.Evaluation && !models.Repeats(dl.recipe.AugmentAt(t)) {
		return nil
	}
	stage := dl.recipe.StageAt(t).Index
	for _, table := range dl.featureCache.tables {
		sameSplit := table.Evaluation == step.Evaluation && table.Final == step.Final
		if table.Cut == cut && sameSplit && table.coversStage(stage) {
			return table
		}
	}
	return nil
}

// coversStage reports whether the table's features are valid in the given training stage. It is false for a
// table of teacher logits.
func (ft *featureTable) coversStage(stage int) bool {
	return !ft.Teacher && ft.First <= stage && stage <= ft.Last
}

// lookUpCachedFeatures looks up each example of batch p in the feature cache, and records the hits and misses in
// p. It returns the number of misses, which must be decoded.
func (dl *dataLoader) lookUpCachedFeatures(p *preparedBatch) int {
	t, l, n := p.batchRange.step, &p.cacheLookup, p.batchRange.endExample-p.batchRange.firstExample
	clear(l.cachedVariants)
	*l = cacheLookup{dl.featureTableFor(t, dl.frozenPrefixCutForStep(t)), l.cachedVariants[:0], l.missingPositions[:0], l.missingKeys[:0]}
	if l.table == nil {
		return n
	}
	views, inputs := dl.testTimeViewsForStep(t).Len(), dl.preprocessingForStep(t)
	for k := range n {
		v, ok := variantKey{exampleIndex: int32(p.exampleIndexAt(k))}, false
		if !p.step.Evaluation && inputs.Mirrors(p.augmentationEpochAt(k), int(v.exampleIndex)) {
			v.augmentationIndex = 1
		}
		if l.cachedVariants, ok = dl.featureCache.appendVariants(l.cachedVariants, l.table, v, views); !ok {
			l.missingPositions, l.missingKeys = append(l.missingPositions, k), append(l.missingKeys, v)
		}
	}
	return len(l.missingPositions)
}

// batchPositionOfMiss returns the position in the batch of the k-th example that the data loader decodes.
// Cache hits are not decoded, so the position can be greater than k.
func (l *cacheLookup) batchPositionOfMiss(k int) int {
	if l.table == nil {
		return k
	}
	return l.missingPositions[k]
}

// testTimeViewsForStep returns the test-time augmentations that step t applies to each example. Training steps have none.
func (dl *dataLoader) testTimeViewsForStep(t int) nn.Views {
	if dl.stepSequence.At(t).Evaluation {
		return dl.recipe.Views(t)
	}
	return nn.Views{}
}

// replaceImagesWithFeatures replaces the images in b, the data loader's current batch, with the outputs of
// the frozen layers. It copies cached features, and computes and caches the missing ones. It does nothing
// if the step has no frozen first layers.
func (c *Computer) replaceImagesWithFeatures(params []float32, b *nn.Batch) {
	p := c.loader.currentBatch
	cut := c.loader.frozenPrefixCutForStep(p.batchRange.step)
	if cut.Operators == 0 || b.Ready == nil { // Ready is nil if the batch has no examples
		return
	}
	views := c.loader.testTimeViewsForStep(p.batchRange.step)
	n, size, count := p.batchRange.endExample-p.batchRange.firstExample, cut.Shape.Len(), views.Len()
	c.featureBuffer, c.labelBuffer = floats.Grown(c.featureBuffer, n*count*size), floats.Grown(c.labelBuffer, n)
	set := func(position, view int, e cachedFeaturesAndLabel) {
		copy(c.featureBuffer[(position*count+view)*size:], e.features)
		c.labelBuffer[position] = e.label
	}
	found, missing := p.cachedVariants, p.missingPositions
	for position := 0; len(found) > 0; position++ {
		if len(missing) > 0 && missing[0] == position {
			missing = missing[1:]
			continue
		}
		for view, e := range found[:count] {
			if p.teacherTargets != nil {
				e.label = int32(p.exampleIndexAt(position))
			}
			set(position, view, e)
		}
		found = found[count:]
	}
	if len(b.Labels) > 0 {
		cuts, cacheFeatures := c.planFeatureCaching(p, cut)
		c.forwardFrozenLayers(views, params, !p.step.Evaluation, *b, cuts, func(cutIndex, k, view int, values []float32) {
			e := cachedFeaturesAndLabel{values, p.labels[k]}
			if cacheFeatures(cutIndex, k, view, e); cuts[cutIndex] == cut {
				set(p.batchPositionOfMiss(k), view, e)
			}
		})
	}
	b.Images, b.Labels, b.Ready = c.featureBuffer, c.labelBuffer, nil
}

// forwardFrozenLayers runs a batch through the frozen layers, and calls visit
// with each example's features at each of the cuts (points in the network). See
// nn.Viewer.Features.
func (c *Computer) forwardFrozenLayers(views nn.Views, params []float32, training bool, b nn.Batch, cuts []nn.Cut, visit func(cut, example, view int, values []float32)) {
	c.numFrozenOrTeacherImages += len(b.Labels) * views.Len()
	if c.loader.skipDecodingForSimulation {
		c.simulateFrozenForward(views, b, cuts, visit)
	} else {
		c.networkPass.Viewer(views).Features(params, training, b, cuts, visit)
	}
}

// TakeFrozenOrTeacherImageCount returns how many images have been run through frozen layers or the teacher
// since the last call, and resets that count.
func (c *Computer) TakeFrozenOrTeacherImageCount() (images int) {
	images, c.numFrozenOrTeacherImages = c.numFrozenOrTeacherImages, 0
	return images
}

// planFeatureCaching decides which features of batch p to cache. It returns the cuts (points in the network)
// at which to collect features, and a function that caches them if a later epoch needs them.
//
// The last cut is stageCut, at which the current training stage starts. Earlier cuts serve later stages,
// which freeze fewer layers. Their features get only the memory that the current stage does not need.
func (c *Computer) planFeatureCaching(p *preparedBatch, stageCut nn.Cut) (cuts []nn.Cut, cacheFeatures func(cutIndex, k, view int, e cachedFeaturesAndLabel)) {
	if p.table == nil {
		return []nn.Cut{stageCut}, func(int, int, int, cachedFeaturesAndLabel) {}
	}
	rc, stage := c.loader.featureCache, c.job.Recipe.StageAt(p.batchRange.step).Index
	var tables, priorityTables []*featureTable
	for _, table := range rc.tables {
		switch {
		case !table.coversStage(stage):
		case table.Cut == c.loader.frozenPrefixCutsByStage[stage].forStepKind(table.Evaluation) && table.Epoch > p.step.Epoch:
			priorityTables = append(priorityTables, table)
		case table.Evaluation == p.step.Evaluation && table.Final == p.step.Final && table.Cut.Operators < stageCut.Operators:
			cuts, tables = append(cuts, table.Cut), append(tables, table)
		}
	}
	cuts, tables = append(cuts, stageCut), append(tables, p.table)
	return cuts, func(cutIndex, k, view int, e cachedFeaturesAndLabel) {
		table, v := tables[cutIndex], p.missingKeys[k]
		v.augmentationIndex += int32(view)
		switch {
		case table.Epoch <= p.step.Epoch:
		case slices.Contains(priorityTables, table):
			rc.putVariant(table, v, e, nil)
		default:
			rc.putVariant(table, v, e, priorityTables)
		}
	}
}

// frozenPrefixCuts holds the points in the network at which the training steps and the evaluations of one
// training stage start. The layers before a cut are frozen, so their outputs can be cached.
type frozenPrefixCuts struct{ training, evaluation nn.Cut }

// initFrozenPrefixCuts finds where the frozen first layers end in each training stage, and which of their
// outputs can be cached. Call it after initStages.
func (c *Computer) initFrozenPrefixCuts(fullNet *nn.Net) (err error) {
	stages := c.stages
	if stages == nil {
		stages = []stageNetwork{{net: fullNet}}
	}
	for _, s := range stages {
		c.loader.frozenPrefixCutsByStage = append(c.loader.frozenPrefixCutsByStage, frozenPrefixCuts{models.CutOf(s.net, false), models.CutOf(s.net, true)})
	}
	c.networkPass.HoldFrozen()
	c.cacheableFeatures, err = models.FeaturesOf(fullNet, c.job.Recipe)
	return err
}

func (c frozenPrefixCuts) forStepKind(evaluation bool) nn.Cut {
	if evaluation {
		return c.evaluation
	}
	return c.training
}

// frozenPrefixCutForStep returns the point in the network at which step t starts, behind the frozen first
// layers. The zero Cut means that the step starts with the images.
func (dl *dataLoader) frozenPrefixCutForStep(t int) nn.Cut {
	if dl.frozenPrefixCutsByStage == nil {
		return nn.Cut{}
	}
	return dl.frozenPrefixCutsByStage[dl.recipe.StageAt(t).Index].forStepKind(dl.stepSequence.At(t).Evaluation)
}
