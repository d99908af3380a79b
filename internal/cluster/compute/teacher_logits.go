package compute

import (
	"fmt"
	"maps"
	"slices"

	"convoy/digest"
	"convoy/internal/data/core"
	"convoy/internal/system/failpoint"
	"convoy/nn"
)

// This file implements knowledge distillation. In a job with a teacher, the data loader writes each training
// example's index in place of its label. The loss uses that index to look up the example's nn.Lesson, which
// holds the true label and the teacher's logits. The logits are kept in a table of the feature cache, and
// missing logits are computed when a batch needs them.

// A teacherRunner runs the teacher network in knowledge distillation. Its cacheKey identifies the teacher's
// logits when workers exchange them.
type teacherRunner struct {
	cacheKey digest.Sum
	pass     *TeacherRunner
}

// LoadTeacher loads the teacher network for knowledge distillation from blob, which holds the teacher's model
// file. If the job has a teacher, call LoadTeacher before the first Schedule. device and note are those of nn.Net.On.
func (c *Computer) LoadTeacher(blob *core.Blob, device nn.Device, note func(message string)) error {
	r := c.job.Recipe
	t, err := OpenTeacher(blob, r.Teacher.Loaded, c.loader.dataset.Manifest, device, note)
	if err != nil {
		return err
	}
	c.teacher = teacherRunner{t.LogitCacheKey, t.NewInferenceRunner(c.loader.pool)}
	if r.Simulated() > 0 {
		c.teacher.cacheKey = digest.Of(fmt.Append(nil, t.LogitCacheKey, " simulated"))
	}
	c.loader.runTeacher = c.runTeacher
	for _, inputs := range c.loader.preprocessingByAugmentation {
		core.NumberExamples(inputs)
	}
	return nil
}

// runTeacher computes the teacher's logits for the given training examples, caches them, and passes them
// to visit.
func (c *Computer) runTeacher(indices []int, visit func(index int, e cachedFeaturesAndLabel)) {
	dl, table := c.loader, c.loader.teacherTable()
	keep := func(index int, label int32, a LogitsWithOODFlag) {
		if table != nil && !c.isCancelled() && dl.dataset.Err() == nil { // cache only valid logits, because other Computers read the table too
			dl.featureCache.putVariant(table, variantKey{exampleIndex: int32(index)}, cachedFeaturesAndLabel{a, label}, nil)
		}
		visit(index, cachedFeaturesAndLabel{a, label})
	}
	failpoint.PassIn(c.job.ID, failpoint.Extract)
	c.numFrozenOrTeacherImages += len(indices)
	if !dl.skipDecodingForSimulation {
		c.teacher.pass.ComputeLogits(dl.dataset, indices, c.cancelCh, keep)
		return
	}
	for _, index := range indices {
		keep(index, dl.awaitExampleAndGetLabel(core.Train, index), make(LogitsWithOODFlag, c.job.Recipe.Data.Classes+1))
	}
	c.simulateComputeForImages(len(indices), failpoint.Speeds().Teacher)
}

// teacherTable returns the feature table that caches the teacher's logits, or nil if they are not cached.
func (dl *dataLoader) teacherTable() *featureTable {
	if dl.featureCache == nil {
		return nil
	}
	if i := slices.IndexFunc(dl.featureCache.tables, func(table *featureTable) bool { return table.Teacher }); i >= 0 {
		return dl.featureCache.tables[i]
	}
	return nil
}

// SharedTeacherLogits returns the teacher's logits as features that the workers of a cluster compute once and
// exchange. It returns nil if the logits are not shared, do not fit into the feature cache, or are all
// cached already.
func (c *Computer) SharedTeacherLogits() *SharedFeatures {
	table := c.loader.teacherTable()
	if table == nil || !table.Shared {
		return nil
	}
	if !c.loader.featureCache.canHold(table.Bytes()) || c.loader.featureCache.isTableComplete(table) {
		return nil
	}
	return &SharedFeatures{CacheKey: c.teacher.cacheKey, SplitName: core.Train, NumExamples: table.Examples, FloatsPerExample: table.Cut.Shape.Len(), computer: c, table: table}
}

// CountOutOfDistributionExamples counts the unlabelled examples that training skips because the teacher finds them out of
// distribution. It counts only examples whose teacher logits are cached.
func (c *Computer) CountOutOfDistributionExamples() (count int) {
	d := c.job.Recipe.Data
	for index := d.Labelled(); index < d.Train; index++ {
		if e, ok := c.loader.cachedTeacherLogits(index); ok && LogitsWithOODFlag(e.features).IsOutOfDistribution() {
			count++
		}
	}
	return count
}

func (dl *dataLoader) cachedTeacherLogits(index int) (e cachedFeaturesAndLabel, ok bool) {
	table := dl.teacherTable()
	if table == nil {
		return e, false
	}
	var buf [1]cachedFeaturesAndLabel
	found, ok := dl.featureCache.appendVariants(buf[:0], table, variantKey{exampleIndex: int32(index)}, 1)
	if ok {
		e = found[0]
	}
	return e, ok
}

// attachTeacherTargets gives training batch p the teacher's logits for its
// examples, and an example order that skips unlabelled out-of-distribution
// images. If mayRunTeacher is false, only cached logits are used, so the order
// is only a guess that is good enough for prefetching.
func (dl *dataLoader) attachTeacherTargets(p *preparedBatch, mayRunTeacher bool) {
	d, n := dl.recipe.Data, p.batchRange.endExample-p.batchRange.firstExample
	lessons, skipped, missing := make(map[int32]nn.Lesson, n), map[int]bool{}, map[int]bool{}
	addLesson := func(index int, e cachedFeaturesAndLabel) {
		logits := LogitsWithOODFlag(e.features)
		if index >= d.Labelled() {
			e.label, skipped[index] = nn.NoLabel, logits.IsOutOfDistribution()
		}
		lessons[int32(index)] = nn.Lesson{Label: e.label, Scores: logits.ClassLogits()}
	}
	isSkipped := func(index int) bool {
		if e, ok := dl.cachedTeacherLogits(index); ok {
			addLesson(index, e)
		} else if _, known := lessons[int32(index)]; !known {
			missing[index] = true
		}
		return skipped[index]
	}
	low, high := p.firstPosition, p.firstPosition+n
	if dl.preprocessingForStep(p.batchRange.step).Mixes() { // mixup may pair the first and the last example with neighbours outside the batch
		low, high = max(0, low-1), min(dl.stepSequence.Train, high+1)
	}
	for order := core.Skipping(p.epochOrder, &dl.dataset.Manifest, dl.recipe.Seed, p.step.Epoch, isSkipped); ; clear(missing) {
		for position := low; position < high; position++ {
			isSkipped(order.At(position))
		}
		if len(missing) == 0 || !mayRunTeacher {
			break
		}
		dl.runTeacher(slices.Sorted(maps.Keys(missing)), addLesson)
	}
	p.epochOrder = core.Skipping(p.epochOrder, &dl.dataset.Manifest, dl.recipe.Seed, p.step.Epoch, func(index int) bool { return skipped[index] })
	p.teacherTargets = &nn.Teaching{Temperature: dl.recipe.Teacher.Temperature, Lessons: lessons}
}

// extractTeacherLogits implements SharedFeatures.Extract for the table that holds the teacher's logits.
func (s *SharedFeatures) extractTeacherLogits(indices []int) (values [][]float32) {
	s.computer.runTeacher(indices, func(_ int, e cachedFeaturesAndLabel) { values = append(values, e.features) })
	return values
}
