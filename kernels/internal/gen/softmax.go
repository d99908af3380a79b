//go:build generator

package main

// softmaxLoops emits the loops of attention's softmax.
func softmaxLoops(w *writer) {
	constants := expPool(w, "lowest", float32(-40))
	w.kernel(".softmax", "softmax", "a *softmaxColumns", func(a *asm) { newSoftmaxKernel(a).forward(constants) })
	w.kernel(".softmaxGradient", "softmaxGradient", "a *softmaxColumns", func(a *asm) { newSoftmaxKernel(a).backward() })
}

// A softmaxKernel is the registers of a loop that passes several times down 16 columns.
type softmaxKernel struct {
	*asm
	weights, scores, pitch, count ptr
	scale                         vec
	sums, x                       []vec // 16 lanes each
}

func softmaxField(name string) int { return offsetOf("softmaxColumns." + name) }

func newSoftmaxKernel(a *asm) *softmaxKernel {
	k := &softmaxKernel{
		asm: a, weights: a.pointer(), scores: a.pointer(), pitch: a.argument(softmaxField("pitch")), count: a.pointer(),
		scale: a.vector(), sums: a.take(16 / a.lanes), x: a.take(16 / a.lanes),
	}
	k.broadcast(k.scale, at(a.args, softmaxField("scale")))
	k.zero(k.sums...)
	return k
}

// down emits a pass over the rows. body computes vector i of a row, whose scores are in x[i].
func (k *softmaxKernel) down(body func(i int, weights, scores mem)) {
	k.loadPointer(k.weights, k.args, softmaxField("weights"))
	k.loadPointer(k.scores, k.args, softmaxField("scores"))
	k.loadPointer(k.count, k.args, softmaxField("rows"))
	k.loop(k.count, func() {
		k.interleaved(len(k.x), func(i int) {
			k.load(k.x[i], at(k.scores, i*k.bytes()))
			body(i, at(k.weights, i*k.bytes()), at(k.scores, i*k.bytes()))
		})
		k.add(k.weights, k.pitch)
		k.add(k.scores, k.pitch)
	})
}

func (k *softmaxKernel) forward(constants *pool) {
	n, temporaries, kept := len(k.x), 3, []string{"lowest", "magic", "log2e"}
	switch {
	case k.arm():
		temporaries++
	case k.vectors == 32:
		kept = append(kept[:1], partsConstants...)
	}
	e, largest, t := k.exponential(constants, kept...), k.take(n), k.take(n*temporaries)
	k.loadPointer(k.scores, k.args, softmaxField("scores"))
	each(n, func(i int) { k.load(largest[i], at(k.scores, i*k.bytes())) })
	k.down(func(i int, _, _ mem) { k.atLeast(largest[i], k.x[i], t[i]) })
	k.down(func(i int, _, scores mem) {
		x, t := k.x[i], t[i*temporaries:][:temporaries]
		k.subv(x, x, largest[i])
		k.mulv(x, x, k.scale)
		k.atLeast(x, e.kept["lowest"], t[0])
		e.parts(x, t)
		k.horner(x, t[0], t[0], t[1])
		k.addv(k.sums[i], k.sums[i], x)
		k.store(x, scores)
	})
	each(n, func(i int) { k.divv(k.sums[i], e.get(t[0], "one"), k.sums[i]) })
	k.down(func(i int, _, scores mem) {
		k.mulv(k.x[i], k.x[i], k.sums[i])
		k.store(k.x[i], scores)
	})
}

func (k *softmaxKernel) backward() {
	t := k.take(len(k.x))
	k.down(func(i int, weights, _ mem) { k.fmaMem(k.sums[i], k.x[i], weights, t[i]) })
	k.down(func(i int, weights, scores mem) {
		k.subv(k.x[i], k.x[i], k.sums[i])
		k.load(t[i], weights)
		k.mulv(k.x[i], k.x[i], t[i])
		k.mulv(k.x[i], k.x[i], k.scale)
		k.store(k.x[i], scores)
	})
}
