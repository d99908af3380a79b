package nn

import (
	"sync/atomic"

	"convoy/kernels"
)

// A split computes the gradient of a network with few weights node by node. One thread computes
// all of a node, from the images to the gradient. So threads wait for each other once a step
// instead of at each operator, and find their data in their own cache. The bits are the same as
// without a split, because a node is the sum of its halves.
type split struct {
	passes       []*Pass // a single-threaded Pass for each thread
	work, pieces func(thread int)
	batch        Batch
	params       []float32
	nodes        []splitNode // the root is 1, the children of i are 2i and 2i+1

	// The state of the current evaluation.
	losses []float64
	hits   []kernels.Hits // one for each thread
	next   atomic.Int64   // the first example that no thread has taken
}

// A splitNode is the gradient of some micro-batches.
type splitNode struct {
	grad  []float32 // a leaf has its own buffer, another node uses a child's
	sums  Sums
	cuts  []int
	begun atomic.Bool // a thread has taken this leaf
	half  atomic.Bool // one child is computed
}

// In a split each node has a gradient of its own, each thread reads all weights, and no part of
// the gradient is final before the end. So only networks with few parameters are split: always
// up to splitParams, and up to busyParams if a node has busyProducts products for each.
const (
	splitParams  = 1 << 17
	busyParams   = 1 << 20
	busyProducts = 1 << 10
)

// splitExamples is how many examples a thread takes at a time if it is the only one, or in
// an evaluation: their data fit into the cache.
const splitExamples = 32

// small reports whether the network is small enough for any split.
func (n *Net) small() bool { return n.params <= splitParams }

// parts returns the split, which it makes on the first call.
func (p *Pass) parts() *split {
	if p.split == nil {
		p.split = newSplit(p.net, p.run.pool.Threads())
		for _, part := range p.split.passes {
			part.AbandonWhen(p.run.done)
			part.front, part.run.given = p.front, p.run.given
		}
	}
	return p.split
}

// leavesOf returns into how many nodes to split a batch. 1 means no split, as for gradients with
// factors: a node's buffer has no place for their rows.
func (p *Pass) leavesOf(b Batch) int {
	if b.Form != nil && b.Form.Row > 0 || p.undivided && !p.net.small() {
		return 1
	}
	return p.net.leaves(len(b.Labels), len(b.Cuts)-1, p.run.pool.Threads(), p.net.MACs()-p.front.start.MACs)
}

// leaves returns into how many nodes to split examples of macs products each: several for each
// thread, so that no thread waits long for the others. The operators of a network that is not small
// could be divided instead, so its leaves must keep all threads busy to the end.
func (n *Net) leaves(examples, microBatches, threads, macs int) int {
	leaves, most := 1, 4*threads
	if threads == 1 {
		most = examples / splitExamples
	}
	for leaves < most && leaves < microBatches {
		leaves *= 2
	}
	rounds := (leaves + threads - 1) / threads
	busy := rounds >= 2 && 8*rounds*threads <= 9*leaves && macs*(examples/leaves) >= busyProducts*n.params
	if n.small() || n.params <= busyParams && busy {
		return leaves
	}
	return 1
}

// SplitMemory returns the bytes that a Pass with some threads may use besides Memory, unless
// LimitEvaluation was called. The threads of a split have buffers of their own, and the pass keeps
// its own for batches that it does not split. For small networks these are too few to count.
func (n *Net) SplitMemory(examples, microBatches, threads int) int {
	leaves := n.leaves(examples, microBatches, threads, n.MACs())
	if leaves == 1 || n.small() {
		return 0
	}
	m := n.Memory((examples+leaves-1)/leaves, microBatches/leaves)
	return threads*(m.Packed+m.Activations+m.Gradients) + (leaves-1)*m.Gradient
}

func newSplit(n *Net, threads int) *split {
	s := &split{}
	for range threads {
		s.passes = append(s.passes, n.NewPass(kernels.NewPool(1))) // needs no Close: it has no goroutine
	}
	s.work, s.pieces = s.compute, s.evaluatePieces
	s.hits = make([]kernels.Hits, threads)
	return s
}

// gradient is Pass.Gradient on pool, with the batch split into the given number of leaves.
func (s *split) gradient(pool *kernels.Pool, leaves int, params []float32, b Batch, grad []float32) Sums {
	if len(s.nodes) != 2*leaves {
		s.nodes = make([]splitNode, 2*leaves)
		for i := leaves + 1; i < 2*leaves; i++ {
			s.nodes[i].grad = kernels.Floats(len(grad))
		}
	}
	for i := range leaves {
		s.nodes[i].half.Store(false)
		s.nodes[leaves+i].begun.Store(false)
	}
	s.nodes[leaves].grad = grad
	s.batch, s.params = b, params
	pool.Run(len(s.passes), s.work)
	root := &s.nodes[1]
	if &root.grad[0] != &grad[0] { // the first leaf has no examples
		copy(grad, root.grad)
	}
	s.batch, s.params = Batch{}, nil
	for i := range leaves + 1 {
		s.nodes[i].grad = nil // it can be the caller's
	}
	return root.sums
}

// compute takes and computes leaves until all are taken.
func (s *split) compute(thread int) {
	leaves := len(s.nodes) / 2
	p, packed := s.passes[thread], false
	first := thread * leaves / len(s.passes)
	for k := range leaves {
		i := (first + k) % leaves
		n := &s.nodes[leaves+i]
		if !n.begun.CompareAndSwap(false, true) {
			continue
		}
		n.sums = Sums{}
		if b := s.leaf(n, i, leaves); len(b.Labels) > 0 {
			if !packed {
				p.begin(s.params, true)
				packed = true
			}
			b.ready()
			n.sums = p.gradient(b, n.grad)
		}
		s.join(p.run.pool, leaves+i)
	}
	p.run.params = nil
}

// leaf returns the examples of leaf i.
func (s *split) leaf(n *splitNode, i, leaves int) Batch {
	b := s.batch
	width := (len(b.Cuts) - 1) / leaves
	cuts := b.Cuts[i*width : (i+1)*width+1]
	low, high := cuts[0], cuts[width]
	n.cuts = n.cuts[:0]
	for _, c := range cuts {
		n.cuts = append(n.cuts, c-low)
	}
	b = b.Slice(low, high)
	b.Cuts = n.cuts
	return b
}

// join adds node i to its sibling if that is computed, and so on up to the root.
func (s *split) join(pool *kernels.Pool, i int) {
	for ; i > 1 && !s.nodes[i/2].half.CompareAndSwap(false, true); i /= 2 {
		n, left, right := &s.nodes[i/2], &s.nodes[i&^1], &s.nodes[i|1]
		n.grad, n.sums = left.grad, left.sums
		switch {
		case left.sums.Examples == 0:
			n.grad, n.sums = right.grad, right.sums
		case right.sums.Examples > 0:
			kernels.AddMaps(pool, 1, len(n.grad), kernels.Maps{V: right.grad, Pitch: len(n.grad)}, kernels.Maps{V: n.grad, Pitch: len(n.grad)})
			n.sums.add(right.sums)
		}
	}
}

// evaluate is Pass.evaluate on pool. Call end afterwards.
func (s *split) evaluate(pool *kernels.Pool, params []float32, b Batch, losses []float64) (hits kernels.Hits) {
	s.batch, s.params, s.losses = b, params, losses
	s.next.Store(0)
	pool.Run(len(s.passes), s.pieces)
	s.batch, s.params, s.losses = Batch{}, nil, nil
	for _, h := range s.hits {
		hits.Add(h)
	}
	return hits
}

// evaluatePieces takes and computes examples until all are taken.
func (s *split) evaluatePieces(thread int) {
	p, b := s.passes[thread], s.batch
	s.hits[thread] = kernels.Hits{}
	size := p.in().Len()
	for {
		high := int(s.next.Add(splitExamples))
		low := high - splitExamples
		if high = min(high, len(b.Labels)); low >= high {
			return
		}
		if p.run.params == nil {
			p.begin(s.params, false)
		}
		if b.Ready != nil {
			b.Ready(b.First+low, b.First+high)
		}
		s.hits[thread].Add(p.forward(b.Images[low*size:high*size], b.Labels[low:high], s.losses[low:high], nil))
		p.report(b, low, p.logits[:(high-low)*p.net.Classes()])
	}
}

// end releases the parameters of an evaluation.
func (s *split) end() {
	for _, p := range s.passes {
		p.run.params = nil
	}
}
