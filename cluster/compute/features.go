package compute

import (
	"slices"

	"convoy/internal/numeric/floats"
	"convoy/models"
	"convoy/nn"
)

// UseFeatureCache makes the Computer use the feature cache k, which it shares with k's other Computers of
// the same recipe. It adds the given bytes to their memory. Call it before the first Schedule, and
// Close at the end.
func (c *Computer) UseFeatureCache(k *FeatureCache, bytes int64) {
	if len(c.keepable) > 0 && k.limit > 0 {
		c.feed.store, c.offered = k.open(c.job.Hash, c.keepable, bytes), bytes
	}
}

// Forget discards all that was computed from the parameters of frozen layers. Call it if a
// state may have been damaged.
func (c *Computer) Forget() {
	c.Stop()
	c.feed.now.block, c.replica = block{}, nil
	c.pass.HoldFrozen()
	if s := c.feed.store; s != nil {
		s.empty(func(*shelf) bool { return true })
	}
}

// Close stops the Computer and frees the features that no other one uses.
func (c *Computer) Close() {
	c.Stop()
	if s := c.feed.store; s != nil {
		s.close(c.offered)
		c.feed.store = nil
	}
}

// lookup says which examples of a block are in the feature cache. Only the
// others are prepared.
type lookup struct {
	shelf    *shelf    // nil if the block's examples are not cached
	found    []example // all versions of each example that is cached
	missing  []int     // places of the others in the block
	versions []version // the first of each of those
}

// shelfOf returns the shelf for the examples of a step whose stage has the given cut, or nil.
func (f *feed) shelfOf(t int, cut nn.Cut) *shelf {
	step := f.sequence.At(t)
	if f.store == nil || !step.Evaluation && !models.Repeats(f.recipe.AugmentAt(t)) {
		return nil
	}
	stage := f.recipe.StageAt(t).Index
	for _, sh := range f.store.shelves {
		if sh.Cut == cut && sh.Evaluation == step.Evaluation && sh.Final == step.Final && sh.holdsIn(stage) {
			return sh
		}
	}
	return nil
}

// holdsIn reports whether the shelf has features of the job's own network in a stage.
func (sh *shelf) holdsIn(stage int) bool { return !sh.Teacher && sh.First <= stage && stage <= sh.Last }

// look finds the cached examples of a block, and returns how many are left to prepare.
func (f *feed) look(p *prepared) int {
	t, l, n := p.block.step, &p.lookup, p.block.high-p.block.low
	clear(l.found)
	*l = lookup{f.shelfOf(t, f.cutAt(t)), l.found[:0], l.missing[:0], l.versions[:0]}
	if l.shelf == nil {
		return n
	}
	views, inputs := f.viewsOf(t).Len(), f.inputsAt(t)
	for k := range n {
		v, ok := version{index: int32(p.indexAt(k))}, false
		if !p.step.Evaluation && inputs.Mirrors(p.epochAt(k), int(v.index)) {
			v.number = 1
		}
		if l.found, ok = f.store.find(l.found, l.shelf, v, views); !ok {
			l.missing, l.versions = append(l.missing, k), append(l.versions, v)
		}
	}
	return len(l.missing)
}

// position returns the position in the block of the k-th example that is prepared.
func (l *lookup) position(k int) int {
	if l.shelf == nil {
		return k
	}
	return l.missing[k]
}

// viewsOf returns the views that step t takes of each example.
func (f *feed) viewsOf(t int) nn.Views {
	if f.sequence.At(t).Evaluation {
		return f.recipe.Views(t)
	}
	return nn.Views{}
}

// toFeatures replaces the prepared examples in b, which are of the block that was taken last, by
// the features of all its examples. It does nothing if the step begins with the images.
func (c *Computer) toFeatures(params []float32, b *nn.Batch) {
	p := c.feed.now
	cut := c.feed.cutAt(p.block.step)
	if cut.Operators == 0 || b.Ready == nil { // or has no examples
		return
	}
	views := c.feed.viewsOf(p.block.step)
	n, size, count := p.block.high-p.block.low, cut.Shape.Len(), views.Len()
	c.features, c.labels = floats.Grown(c.features, n*count*size), floats.Grown(c.labels, n)
	set := func(position, view int, e example) {
		copy(c.features[(position*count+view)*size:], e.values)
		c.labels[position] = e.label
	}
	found, missing := p.found, p.missing
	for position := 0; len(found) > 0; position++ {
		if len(missing) > 0 && missing[0] == position {
			missing = missing[1:]
			continue
		}
		for view, e := range found[:count] {
			if p.teaching != nil {
				e.label = int32(p.indexAt(position))
			}
			set(position, view, e)
		}
		found = found[count:]
	}
	if len(b.Labels) > 0 {
		cuts, keep := c.keeping(p, cut)
		c.forward(views, params, !p.step.Evaluation, *b, cuts, func(at, k, view int, values []float32) {
			e := example{values, p.labels[k]}
			if keep(at, k, view, e); cuts[at] == cut {
				set(p.position(k), view, e)
			}
		})
	}
	b.Images, b.Labels, b.Ready = c.features, c.labels, nil
}

// forward passes a batch through the frozen layers: see nn.Viewer.Features.
func (c *Computer) forward(views nn.Views, params []float32, training bool, b nn.Batch, cuts []nn.Cut, see func(cut, example, view int, values []float32)) {
	c.forwarded += len(b.Labels) * views.Len()
	if c.feed.onlyFetches {
		c.forwardAtSpeed(views, b, cuts, see)
	} else {
		c.pass.Viewer(views).Features(params, training, b, cuts, see)
	}
}

// Forwarded returns how many images have passed through frozen first layers or the teacher since the last call.
func (c *Computer) Forwarded() (images int) {
	images, c.forwarded = c.forwarded, 0
	return images
}

// keeping returns the cuts at which to take the features of a block's prepared examples, which end
// with the stage's own, and a function that keeps them if a later epoch needs them. Earlier
// cuts are those of later stages, and get the memory that this stage leaves.
func (c *Computer) keeping(p *prepared, own nn.Cut) (cuts []nn.Cut, keep func(at, k, view int, e example)) {
	if p.shelf == nil {
		return []nn.Cut{own}, func(int, int, int, example) {}
	}
	s, stage := c.feed.store, c.job.Recipe.StageAt(p.block.step).Index
	var shelves, first []*shelf
	for _, sh := range s.shelves {
		switch {
		case !sh.holdsIn(stage):
		case sh.Cut == c.feed.cuts[stage].of(sh.Evaluation) && sh.Epoch > p.step.Epoch:
			first = append(first, sh)
		case sh.Evaluation == p.step.Evaluation && sh.Final == p.step.Final && sh.Cut.Operators < own.Operators:
			cuts, shelves = append(cuts, sh.Cut), append(shelves, sh)
		}
	}
	cuts, shelves = append(cuts, own), append(shelves, p.shelf)
	return cuts, func(at, k, view int, e example) {
		sh, v := shelves[at], p.versions[k]
		v.number += int32(view)
		switch {
		case sh.Epoch <= p.step.Epoch:
		case slices.Contains(first, sh):
			s.put(sh, v, e, nil)
		default:
			s.put(sh, v, e, first)
		}
	}
}

// stageCuts are the cuts at which the steps of a stage begin.
type stageCuts struct{ training, evaluation nn.Cut }

// prepareCuts finds the cuts of each stage, and the features that can be cached. It
// follows prepareStages.
func (c *Computer) prepareCuts(whole *nn.Net) (err error) {
	stages := c.stages
	if stages == nil {
		stages = []stage{{net: whole}}
	}
	for _, s := range stages {
		c.feed.cuts = append(c.feed.cuts, stageCuts{models.CutOf(s.net, false), models.CutOf(s.net, true)})
	}
	c.pass.HoldFrozen()
	c.keepable, err = models.FeaturesOf(whole, c.job.Recipe)
	return err
}

func (c stageCuts) of(evaluation bool) nn.Cut {
	if evaluation {
		return c.evaluation
	}
	return c.training
}

// cutAt returns the cut at which step t begins.
func (f *feed) cutAt(t int) nn.Cut {
	if f.cuts == nil {
		return nn.Cut{}
	}
	return f.cuts[f.recipe.StageAt(t).Index].of(f.sequence.At(t).Evaluation)
}
