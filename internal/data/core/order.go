package core

import (
	"fmt"
	"sort"

	"convoy/internal/numeric/rng"
)

// Order gives the training example at each position of an epoch. It is a
// permutation that needs very little memory. It is immutable and safe for
// concurrent use.
//
// With a window of K shards, the shards are permuted and divided into windows
// of K. Then the examples are permuted within each window. So a worker needs
// only K shards at a time, or 2K if a batch crosses from one window to the
// next. Without a window, all examples are permuted together. The order of a
// Balance or a Sampler may repeat some examples and leave out others.
type Order struct {
	whole rng.Permutation // used without a window

	skipping

	// draw, if not nil, replaces the permutations. No two draws of an example have the same visit.
	draw   func(position int) (example, visit int)
	length int // of the epoch; 0 is the number of training examples

	window int
	shards []Shard           // shards of the training examples, in this epoch's order
	index  []int             // each shard's index in the manifest, in the draw that the epoch trains on
	starts []int             // position of each shard's first example before the permutation within windows; last the number of examples
	within []rng.Permutation // permutations of the examples in each window
}

// NewOrder returns the order of the training examples of m in an epoch, from 0.
// It depends only on the seed, the epoch and the sizes of the shards. window is
// in shards; 0 permutes all examples together.
func NewOrder(m Manifest, window int, seed uint64, epoch int) Order {
	if window < 0 || epoch < 0 {
		panic(fmt.Sprintf("data: order with a window of %d shards in epoch %d", window, epoch))
	}
	if window == 0 {
		return Order{whole: rng.NewPermutation(seed, epoch, m.Train)}
	}
	o := Order{window: window}
	n := trainShards(m)
	order := rng.PermutationOf(seed, rng.ShuffleShards, uint64(epoch), 0, n)
	at, firstOfDraw := 0, m.firstShardIn(epoch)
	for j := range n {
		i := order.At(j)
		o.index, o.shards, o.starts = append(o.index, firstOfDraw+i), append(o.shards, m.Shards[i]), append(o.starts, at)
		at += m.Shards[i].Count
	}
	o.starts = append(o.starts, at)
	for w := range o.Windows() {
		low, high := o.bounds(w)
		o.within = append(o.within, rng.PermutationOf(seed, rng.ShuffleWindow, uint64(epoch), uint64(w), o.starts[high]-o.starts[low]))
	}
	return o
}

// At returns the example at a position, from 0.
func (o *Order) At(position int) int {
	if example := o.permuted(position); o.skips == nil || !o.skips(example) {
		return example
	}
	return o.instead(position)
}

// permuted is At without Skipping.
func (o *Order) permuted(position int) int {
	if o.draw != nil {
		example, _ := o.draw(position)
		return example
	}
	if o.window == 0 {
		return o.whole.At(position)
	}
	w := o.Window(position)
	low, high := o.bounds(w)
	position = o.starts[low] + o.within[w].At(position-o.starts[low])
	j := low + o.holder(o.starts[low:high], position)
	return o.shards[j].First + position - o.starts[j]
}

// EpochAt returns what Preparation.Train takes as the epoch for the example at a position of this
// epoch's order. It is epoch itself, unless the order repeats examples: each repeat then gets a
// different augmentation.
func (o *Order) EpochAt(epoch, position int) int {
	if o.draw == nil {
		return epoch
	}
	_, visit := o.draw(position)
	return visit
}

// Windows returns the number of windows in an epoch: 1 if all examples are
// permuted together.
func (o *Order) Windows() int {
	if o.window == 0 {
		return 1
	}
	return (len(o.shards) + o.window - 1) / o.window
}

// Window returns the window that contains a position.
func (o *Order) Window(position int) int {
	if o.window == 0 {
		return 0
	}
	return o.holder(o.starts[:len(o.shards)], position) / o.window
}

// Shards returns the manifest's indices of the shards in window w, or nil if
// all examples are permuted together.
func (o *Order) Shards(w int) []int {
	if o.window == 0 {
		return nil
	}
	low, high := o.bounds(w)
	return o.index[low:high]
}

// bounds returns the shards [low, high) of window w, as indices in o.
func (o *Order) bounds(w int) (low, high int) {
	return w * o.window, min((w+1)*o.window, len(o.shards))
}

// holder returns the index of the last element of starts that is at most
// position.
func (o *Order) holder(starts []int, position int) int {
	return sort.SearchInts(starts, position+1) - 1
}
