package kernels

import "unsafe"

// packDepth is how many input channels a task of packing gathers at a time.
const packDepth = 16

// pack transforms the weights into panels.
func (q *winogradPass) pack(p *Pool, w []float32) {
	if q.compact {
		q.packCompact(p, w)
		return
	}
	q.u = grow(q.u, winogradPoints*q.uSize)
	q.pool, q.w = p, w
	p.reserve(transformTemp + q.packSpace())
	p.run(q.panels()*q.packSlices(), (*winogradPack)(q))
	q.pool, q.w = nil, nil
}

// packSlices returns into how many tasks the input channels of a panel are cut.
func (q *winogradPass) packSlices() int { return (q.k + 4*packDepth - 1) / (4 * packDepth) }

func (q *winogradPass) packSpace() int { return 2 * q.taps * q.taps * packDepth * q.isa.cols }

// A winogradPack packs a slice of the input channels of a panel per task.
type winogradPack winogradPass

func (j *winogradPack) do(thread, task int) {
	q := (*winogradPass)(j)
	slices := partition{q.k, q.packSlices()}
	o, slice := task/slices.parts*q.isa.cols, task%slices.parts
	space := q.pool.space(thread, transformTemp+q.packSpace())
	taps, width := space[transformTemp:], q.panelWidth(o)
	t := &q.pool.locals[thread].transform
	*t = transform{
		srcRow: uintptr(4 * q.taps * width), srcColumn: uintptr(4 * width), groups: uintptr(width / 16),
		dstRow: uintptr(4 * 6 * q.uSize), dstColumn: uintptr(4 * q.uSize),
		temp: unsafe.Pointer(&space[0]), constants: &winogradTable,
	}
	end := slices.from(slice + 1)
	for k := slices.from(slice); k < end; k += packDepth {
		depth := min(packDepth, end-k)
		q.gather(thread, taps, o, k, depth)
		for d := range depth {
			t.src, t.dst = unsafe.Pointer(&taps[d*q.taps*q.taps*width]), unsafe.Pointer(&q.u[o*q.k+(k+d)*width])
			q.isa.transforms[kernel2+q.taps-2](t)
		}
	}
	*t = transform{}
}

// gather writes the weights of depth inputs from k on and of the panel from output o on to the
// first half of space: [depth][taps][width], with zeros for missing outputs.
func (q *winogradPass) gather(thread int, space []float32, o, k, depth int) {
	n, width := q.taps*q.taps, q.panelWidth(o)
	w, present := q.w[k*q.kStep+o*q.oStep:], min(width, q.o-o)
	taps, temp := space[:len(space)/2], space[len(space)/2:]
	if present < width {
		clear(taps)
	}
	if !q.turned {
		q.pool.transposeTo(q.isa, thread, present, depth*n, w, q.oStep, taps, width)
		return
	}
	q.pool.transposeTo(q.isa, thread, depth, present*n, w, q.kStep, temp, packDepth)
	for tap := range n {
		q.pool.transposeTo(q.isa, thread, present, depth, temp[tap*packDepth:], n*packDepth, taps[(n-1-tap)*width:], n*width)
	}
}
