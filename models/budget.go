package models

import (
	"convoy/job"
	"convoy/nn"
)

// Budget says how a worker uses its memory for a job. Nothing in it changes the model's bits.
type Budget struct {
	Threads   int   // the number of compute threads
	Widest    int   // micro-batches that it computes at a time
	Evaluated int   // examples that an evaluation holds at a time; 0 means no limit, and room for a split
	Ahead     int   // gradients beyond the next one that it has room for
	Early     int   // likewise while it fetches the first state, and computes nothing yet
	Copy      bool  // whether it has room for a second state
	Features  int64 // the limit of the feature cache, in bytes
	Data      int64 // bytes of the data set that it may hold
	Bytes     int64 // about what all this takes, with ProcessBytes
}

// leastAhead is the smallest Budget.Ahead, and mostAhead the largest.
const leastAhead, mostAhead = 1, 8

// BudgetOf divides the memory of a worker with the given threads. Memory beyond Need.Worker goes
// to the fields of Budget, in their order. With less, the result is that of Need.Worker.
func BudgetOf(net *nn.Net, r job.Recipe, threads int, memory int64) Budget {
	s := sizesOf(net, r)
	need := s.need()
	spare := max(0, memory-need.Worker)
	b := Budget{Widest: s.recipe.MicroBatches, Bytes: need.Worker}
	// take returns how many of most things fit, and counts them.
	take := func(most int, each int64) int {
		n := max(0, min(int64(most), spare/max(1, each)))
		spare, b.Bytes = spare-n*each, b.Bytes+n*each
		return int(n)
	}
	b.Threads = min(threads, 2) + take(threads-2, s.workSpace())
	for b.Widest > s.thrifty && take(1, s.computing(b.Widest)-s.least) == 0 {
		b.Widest /= 2
	}
	included, wanted := max(1, s.examples(b.Widest)/4), min(net.EvaluatedAtOnce(b.Threads), max(r.Data.Val, r.Data.Test))
	split := int64(s.net.SplitMemory(s.examples(b.Widest), s.atOnce(b.Widest), b.Threads))
	if n := included + take(wanted-included, s.evaluated()); n < wanted || split > 0 && take(1, split) == 0 {
		b.Evaluated = n
	}
	b.Ahead = leastAhead + take(mostAhead-leastAhead, s.gradient)
	b.Early = int(min(mostAhead, int64(b.Ahead)+max(0, s.computing(b.Widest)-s.state-2*s.gradient)/max(1, s.gradient)))
	b.Copy = take(1, s.state) == 1
	b.Features = min(s.features(), spare/2) // the rest of the machine needs memory too
	spare, b.Bytes = spare-b.Features, b.Bytes+b.Features
	b.Data = held(need.Data, need.Set, spare)
	b.Bytes += min(spare, need.Set-need.Data)
	return b
}

// held returns how many bytes of a data set may be held. least and whole are those of Need, and
// spare is what is free beyond least. If the set does not fit, half of that stays free: the
// system then keeps the files in memory.
func held(least, whole, spare int64) int64 {
	if least+spare >= whole {
		return whole
	}
	return least - min(least/2, 2*shardBytes) + spare/2
}

// Widest returns how many micro-batches a worker with the given memory computes at a time. It
// is never less than the recipe's unit.
func Widest(net *nn.Net, r job.Recipe, memory int64) int { return BudgetOf(net, r, 1, memory).Widest }

// FitsCopy reports whether a worker that computes a number of micro-batches at a time has memory
// left for a copy of the state.
func FitsCopy(net *nn.Net, r job.Recipe, microBatches int, memory int64) bool {
	s := sizesOf(net, r)
	return s.need().Worker-s.least+s.computing(microBatches)+s.state <= memory
}
