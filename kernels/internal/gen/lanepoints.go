//go:build generator

package main

import "fmt"

// pointPairs is the number of pairs of points, without 0. pointPowers is the number of
// coefficients in a row of the table.
const (
	pointPairs  = 4
	pointPowers = 9
)

// lanePoints emits the transforms between polynomials and their values at points.
func (w *writer) lanePoints() {
	for _, form := range []struct {
		name string
		emit func(k *lanePoints)
	}{
		{"Evaluate", (*lanePoints).evaluate},
		{"Interpolate", (*lanePoints).interpolate},
	} {
		for _, n := range []int{5, 9} {
			w.kernel(fmt.Sprintf(".lane%s[lanePoints%d]", form.name, n), fmt.Sprintf("lane%s%d", form.name, n), "p *lanePoints", func(a *asm) { newLanePoints(a, n).emit(form.emit) })
		}
	}
}

// A lanePoints is the registers of a transform of n coefficients.
type lanePoints struct {
	*asm
	n               int
	v               []vec
	even, odd, t    vec
	bias, low       vec
	table, from, to ptr
	xStep, yStep    ptr
}

func newLanePoints(a *asm, n int) *lanePoints {
	return &lanePoints{
		asm: a, n: n, v: a.take(pointPowers), even: a.vector(), odd: a.vector(), t: a.vector(), bias: a.vector(), low: a.vector(),
		table: a.argument(offsetOf("lanePoints.table")), from: a.pointer(), to: a.pointer(),
		xStep: a.argument(offsetOf("lanePoints.xStep")), yStep: a.argument(offsetOf("lanePoints.yStep")),
	}
}

func (k *lanePoints) emit(transform func(k *lanePoints)) {
	x, y, n := k.argument(offsetOf("lanePoints.x")), k.argument(offsetOf("lanePoints.y")), k.argument(offsetOf("lanePoints.n"))
	xNext, yNext := k.argument(offsetOf("lanePoints.xNext")), k.argument(offsetOf("lanePoints.yNext"))
	k.broadcast(k.bias, at(k.args, offsetOf("lanePoints.bias")))
	k.broadcast(k.low, at(k.args, offsetOf("lanePoints.low")))
	k.loop(n, func() {
		k.move(k.from, x)
		k.move(k.to, y)
		transform(k)
		k.add(x, xNext)
		k.add(y, yNext)
	})
}

func (k *lanePoints) loadAll(v []vec) {
	for i, r := range v {
		if i > 0 {
			k.add(k.from, k.xStep)
		}
		k.load(r, at(k.from, 0))
	}
}

func (k *lanePoints) storeNext(v vec) {
	k.store(v, at(k.to, 0))
	k.add(k.to, k.yStep)
}

// sum sets sum to the products of the terms with a coefficient each. The first product is
// rounded.
func (k *lanePoints) sum(sum vec, terms []vec, offsets []int) {
	k.broadcast(sum, at(k.table, offsets[0]))
	k.mulv(sum, sum, terms[0])
	for i, v := range terms[1:] {
		k.fmaBroadcast(sum, v, at(k.table, offsets[i+1]), k.t)
	}
}

// has reports whether coefficient i counts at a pair of points. Pair 0 is the point 0.
func (k *lanePoints) has(pair, i int) bool {
	if pair == 0 {
		return i == 0 || i%2 == 0 && k.n == pointPowers
	}
	return i > 0 || k.n < pointPowers
}

func pointOffset(pair, i int) int { return 4 * (pair*pointPowers + i) }

// evaluate is pointTable.evaluate of package lanes.
func (k *lanePoints) evaluate() {
	x := k.v[:k.n]
	k.loadAll(x)
	for pair := range pointPairs + 1 {
		var terms [2][]vec
		var offsets [2][]int
		for i, v := range x {
			if k.has(pair, i) {
				terms[i%2], offsets[i%2] = append(terms[i%2], v), append(offsets[i%2], pointOffset(pair, i))
			}
		}
		k.sum(k.even, terms[0], offsets[0])
		if pair == 0 {
			k.storeNext(k.even)
			continue
		}
		k.sum(k.odd, terms[1], offsets[1])
		k.addv(k.t, k.even, k.odd)
		k.storeNext(k.t)
		k.subv(k.t, k.even, k.odd)
		k.storeNext(k.t)
	}
}

// interpolate is lanePoints.interpolate.
func (k *lanePoints) interpolate() {
	k.loadAll(k.v)
	for pair := 1; pair <= pointPairs; pair++ {
		plus, minus := k.v[2*pair-1], k.v[2*pair]
		k.subv(k.t, plus, minus)
		k.addv(plus, plus, minus)
		k.copy(minus, k.t)
	}
	for i := range k.n {
		var terms []vec
		var offsets []int
		for pair := range pointPairs + 1 {
			if k.has(pair, i) {
				terms, offsets = append(terms, k.v[max(0, 2*pair-1+i%2)]), append(offsets, pointOffset(pair, i))
			}
		}
		k.sum(k.even, terms, offsets)
		if k.n == pointPowers {
			k.addMem(k.even, k.even, at(k.to, 0), k.t)
		} else {
			k.addv(k.even, k.even, k.bias)
			k.atLeast(k.even, k.low, k.t)
		}
		k.storeNext(k.even)
	}
}
