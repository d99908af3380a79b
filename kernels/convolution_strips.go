package kernels

import "unsafe"

// Strips reports whether the plan takes sources that are not stored, and reports to sinks.
func (c *Convolution) Strips() bool {
	_, ok := c.algorithm.(stripAlgorithm)
	return ok
}

// strips returns the algorithm if it takes sources, and otherwise panics unless x is stored.
func (c *Convolution) strips(op string, x Source) (_ stripAlgorithm, ok bool) {
	a, ok := c.algorithm.(stripAlgorithm)
	if !ok && !x.Stored() {
		panic("kernels: " + op + ": the algorithm " + c.name() + " needs an x that is stored")
	}
	return a, ok
}

// ForwardStrips is Forward from a source to a sink. x must be stored unless the plan takes Strips.
func (c *Convolution) ForwardStrips(p *Pool, n int, x Source, b []float32, relu bool, y Sink) {
	const op = "Convolution.ForwardStrips"
	c.checkForward(op, n, x, b, y.Maps)
	if a, ok := c.strips(op, x); ok && n > 0 {
		a.forwardStrips(p, n, x, b, relu, y)
	} else {
		c.forward(p, n, x.Maps, b, relu, y.Maps)
	}
}

// BackwardStrips is BackwardWeights, unless gw is nil, and then BackwardData, unless gx is empty.
// x must be stored unless the plan takes Strips.
func (c *Convolution) BackwardStrips(p *Pool, x, gy Source, cuts []int, gw, gb []float32, gx Sink, add bool) {
	const op = "Convolution.BackwardStrips"
	n := lastCut(op, cuts)
	if gw != nil {
		c.checkWeights(op, n, x, gy.Maps, gw, gb)
	}
	if gx.V != nil {
		c.checkData(op, n, gy.Maps, gx.Maps)
	}
	a, ok := c.strips(op, x)
	if !gy.Stored() && (!ok || overlap(gy.V, gx.V)) {
		gy = Source{Maps: gy.store.run(p)}
	}
	if ok {
		a.backwardStrips(p, x, gy, cuts, gw, gb, gx, add)
		return
	}
	if gw != nil {
		c.backwardWeights(p, x.Maps, gy.Maps, cuts, gw, gb)
	}
	if gx.V != nil {
		c.backwardData(p, n, gy.Maps, gx.Maps, add)
	}
}

// overlap reports whether two slices share memory.
func overlap(a, b []float32) bool {
	first, second := uintptr(unsafe.Pointer(unsafe.SliceData(a))), uintptr(unsafe.Pointer(unsafe.SliceData(b)))
	return first < second+uintptr(4*len(b)) && second < first+uintptr(4*len(a))
}
