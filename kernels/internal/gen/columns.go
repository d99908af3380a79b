//go:build generator

package main

import (
	"fmt"
	"maps"
	"math/bits"
	"slices"
	"strings"
)

// columnOperands names the maps of the struct columns.
const columnOperands = "xzgy"

// columnsAhead is how many bytes ahead of a loop its maps are fetched. The processor's own
// prefetcher stops at the end of each page.
const columnsAhead = 2048

// columnLoops emits the loops of Channelwise and Normalisation.
func columnLoops(w *writer) {
	constants := expPool(w, fusedConstants...)
	for _, f := range []struct {
		name, operands   string
		fusedActivations []fusedActivation
		summing          bool
		body             func(g rowGroup)
	}{
		{"Moments", "x", fusedActivations[:1], true, rowGroup.moments},
		{"Value", "xy", fusedActivations, false, rowGroup.value},
		{"ValueOfSum", "xzy", fusedActivations, false, rowGroup.value},
		{"Slope", "xg", fusedActivations, true, rowGroup.slope},
		{"SlopeOfSum", "xzg", fusedActivations, true, rowGroup.slope},
		{"Input", "xgy", fusedActivations[:1], false, func(g rowGroup) { g.input(false) }},
		{"InputAdded", "xgy", fusedActivations[:1], false, func(g rowGroup) { g.input(true) }},
	} {
		for kind, c := range f.fusedActivations {
			kernel := func(rows string, emit func(k *columnKernel)) {
				w.kernel(fmt.Sprintf("[form%s][%d].%s", f.name, kind, rows), rows+"Columns"+f.name+c.name, "a *columns", func(a *asm) {
					emit(&columnKernel{fusedKernel: newFusedKernel(a, constants, c), part: a.wholeVector(), operands: f.operands, summing: f.summing, body: f.body})
				})
			}
			kernel("whole", (*columnKernel).emit)
			kernel("ragged", (*columnKernel).emitRagged)
		}
	}
}

// A columnKernel is the registers of one loop. An iteration computes 16 columns.
type columnKernel struct {
	*fusedKernel
	operands                      string
	summing                       bool
	moves                         bool // it stores the summed operand to y, past the cache
	body                          func(g rowGroup)
	maps, pitches                 map[rune]ptr
	coefficients, plane, p, count ptr
	sums, threePlanes             ptr     // one of them
	single                        bool    // the loop has no groups of rows
	offset                        int     // bytes of the present vector in the iteration
	part                          portion // of the present vector in the maps
	row                           int     // in its group
	d                             vec     // x − mean
	ahead                         lineFetcher
	pinned                        map[mem]vec // coefficients and sums that stay in registers
	lastSums                      []vec       // of a row's partial vector
}

// A rowGroup is successive rows that are computed together, each with its own registers. They share
// the loads of coefficients, constants and sums, and hide each other's latencies. Only AVX2 has groups of
// several rows: for sums, which are in the cache, and for long activations, whose constants it has no
// registers to keep. The other loops wait for memory, which delivers one row after the other faster.
// For a long activation, a group has both vectors of an iteration of each row, because three chains
// leave the core waiting.
type rowGroup []*columnKernel

// maxGroup is how many rows an address can reach with a pitch and its double.
const maxGroup = 3

func operandField(field string, o rune) int {
	return offsetOf("columns."+field) + 8*strings.IndexRune(columnOperands, o)
}

// begin allocates the registers of a loop over columns, and returns the one that counts its rows.
func (k *columnKernel) begin() (rows ptr) {
	k.maps, k.pitches = map[rune]ptr{}, map[rune]ptr{}
	for _, o := range k.operands {
		k.maps[o] = k.argument(operandField("maps", o))
	}
	rows = k.argument(offsetOf("columns.rows"))
	k.count, k.coefficients = k.pointer(), k.pointer()
	k.plane, k.p, k.d = k.argument(offsetOf("columns.plane")), k.pointer(), k.vector()
	if k.summing {
		k.sums = k.pointer()
	} else {
		k.loadThreePlanes()
	}
	return rows
}

// emit emits the loop for rows of a multiple of 16 columns.
func (k *columnKernel) emit() {
	rows := k.begin()
	k.single = k.target.name != "avx2" || !k.fusedActivation.long() && !k.summing || len(k.freePointers) < len(k.operands)
	if !k.single {
		for _, o := range k.operands {
			k.pitches[o] = k.argument(offsetOf("columns.n"))
			k.shiftLeft(k.pitches[o], 2)
			k.addArgument(k.pitches[o], operandField("skips", o))
		}
	}
	k.ahead = k.beginLineFetch(offsetOf("columns.fetch"))
	if k.single {
		k.loop(rows, func() { k.rows(1) })
	} else {
		k.groups(rows, maxGroup, func() { k.rows(maxGroup) }, func(int) {})
		k.unrolledAs(rows, 2, func() { k.rows(2) }, func(int) { k.rows(1) }, func(int) {})
	}
	k.ahead.finish()
}

// loadThreePlanes sets threePlanes, if the loop needs it.
func (k *columnKernel) loadThreePlanes() {
	if strings.Contains(k.operands, "g") && !k.arm() {
		k.threePlanes = k.pointer()
		k.line("LEAQ %v, %s", mem{base: k.plane, index: k.plane, scale: 2}, k.threePlanes)
	}
}

// beginRow goes to the first column, and sets count to the row's iterations of some columns each.
func (k *columnKernel) beginRow(columns int) {
	k.loadPointer(k.coefficients, k.args, offsetOf("columns.table"))
	if k.summing {
		k.loadPointer(k.sums, k.args, offsetOf("columns.sums"))
	}
	k.loadPointer(k.count, k.args, offsetOf("columns.n"))
	k.shiftRight(k.count, bits.TrailingZeros(uint(columns)))
}

// advance prefetches after an iteration over n rows, and moves along them by some bytes.
func (k *columnKernel) advance(n, bytes int) {
	for _, o := range k.operands {
		k.fetchAhead(o, n)
		k.addConst(k.maps[o], bytes)
	}
	k.addConst(k.coefficients, bytes)
	if k.summing {
		k.addConst(k.sums, bytes)
	}
}

// rows computes a group of n rows, and advances to the next.
func (k *columnKernel) rows(n int) {
	k.beginRow(16)
	k.loop(k.count, func() {
		text := k.captured(func() { k.iteration(n) })
		k.text.WriteString(text)
		// A cycle has about 2.5 instructions. Long formulas need no more than a line for each of their own.
		k.ahead.advance(min(strings.Count(text, "\n")*2/5+2, n*lineCycles))
		k.advance(n, cacheLine)
	})
	for _, o := range k.operands {
		k.addArgument(k.maps[o], operandField("skips", o))
		each(n-1, func(int) { k.add(k.maps[o], k.pitches[o]) })
	}
}

// fetchAhead prefetches a line of an operand for each of n rows.
func (k *columnKernel) fetchAhead(o rune, n int) {
	if n > 1 {
		k.line("LEAQ %v, %s", mem{base: k.maps[o], index: k.pitches[o], scale: maxGroup + 1}, k.p)
		each(n, func(row int) { k.prefetch(k.inRow(k.p, o, row, 0)) })
		return
	}
	k.prefetch(at(k.maps[o], columnsAhead))
}

// iteration computes 16 columns of n rows.
func (k *columnKernel) iteration(n int) {
	if k.single {
		for k.offset = 0; k.offset < cacheLine; k.offset += k.bytes() {
			k.body(rowGroup{k})
		}
		return
	}
	g := make(rowGroup, n*cacheLine/k.bytes())
	for i := range g {
		g[i] = k.virtualRow(i, i%n, i/n*k.bytes())
	}
	if k.fusedActivation.long() {
		n = len(g)
	}
	for part := range slices.Chunk(g, n) {
		k.allocated(k.spare(), k.p, func() { k.body(part) })
	}
}

// virtualRow returns copy i of k, with virtual registers, for one vector of a row.
func (k *columnKernel) virtualRow(i, row, offset int) *columnKernel {
	c := *k
	c.fusedKernel, c.row, c.offset, c.d = k.virtual(i), row, offset, virtual(k.d, i)
	return &c
}

// spare returns the registers that hold nothing from one iteration to the next.
func (k *columnKernel) spare() (free []vec) {
	held := slices.Concat([]vec{k.nought}, slices.Collect(maps.Values(k.kept)), slices.Collect(maps.Values(k.pinned)))
	for v := range vec(k.vectors) {
		if !slices.Contains(held, v) {
			free = append(free, v)
		}
	}
	return free
}

func (k *columnKernel) operand(o rune) mem { return k.inRow(k.maps[o], o, k.row, k.offset) }

// inRow returns a place some rows of an operand behind base.
func (k *columnKernel) inRow(base ptr, o rune, row, offset int) mem {
	if row == 0 {
		return at(base, offset)
	}
	return mem{base, k.pitches[o], row, offset}
}

// inPlane returns the place of the present vector in a plane. It is valid until the next call.
func (k *columnKernel) inPlane(base ptr, plane int) mem {
	if plane == 0 {
		return at(base, k.offset)
	}
	if !k.arm() && plane == 3 {
		return mem{base, k.threePlanes, 1, k.offset}
	}
	if !k.arm() {
		return mem{base, k.plane, plane, k.offset}
	}
	k.move(k.p, base)
	each(plane, func(int) { k.add(k.p, k.plane) })
	return at(k.p, k.offset)
}

// withCoefficient emits op with the coefficients of a plane in memory, or registers with their load, which
// the rows of a group share.
func (k *columnKernel) withCoefficient(op string, plane int, d, x vec, registers func(d, x, y vec)) {
	if k.single && !k.arm() {
		k.line("%s %v, %s, %s", op, k.inPlane(k.coefficients, plane), k.reg(x), k.reg(d))
		return
	}
	registers(d, x, k.fromPlane(k.coefficients, plane))
}

// fromPlane returns a register with the present vector of a plane: its own, or t[0].
func (k *columnKernel) fromPlane(base ptr, plane int) vec {
	m := k.inPlane(base, plane)
	if v, ok := k.pinned[m]; ok {
		return v
	}
	k.load(k.t[0], m)
	return k.t[0]
}

// affine computes u = FMA(d, a, b), with a and b from two planes that follow each other.
func (k *columnKernel) affine(plane int) {
	if k.single {
		k.load(k.u, k.inPlane(k.coefficients, plane+1))
		k.withCoefficient("VFMADD231PS", plane, k.u, k.d, k.fma)
	} else {
		factor := k.fromPlane(k.coefficients, plane)
		if v, ok := k.pinned[k.inPlane(k.coefficients, plane+1)]; ok {
			k.copy(k.u, v)
		} else {
			k.load(k.u, k.inPlane(k.coefficients, plane+1))
		}
		k.fma(k.u, k.d, factor)
	}
	if _, ok := k.maps['z']; ok {
		k.part.addMem(k.u, k.u, k.operand('z'), k.t[0])
	}
}

// difference computes d.
func (k *columnKernel) difference() {
	k.part.load(k.d, k.operand('x'))
	if k.moves && !strings.Contains(k.operands, "g") {
		k.storeStream(k.d, k.operand('y'))
	}
	k.withCoefficient("VSUBPS", 0, k.d, k.d, k.subv)
}

// each computes d and then f, for all rows in turn.
func (g rowGroup) each(f func(k *columnKernel)) {
	g[0].interleaved(len(g), func(i int) {
		g[i].difference()
		f(g[i])
	})
}

// heldSums returns the registers with both sums of the present vector, or nil if the sums are in memory.
func (k *columnKernel) heldSums() []vec {
	if !k.part.whole() {
		return k.lastSums
	}
	if sum, ok := k.pinned[k.inPlane(k.sums, 0)]; ok {
		return []vec{sum, k.pinned[k.inPlane(k.sums, 1)]}
	}
	return nil
}

// sum adds v and v·d of the rows to the sums, in order.
func (g rowGroup) sum(v func(k *columnKernel) vec) {
	if next := slices.IndexFunc(g, func(k *columnKernel) bool { return k.offset != g[0].offset }); next > 0 {
		g[:next].sum(v)
		g[next:].sum(v)
		return
	}
	k, s := g[0], g[0].t[0]
	if held := k.heldSums(); held != nil {
		k.addv(held[0], v(k), held[0])
		k.fma(held[1], v(k), k.d)
		return
	}
	k.addMem(s, v(k), k.inPlane(k.sums, 0), s)
	for _, row := range g[1:] {
		k.addv(s, v(row), s)
	}
	k.store(s, k.inPlane(k.sums, 0))
	products := k.inPlane(k.sums, 1)
	k.load(s, products)
	for _, row := range g {
		k.fma(s, v(row), row.d)
	}
	k.store(s, products)
}

func (g rowGroup) moments() {
	g.each(func(*columnKernel) {})
	g.sum(func(k *columnKernel) vec { return k.d })
}

func (g rowGroup) value() {
	g.each(func(k *columnKernel) {
		k.affine(1)
		if k.fusedActivation.at != nil {
			k.fusedActivation.at(k.fusedKernel)
		}
		k.part.store(k.u, k.operand('y'))
	})
}

func (g rowGroup) slope() {
	g.each(func(k *columnKernel) {
		k.part.load(k.g, k.operand('g'))
		if k.fusedActivation.backward != nil {
			k.affine(1)
			k.fusedActivation.backward(k.fusedKernel)
		}
		if k.moves {
			k.storeStream(k.g, k.operand('y'))
		} else if k.fusedActivation.backward != nil {
			k.part.store(k.g, k.operand('g'))
		}
	})
	if len(g) > 1 && g[0].fusedActivation.long() {
		g.each(func(*columnKernel) {}) // the formulas leave no registers to keep d
	}
	g.sum(func(k *columnKernel) vec { return k.g })
}

func (g rowGroup) input(add bool) {
	g.each(func(k *columnKernel) {
		k.affine(3)
		k.part.load(k.g, k.operand('g'))
		k.withCoefficient("VFMADD231PS", 1, k.u, k.g, k.fma)
		if add {
			k.part.addMem(k.u, k.u, k.operand('y'), k.t[0])
		}
		k.part.store(k.u, k.operand('y'))
	})
}

// stripMoments emits the loop of a momentsStrip. Its sums stay in registers.
func stripMoments(w *writer) {
	w.kernel("", "stripMoments", "s *stripSums", func(a *asm) {
		n := 32 / a.lanes
		means, sums, products, d := a.take(n), a.take(n), a.take(n), a.vector()
		field := func(name string, i int) mem { return at(a.args, offsetOf("stripSums."+name)+i*a.bytes()) }
		each(n, func(i int) {
			a.load(means[i], field("mean", i))
			a.zero(sums[i])
			a.zero(products[i])
		})
		x, step := a.argument(offsetOf("stripSums.x")), a.argument(offsetOf("stripSums.step"))
		a.loop(a.argument(offsetOf("stripSums.rows")), func() {
			each(n, func(i int) {
				a.load(d, at(x, i*a.bytes()))
				a.subv(d, d, means[i])
				a.addv(sums[i], d, sums[i])
				a.fma(products[i], d, d)
			})
			a.add(x, step)
		})
		each(n, func(i int) {
			a.store(sums[i], field("sums", i))
			a.store(products[i], field("products", i))
		})
	})
}
