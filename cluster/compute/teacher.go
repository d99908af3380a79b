package compute

import (
	"fmt"
	"maps"
	"slices"

	"convoy/cluster/teacher"
	"convoy/data/core"
	"convoy/digest"
	"convoy/internal/system/failpoint"
	"convoy/nn"
)

// In a job with a teacher, the label of a prepared training example is its index, and a block's
// lessons say what is known of it. The teacher's answers lie on a shelf of the feature cache. Those that
// the cache lacks are computed when a block needs them.

// tutor is the teacher of a Computer.
type tutor struct {
	key  digest.Sum
	pass *teacher.Pass
}

// LearnFrom gives the Computer the blob that its recipe's teacher names. Call it before the first
// Schedule, if the recipe has one.
func (c *Computer) LearnFrom(blob *core.Blob) error {
	r := c.job.Recipe
	t, err := teacher.Open(blob, r.Teacher.Loaded, c.feed.set.Manifest)
	if err != nil {
		return err
	}
	c.tutor = tutor{t.Key, t.NewPass(c.feed.pool)}
	if r.Simulated() > 0 {
		c.tutor.key = digest.Of(fmt.Append(nil, t.Key, " simulated"))
	}
	c.feed.ask = c.ask
	for _, inputs := range c.feed.augmented {
		core.NumberExamples(inputs)
	}
	return nil
}

// ask computes and caches the teacher's answers for some training examples.
func (c *Computer) ask(indices []int, see func(index int, e example)) {
	f, sh := c.feed, c.feed.teacherShelf()
	keep := func(index int, label int32, a teacher.Answer) {
		if sh != nil && !c.abandoned() && f.set.Err() == nil { // other Computers use the shelf too
			f.store.put(sh, version{index: int32(index)}, example{a, label}, nil)
		}
		see(index, example{a, label})
	}
	failpoint.PassIn(c.job.ID, failpoint.Extract)
	c.forwarded += len(indices)
	if !f.onlyFetches {
		c.tutor.pass.Answer(f.set, indices, c.done, keep)
		return
	}
	for _, index := range indices {
		keep(index, f.fetch(core.Train, index), make(teacher.Answer, c.job.Recipe.Data.Classes+1))
	}
	c.sleepFor(len(indices), failpoint.Speeds().Teacher)
}

// teacherShelf returns nil unless the teacher's answers are cached.
func (f *feed) teacherShelf() *shelf {
	if f.store == nil {
		return nil
	}
	if i := slices.IndexFunc(f.store.shelves, func(sh *shelf) bool { return sh.Teacher }); i >= 0 {
		return f.store.shelves[i]
	}
	return nil
}

// TeacherShared returns the teacher's answers if the workers of a cluster share them, and the
// feature cache has room for them and lacks some. Otherwise it returns nil.
func (c *Computer) TeacherShared() *SharedFeatures {
	sh := c.feed.teacherShelf()
	if sh == nil || !sh.Shared || !c.feed.store.holds(sh.Bytes()) || c.feed.store.full(sh) {
		return nil
	}
	return &SharedFeatures{Key: c.tutor.key, Split: core.Train, Examples: sh.Examples, Floats: sh.Cut.Shape.Len(), c: c, shelf: sh}
}

// Unfamiliar counts the unlabelled examples whose cached answers keep them out of training.
func (c *Computer) Unfamiliar() (n int) {
	d := c.job.Recipe.Data
	for index := d.Labelled(); index < d.Train; index++ {
		if e, ok := c.feed.cachedAnswer(index); ok && teacher.Answer(e.values).Unfamiliar() {
			n++
		}
	}
	return n
}

func (f *feed) cachedAnswer(index int) (e example, ok bool) {
	sh := f.teacherShelf()
	if sh == nil {
		return e, false
	}
	var room [1]example
	found, ok := f.store.find(room[:0], sh, version{index: int32(index)}, 1)
	if ok {
		e = found[0]
	}
	return e, ok
}

// study gives a training block its lessons, and an order that skips unfamiliar examples. Unless
// compute is true it uses only cached answers, so that the order is a guess.
func (f *feed) study(p *prepared, compute bool) {
	d, n := f.recipe.Data, p.block.high-p.block.low
	lessons, skipped, missing := make(map[int32]nn.Lesson, n), map[int]bool{}, map[int]bool{}
	note := func(index int, e example) {
		answer := teacher.Answer(e.values)
		if index >= d.Labelled() {
			e.label, skipped[index] = nn.NoLabel, answer.Unfamiliar()
		}
		lessons[int32(index)] = nn.Lesson{Label: e.label, Scores: answer.Scores()}
	}
	skips := func(index int) bool {
		if e, ok := f.cachedAnswer(index); ok {
			note(index, e)
		} else if _, known := lessons[int32(index)]; !known {
			missing[index] = true
		}
		return skipped[index]
	}
	low, high := p.first, p.first+n
	if f.inputsAt(p.block.step).Mixes() { // the partners of the first and the last example may lie outside
		low, high = max(0, low-1), min(f.sequence.Train, high+1)
	}
	for order := core.Skipping(p.order, &f.set.Manifest, f.recipe.Seed, p.step.Epoch, skips); ; clear(missing) {
		for position := low; position < high; position++ {
			skips(order.At(position))
		}
		if len(missing) == 0 || !compute {
			break
		}
		f.ask(slices.Sorted(maps.Keys(missing)), note)
	}
	p.order = core.Skipping(p.order, &f.set.Manifest, f.recipe.Seed, p.step.Epoch, func(index int) bool { return skipped[index] })
	p.teaching = &nn.Teaching{Temperature: f.recipe.Teacher.Temperature, Lessons: lessons}
}

// answers is SharedFeatures.Extract for the shelf of models.TeacherAnswers.
func (s *SharedFeatures) answers(indices []int) (values [][]float32) {
	s.c.ask(indices, func(_ int, e example) { values = append(values, e.values) })
	return values
}
