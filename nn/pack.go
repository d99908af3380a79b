package nn

import (
	"slices"

	"convoy/internal/numeric/threads"
	"convoy/kernels"
)

// A linkPacker is a packer with its link.
type linkPacker struct {
	packer
	of *link
}

// packers appends those that links [first, end) and the chains inside them use in a pass.
func (c *chain) packers(list []linkPacker, first, end int, r *run) []linkPacker {
	for i := first; i < end; i++ {
		l := c.links[i]
		op := l.op
		if l.replaced(r) {
			op = l.standIn
		}
		if p, ok := op.(packer); ok && (i == 0 || !c.links[i-1].replaced(r)) {
			list = append(list, linkPacker{p, l})
		}
		for _, inner := range l.inner {
			list = inner.packers(list, 0, len(inner.links), r)
		}
	}
	return list
}

// borrow prepares a packer with what the same one of another plan has packed, if it can use that.
func borrow(own, from packer, r *run) {
	if s, ok := own.(sharer); ok {
		s.share(from)
	} else {
		own.pack(r)
	}
}

// A packing says when and for what weights were packed.
type packing struct {
	holds    int
	training bool
}

// pack packs the weights of links [first, end), except those that are held.
func (p *Pass) pack(first, end int) {
	now, list := packing{p.front.holds, p.run.training}, p.packers[:0]
	for i := first; i < end; i++ {
		frozen := i < len(p.packed)
		if frozen && now.holds > 0 && p.packed[i] == now {
			continue
		}
		list = p.op.packers(list, i, i+1, &p.run)
		if frozen {
			p.packed[i] = now
		}
	}
	p.packers = list
	p.packing.pack(list, &p.run)
}

// A packJob packs many layers. All threads share each of the large ones. Then each thread takes
// whole small ones, which would have too few tasks.
type packJob struct {
	small []linkPacker
	runs  []run // for each thread
}

// sharedParams is how many parameters a layer has at least if several threads pack it.
const sharedParams = 1 << 16

func (j *packJob) pack(list []linkPacker, r *run) {
	n, total := r.pool.Threads(), 0
	for _, p := range list {
		total += p.of.params
	}
	j.small = j.small[:0]
	for _, p := range list {
		if p.of.params > max(total/(4*n), sharedParams) {
			r.begin(p.of, "packing")
			p.pack(r)
		} else {
			j.small = append(j.small, p)
		}
	}
	slices.SortFunc(j.small, func(a, b linkPacker) int { return b.of.params - a.of.params })
	if len(j.runs) < n {
		j.runs = make([]run, n)
	}
	for i := range j.runs {
		j.runs[i].params, j.runs[i].training = r.params, r.training
	}
	pool := (*threads.Pool)(r.pool)
	pool.Begin("small layers", "packing")
	pool.Run(len(j.small), j)
	for i := range j.runs {
		j.runs[i].params = nil
	}
}

// Do packs a small layer.
func (j *packJob) Do(th *threads.Thread, task int) {
	r := &j.runs[th.Index]
	r.pool = (*kernels.Pool)(th.Alone())
	j.small[task].pack(r)
}
