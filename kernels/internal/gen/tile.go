//go:build generator

package main

import "fmt"

const cacheLine = 64

// maxPairs is that of package gemm.
const maxPairs = 4

// A tileForm says how a micro-kernel reads A.
type tileForm string

const (
	ofRows     tileForm = "Rows"
	ofLongRows tileForm = "LongRows"
	ofColumns  tileForm = "Columns"
	ofChannels tileForm = "Channels"
	ofHalves   tileForm = "Halves" // rows, without the last 8 columns
)

// tileSize is the tallest tile of a target: rows, and columns of 16.
func (t *target) tileSize() (rows, columns int) {
	if t.name == "avx512" {
		return 14, 2
	}
	return 6, 1
}

// tiles emits the micro-kernels of all forms for every number of rows.
func tiles(w *writer) {
	rows, columns := w.tileSize()
	for _, form := range []tileForm{ofRows, ofLongRows, ofColumns, ofChannels, ofHalves} {
		widest := columns
		if w.lanes == 16 && form != ofLongRows && form != ofHalves {
			widest = 4
		}
		for c := 1; c <= widest; c++ {
			for r := 1; r <= min(rows, (w.vectors-2)/c-1); r++ {
				w.kernel(fmt.Sprintf(".Tile%s[%d][%d]", form, c, r), fmt.Sprintf("tile%s%dx%d", form, r, 16*c), "t *Tile", func(a *asm) {
					newTileKernel(a, r, c, form).emit()
				})
			}
		}
	}
}

// A tileKernel is the registers of one micro-kernel.
type tileKernel struct {
	*asm
	rows, width int // width in vectors
	form        tileForm
	sums        []vec // row by row
	b           []vec
	t           []vec  // what A's elements are broadcast to
	rowPtrs     []ptr  // amd64: of each third row; arm64: of each row; columns: the one
	aStep       ptr    // columns: aStep; other forms: aRow
	fetch       [2]ptr // where the prefetches are
	cFetch      ptr    // the row of C to prefetch next
	bPtr, bStep ptr
	// paired says that the last vector of a row is half a vector. Until the sums are complete, that of
	// an even row also holds the next row's, in the lanes of upper.
	paired   bool
	upper    mask
	operands tileOperands
	// If last is not whole, a row of C has only this many whole vectors, and then last.
	wholeVectors int
	last         portion
}

// tileOperands say where C, init and the shortcut of a tile are.
type tileOperands interface {
	// first allocates a register with the first row of the operand in a field.
	first(field string) ptr
	// column returns the place of vector j in the row at p. It is called in the order of j, and may advance p.
	column(p ptr, j int) mem
}

func (k *tileKernel) first(field string) ptr { return k.argument(offsetOf(field)) }

func (k *tileKernel) column(p ptr, j int) mem { return at(p, j*k.bytes()) }

func newTileKernel(a *asm, rows, columns16 int, form tileForm) *tileKernel {
	k := newTileSums(a, rows, columns16, form)
	k.t = a.take(2)
	return k
}

// newTileSums is newTileKernel without t.
func newTileSums(a *asm, rows, columns16 int, form tileForm) *tileKernel {
	k := &tileKernel{asm: a, rows: rows, width: columns16 * 16 / a.lanes, form: form}
	k.operands = k
	if form == ofHalves {
		k.width, k.paired = k.width-8/a.lanes, a.lanes == 16
	}
	k.sums, k.b = a.take(rows*k.width), a.take(k.width)
	n := 1
	if form != ofColumns {
		n = (rows + 2) / 3
		if a.arm() {
			n = rows
		}
	}
	for range n {
		k.rowPtrs = append(k.rowPtrs, a.pointer())
	}
	return k
}

// fuses reports whether the micro-kernel has a shortcut and a high.
func (k *tileKernel) fuses() bool { return k.form != ofLongRows && k.form != ofColumns }

func (k *tileKernel) emit() { k.repeat(k.tile) }

// repeat emits tile for the first tile, and for those below it.
func (k *tileKernel) repeat(tile func()) {
	again, done := k.label(), k.label()
	k.place(again)
	tile()
	k.next(done)
	k.jump(again)
	k.place(done)
}

// next moves the arguments on to the tile below, or jumps to done if there is none.
func (k *tileKernel) next(done string) {
	p, rows := k.rowPtrs[0], k.bPtr
	k.jumpIfUnset(p, offsetOf("tile.below"), done)
	k.addConst(p, -1)
	k.setArgument(offsetOf("tile.below"), p)
	fields := []string{"tile.a", "tile.c", "tile.init"}
	if k.fuses() {
		fields = append(fields, "tile.shortcut")
	}
	for _, field := range fields {
		none := k.label()
		k.jumpIfUnset(p, offsetOf(field), none)
		k.allRows(rows, field+"Row")
		k.add(p, rows)
		k.setArgument(offsetOf(field), p)
		k.place(none)
	}
}

// allRows sets p to the bytes of the tile's rows, from the field that has those of one.
func (k *tileKernel) allRows(p ptr, field string) {
	if !k.arm() {
		k.line("IMUL3Q $%d, %v, %s", k.rows, at(k.args, offsetOf(field)), p)
		return
	}
	rows := k.pointer()
	k.loadPointer(p, k.args, offsetOf(field))
	k.line("MOVD $%d, %s", k.rows, rows)
	k.line("MUL %s, %s", rows, p)
	k.free(rows)
}

func (k *tileKernel) tile() {
	if k.form != ofChannels { // its few products would not hide the wait
		k.prefetchShortcut()
	}
	k.zero(k.sums...)
	if k.paired {
		k.upper = k.mask()
		k.line("MOVL $0xff00, %s", k.rowPtrs[0])
		k.line("KMOVW %s, K%d", k.rowPtrs[0], k.upper)
	}
	k.loadOperands()
	k.beginPrefetches()
	segs, count := k.argument(offsetOf("tile.segs")), k.pointer()
	k.loop(segs, func() {
		k.spreadRows(count)
		k.loadPointer(count, k.args, offsetOf("tile.k"))
		k.segment(count)
		k.addArgument(k.rowPtrs[0], offsetOf("tile.aSeg"))
		k.addArgument(k.bPtr, offsetOf("tile.bSeg"))
	})
	k.endFetches()
	k.free(segs, count)
	for i := 1; k.paired && i < k.rows; i += 2 {
		k.line("VEXTRACTF32X8 $1, %s, Y%d", k.reg(k.sums[i*k.width-1]), k.sums[(i+1)*k.width-1])
	}
	if k.form == ofRows || k.form == ofHalves {
		k.finishPresent()
	} else {
		k.finish()
	}
}

func (k *tileKernel) prefetchShortcut() {
	k.eachShortcut(func(_ vec, m mem) {
		if m.offset%cacheLine == 0 {
			k.prefetch(m)
		}
	})
}

// loadOperands loads the addresses and steps of A and B.
func (k *tileKernel) loadOperands() {
	k.loadPointer(k.rowPtrs[0], k.args, offsetOf("tile.a"))
	k.bPtr, k.bStep = k.argument(offsetOf("tile.b")), k.argument(offsetOf("tile.bStep"))
	if k.form == ofColumns {
		k.aStep = k.argument(offsetOf("tile.aStep"))
	} else {
		k.aStep = k.argument(offsetOf("tile.aRow"))
	}
}

// segment adds count products, in the iterations that gemm.Kernels.Iterations counts. In
// the form of channels, each product is an iteration.
func (k *tileKernel) segment(count ptr) {
	if k.form == ofChannels {
		k.loop(count, func() {
			k.prefetches()
			k.step(0)
			for _, p := range k.rowPtrs {
				k.addArgument(p, offsetOf("tile.aStep"))
			}
		})
		return
	}
	_, columns := k.tileSize()
	n := 8 / columns
	k.groups(count, n, func() {
		k.prefetches()
		for u := range n {
			if k.form == ofColumns && !k.arm() { // each k of A is another cache line
				k.prefetch(mem{base: k.rowPtrs[0], index: k.aStep, scale: 8, offset: 4 * (k.rows - 1)})
			}
			k.step(u)
		}
	}, k.advance)
	k.rest(count, k.prefetches, k.step, k.advance)
}

// spreadRows computes the rows' pointers from the first one.
func (k *tileKernel) spreadRows(t ptr) {
	if len(k.rowPtrs) == 1 {
		return
	}
	step := k.aStep
	if !k.arm() {
		k.line("LEAQ (%s)(%s*2), %s", k.aStep, k.aStep, t)
		step = t
	}
	for i := 1; i < len(k.rowPtrs); i++ {
		k.either("LEAQ (%s)(%s*1), %s", "ADD %[2]s, %[1]s, %[3]s", k.rowPtrs[i-1], step, k.rowPtrs[i])
	}
}

// element returns the place of A's row i, u steps of k further on.
func (k *tileKernel) element(i, u int) mem {
	switch {
	case k.form == ofColumns:
		return at(k.rowPtrs[0], 4*i)
	case k.arm():
		return at(k.rowPtrs[i], 4*u)
	case i%3 == 0:
		return at(k.rowPtrs[i/3], 4*u)
	}
	return mem{base: k.rowPtrs[i/3], index: k.aStep, scale: i % 3, offset: 4 * u}
}

// step adds the products of one k.
func (k *tileKernel) step(u int) {
	if k.paired {
		k.pairedStep(u)
		return
	}
	for j, v := range k.b {
		k.load(v, at(k.bPtr, j*k.bytes()))
	}
	k.add(k.bPtr, k.bStep)
	for i := range k.rows {
		if k.form == ofChannels {
			for j, b := range k.b {
				k.fmaMem(k.sums[i*k.width+j], b, k.element(i, j*k.lanes), k.t[j%2])
			}
			continue
		}
		if k.width == 1 {
			k.fmaBroadcast(k.sums[i], k.b[0], k.element(i, u), k.t[i%2])
			continue
		}
		t := k.t[i%2]
		k.broadcast(t, k.element(i, u))
		for j, b := range k.b {
			k.fma(k.sums[i*k.width+j], t, b)
		}
	}
	if k.form == ofColumns {
		k.add(k.rowPtrs[0], k.aStep)
	}
}

// pairedStep is step with one product for the last 8 columns of two rows.
func (k *tileKernel) pairedStep(u int) {
	last := k.width - 1
	each(last, func(j int) { k.load(k.b[j], at(k.bPtr, j*k.bytes())) })
	k.line("VBROADCASTF32X8 %v, %s", at(k.bPtr, last*k.bytes()), k.reg(k.b[last]))
	k.add(k.bPtr, k.bStep)
	for i := range k.rows {
		k.broadcast(k.t[i%2], k.element(i, u))
		each(last, func(j int) { k.fma(k.sums[i*k.width+j], k.t[i%2], k.b[j]) })
		if i%2 == 1 {
			k.choose(k.t[0], k.upper, k.t[1], k.t[0])
		}
		if i%2 == 1 || i == k.rows-1 {
			k.fma(k.sums[i&^1*k.width+last], k.t[0], k.b[last])
		}
	}
}

// advance advances the rows' pointers by n steps of k.
func (k *tileKernel) advance(n int) {
	if k.form == ofColumns {
		return
	}
	for _, p := range k.rowPtrs {
		k.addConst(p, 4*n)
	}
}

func (k *tileKernel) beginFetches() {
	for i := range k.fetch {
		k.fetch[i] = k.argument(offsetOf("tile.fetch") + i*sizeOf("prefetch") + offsetOf("prefetch.at"))
	}
}

func (k *tileKernel) endFetches() {
	for i, p := range k.fetch {
		k.setArgument(offsetOf("tile.fetch")+i*sizeOf("prefetch")+offsetOf("prefetch.at"), p)
	}
}

func (k *tileKernel) beginPrefetches() {
	k.beginFetches()
	k.cFetch = k.argument(offsetOf("tile.c"))
	end := k.pointer()
	k.allRows(end, "tile.cRow")
	k.add(end, k.cFetch)
	k.setArgument(offsetOf("tile.cEnd"), end)
	k.free(end)
}

// prefetches emits those of an iteration. They include a row of C, which often is not in the cache.
// Otherwise its stores would fill their queue and hold up the next tile.
func (k *tileKernel) prefetches() {
	k.ifBelow(k.cFetch, offsetOf("tile.cEnd"), func() {
		for j := 0; j < k.width*k.bytes(); j += cacheLine {
			k.prefetch(at(k.cFetch, j))
		}
		k.addArgument(k.cFetch, offsetOf("tile.cRow"))
	})
	if k.form == ofLongRows {
		const piece = 256
		each(k.rows, func(i int) { k.prefetch(k.element(i, piece)) })
		return
	}
	k.fetches()
}

// fetches emits an iteration of the tile's own prefetches.
func (k *tileKernel) fetches() {
	for i, p := range k.fetch {
		f := offsetOf("tile.fetch") + i*sizeOf("prefetch")
		k.ifBelow(p, f+offsetOf("prefetch.end"), func() {
			done := k.label()
			for pair := range maxPairs {
				if pair > 0 {
					k.jumpIfBelow(f+offsetOf("prefetch.more"), pair, done)
				}
				each(2, func(line int) { k.prefetchSecond(at(p, (2*pair+line)*cacheLine)) })
			}
			k.place(done)
			k.addArgument(p, f+offsetOf("prefetch.step"))
		})
	}
}
