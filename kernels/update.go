package kernels

import (
	"sync"
	"unsafe"
)

// A Rule is the arithmetic of an optimizer. It updates each element independently of the
// others.
type Rule interface {
	// Update applies one step to the parameters and slots of b, with b's gradient. Each
	// product must be rounded before it is added: float32(a*b) + c.
	Update(b *Block)
}

// Scalars are the numbers of one step of an optimizer.
type Scalars struct {
	Scale float32 // factor of the gradient; 1 leaves it as it is
	LR    float32
	Decay float32    // weight decay
	Own   [4]float32 // other numbers that the rule computes once a step
}

// A Block is what a Rule updates in one call: some rows of parameters, the same rows of the
// optimizer's slots, and their gradient.
type Block struct {
	Scalars
	Rows, Len int
	Params    []float32
	Slots     [][]float32
	First     int // index of row 0 in Params and in each slot
	Pitch     int // the stride between rows in Params and in each slot
	Grad      []float32
	GradPitch int

	args rows
}

// Row returns row i of v, which is Params or a slot.
func (b *Block) Row(v []float32, i int) []float32 { return v[b.First+i*b.Pitch:][:b.Len] }

// Gradient returns row i of the gradient. The rule must multiply it by Scale.
func (b *Block) Gradient(i int) []float32 { return b.Grad[i*b.GradPitch:][:b.Len] }

// check panics unless params and all slots have end elements or more.
func (b *Block) check(op string, end int) {
	atLeast(op, "params", len(b.Params), end)
	for _, s := range b.Slots {
		atLeast(op, "slot", len(s), end)
	}
}

var freeBlocks = sync.Pool{New: func() any { return new(Block) }}

// Apply updates params and each slot, from element first on, with the gradient grad. It runs
// on the caller's goroutine. Updating the vectors in windows gives the same bits as updating
// them whole.
func Apply(r Rule, s Scalars, params []float32, slots [][]float32, first int, grad []float32) {
	if len(grad) == 0 {
		return
	}
	b := freeBlocks.Get().(*Block)
	b.Scalars, b.Rows, b.Len, b.Pitch, b.GradPitch = s, 1, len(grad), 0, 0
	b.Params, b.Slots, b.First, b.Grad = params, slots, first, grad
	b.check("Apply", first+len(grad))
	r.Update(b)
	freeBlocks.Put(b)
}

// Divide computes y[i] = x[i]/n with a true division, on the caller's goroutine. y may be x.
func Divide(x, y []float32, n float32) { withScalar("Divide", opDivide, x, y, n) }

// Approach computes y[i] += share·(x[i] − y[i]), on the caller's goroutine.
func Approach(x, y []float32, share float32) { withScalar("Approach", opApproach, x, y, share) }

// withScalar runs an operation on two vectors and a number.
func withScalar(name string, op elementOp, x, y []float32, s float32) {
	length(name, "y", len(y), len(x))
	if len(x) == 0 {
		return
	}
	r := freeRows.Get().(*rows)
	for low := 0; low < len(x); low += taskFloats {
		*r = rows{
			x: unsafe.Pointer(&x[low]), y: unsafe.Pointer(&y[low]),
			rows: 1, n: uintptr(min(taskFloats, len(x)-low)),
		}
		r.s[0] = s
		r.apply(op, 4)
	}
	freeRows.Put(r)
}

func genericDivide(r *rows) {
	r.each(func(x, _ float32) float32 { return x / r.s[0] })
}

func genericApproach(r *rows) {
	r.g, r.gRow = r.y, r.yRow
	r.each(func(x, y float32) float32 { return y + float32(r.s[0]*(x-y)) })
}

// freeRows holds the arguments of operations without a pool, which may run concurrently.
var freeRows = sync.Pool{New: func() any { return new(rows) }}
