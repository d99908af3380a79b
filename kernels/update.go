package kernels

import (
	"sync"
	"unsafe"

	"convoy/kernels/internal/elementwise"
	"convoy/kernels/internal/tensor"
)

// A Rule is the update rule of an optimizer. It updates each parameter independently of the others.
type Rule interface {
	// Update applies one step to the parameters and the optimizer state in b, with b's gradient. To stay
	// deterministic, it must round each product before adding it: float32(a*b) + c.
	Update(b *Block)
}

// Scalars are the hyperparameters of one optimizer step.
type Scalars struct {
	Scale float32 // multiplies the gradient before the update
	LR    float32
	Decay float32    // weight decay
	Own   [4]float32 // values that the Rule precomputes for each step, such as Adam's bias corrections
}

// A Block is the data that a Rule updates in one call. It has Rows rows of Len parameters each, the same
// rows of the optimizer's slots (per-parameter state such as the momentum), and the rows' gradient.
type Block struct {
	Scalars
	Rows, Len int
	Params    []float32
	Slots     [][]float32
	First     int // index of the block's first element in Params and in each slot
	Pitch     int // the stride between rows in Params and in each slot
	Grad      []float32
	GradPitch int

	loopArgs elementwise.Rows
}

// Row returns row i of the block within v, which must be Params or one of Slots.
func (b *Block) Row(v []float32, i int) []float32 { return v[b.First+i*b.Pitch:][:b.Len] }

// Gradient returns row i of the gradient. The rule must multiply it by Scale.
func (b *Block) Gradient(i int) []float32 { return b.Grad[i*b.GradPitch:][:b.Len] }

// checkLengths panics unless Params and all Slots have at least end elements.
func (b *Block) checkLengths(op string, end int) {
	tensor.CheckMinLength(op, "params", len(b.Params), end)
	for _, s := range b.Slots {
		tensor.CheckMinLength(op, "slot", len(s), end)
	}
}

var optimizerBlockPool = sync.Pool{New: func() any { return new(Block) }}

// Apply runs the optimizer r on len(grad) elements of params and of each optimizer slot, beginning at
// index first. It runs on the caller's goroutine. Updating a vector in several ranges is bit-identical
// to updating it in one call.
func Apply(r Rule, s Scalars, params []float32, slots [][]float32, first int, grad []float32) {
	if len(grad) == 0 {
		return
	}
	b := optimizerBlockPool.Get().(*Block)
	b.Scalars, b.Rows, b.Len, b.Pitch, b.GradPitch = s, 1, len(grad), 0, 0
	b.Params, b.Slots, b.First, b.Grad = params, slots, first, grad
	b.checkLengths("Apply", first+len(grad))
	r.Update(b)
	optimizerBlockPool.Put(b)
}

// Divide computes y[i] = x[i]/n on the caller's goroutine. It divides, rather than multiplying by 1/n. y
// may be the same memory as x.
func Divide(x, y []float32, n float32) {
	elementwise.RunWithScalar("Divide", elementwise.OpDivide, x, y, n)
}

// Approach computes y[i] += share·(x[i] − y[i]), on the caller's goroutine.
func Approach(x, y []float32, share float32) {
	elementwise.RunWithScalar("Approach", elementwise.OpApproach, x, y, share)
}

// Descend applies one step of stochastic gradient descent. With g = Scale·grad + Decay·p, it
// computes
//
//	v = momentum·v + g
//	p = p − LR·v                    or, with Nesterov's, p − LR·(g + momentum·v)
//
// and without a momentum p = p − LR·g. The velocity v is the first slot. With a Decay of 0
// nothing is added to the gradient, not even a zero.
func Descend(b *Block, momentum float32, nesterov bool) {
	r, pitch := &b.loopArgs, uintptr(4*b.Pitch)
	*r = elementwise.Rows{
		G: unsafe.Pointer(&b.Grad[0]), GRowStride: uintptr(4 * b.GradPitch),
		Y: unsafe.Pointer(&b.Params[b.First]), YRowStride: pitch,
		NumRows: uintptr(b.Rows), RowLength: uintptr(b.Len),
		Scalars: [4]float32{b.LR, b.Decay, momentum, b.Scale},
	}
	op := elementwise.OpUpdate
	if momentum == 0 {
		r.X, r.XRowStride = r.Y, r.YRowStride // without momentum, the loop does not read the velocity operand X
	} else {
		r.X, r.XRowStride = unsafe.Pointer(&b.Slots[0][b.First]), pitch
		op = elementwise.OpUpdateMomentum
		if nesterov {
			op = elementwise.OpUpdateNesterov
		}
	}
	if b.Decay != 0 {
		op++
	}
	r.Apply(op)
}

// Adam applies one step of Adam. With g = Scale·grad + Decay·p, it computes
//
//	m = m + (1 − beta1)·(g − m)
//	v = beta2·v + (1 − beta2)·g·g
//	p = p − LR·Own[0]·m / (Own[1]·√v + epsilon)
//
// The moments m and v are the first two slots, and Own holds their bias corrections. A decoupled weight
// decay (AdamW) is not added to g. Instead, p is first multiplied by 1 − LR·Decay.
func Adam(b *Block, beta1, beta2, epsilon float32, decoupled bool) {
	decay, keep := b.Decay, float32(1)
	if decoupled {
		decay, keep = 0, 1-float32(b.LR*b.Decay)
	}
	r := b.twoStateOptimizerLoopArgs()
	r.Scalars = [4]float32{b.LR * b.Own[0], decay, keep, b.Scale}
	r.ExtraOptimizerScalars = [6]float32{1 - beta1, beta2, 1 - beta2, b.Own[1], epsilon}
	r.Apply(elementwise.OpAdam)
}

// Adadelta applies one step of Adadelta. With g = Scale·grad + Decay·p, it computes
//
//	v = rho·v + (1 − rho)·g·g
//	d = √((u + epsilon)/(v + epsilon))·g
//	u = rho·u + (1 − rho)·d·d
//	p = p − LR·d
//
// v and u are the first two slots. They are clamped to at least 2⁻¹⁰⁰. For a dead unit they would
// otherwise decay into subnormal numbers, which some processors multiply very slowly.
func Adadelta(b *Block, rho, epsilon float32) {
	r := b.twoStateOptimizerLoopArgs()
	r.Scalars = [4]float32{b.LR, b.Decay, 0x1p-100, b.Scale}
	r.ExtraOptimizerScalars = [6]float32{rho, 1 - rho, epsilon}
	r.Apply(elementwise.OpAdadelta)
}

// twoStateOptimizerLoopArgs returns the arguments of the elementwise loop for an optimizer with two state
// vectors, such as Adam. The caller fills in the scalars.
func (b *Block) twoStateOptimizerLoopArgs() *elementwise.Rows {
	pitch := uintptr(4 * b.Pitch)
	b.loopArgs = elementwise.Rows{
		G: unsafe.Pointer(&b.Grad[0]), GRowStride: uintptr(4 * b.GradPitch),
		Y: unsafe.Pointer(&b.Params[b.First]), YRowStride: pitch,
		X: unsafe.Pointer(&b.Slots[0][b.First]), SecondOptimizerState: unsafe.Pointer(&b.Slots[1][b.First]), XRowStride: pitch,
		NumRows: uintptr(b.Rows), RowLength: uintptr(b.Len),
	}
	return &b.loopArgs
}

// SumOfSquares returns Σ x[i]² in float64, in which each square is exact. It
// adds element i to sum i mod 8, in order, and then the eight sums as
// ((0+1)+(2+3)) + ((4+5)+(6+7)). It runs on the caller's goroutine.
func SumOfSquares(x []float32) float64 {
	var s0, s1, s2, s3, s4, s5, s6, s7 float64
	var tail [8]float32 // the last elements of x, padded with zeros that change no sum
	copy(tail[:], x[len(x)&^7:])
	for i := 0; i <= len(x); i += 8 {
		v := &tail
		if i+8 <= len(x) {
			v = (*[8]float32)(x[i:])
		}
		s0 += squared(v[0])
		s1 += squared(v[1])
		s2 += squared(v[2])
		s3 += squared(v[3])
		s4 += squared(v[4])
		s5 += squared(v[5])
		s6 += squared(v[6])
		s7 += squared(v[7])
	}
	return ((s0 + s1) + (s2 + s3)) + ((s4 + s5) + (s6 + s7))
}

func squared(v float32) float64 { return float64(float64(v) * float64(v)) }
