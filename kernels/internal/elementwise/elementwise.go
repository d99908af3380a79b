// Package elementwise has the operations that compute each value independently: activations, additions,
// dropout and the optimizers' updates. It also copies and transposes feature maps (copies.go), and moves
// values between channels (channels.go).
//
// Start with Rows, the argument of every inner loop, and Op, which selects the loop. RunParallel divides a
// loop among threads. The tests are in package kernels: go test ./kernels
package elementwise

import (
	"math"
	"sync"
	"unsafe"

	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/isa"
	"convoy/kernels/internal/tensor"
)

// Rows is the argument of an elementwise inner loop. The loop computes a matrix Y of NumRows × RowLength
// elements from the matrices X and G. Binary operations and gradients use G as their second operand. The
// optimizers update the parameters Y and the state X with the gradient G. internal/gen depends on the
// layout.
type Rows struct {
	X, G, Y                            unsafe.Pointer
	XRowStride, GRowStride, YRowStride uintptr // the row strides of X, G and Y, in bytes
	NumRows, RowLength                 uintptr
	Scalars                            [4]float32     // scalar arguments, such as the learning rate; their meaning depends on the Op
	ExtraOptimizerScalars              [6]float32     // further scalar arguments, for Adam and Adadelta
	SecondOptimizerState               unsafe.Pointer // the second state of Adam or Adadelta, with X's row stride; else nil
}

// An Op selects an elementwise inner loop. The first values are the forward and backward loops of the
// activations, which Activation.ForwardOp and Activation.BackwardOp return.
type Op int

const (
	OpAdd Op = 2*(NumActivations-1) + iota
	OpMultiply
	OpCopy
	OpDropout
	OpDivide
	OpUpdate // SGD; each SGD loop is directly followed by its variant with weight decay
	OpUpdateDecay
	OpUpdateMomentum
	OpUpdateMomentumDecay
	OpUpdateNesterov
	OpUpdateNesterovDecay
	OpAdam
	OpAdadelta
	OpApproach // linear interpolation: Y += S[0]·(X − Y)
	numOps
)

// elementwiseKernels holds the elementwise inner loops of one instruction set, indexed by Op.
type elementwiseKernels [numOps]func(r *Rows)

var Loops = isa.Table[elementwiseKernels]{isa.Generic: genericKernels()}

func genericKernels() elementwiseKernels {
	v := elementwiseKernels{
		OpAdd:                 func(r *Rows) { r.mapElements(func(x, sum float32) float32 { return sum + x }) },
		OpAdadelta:            genericAdadelta,
		OpAdam:                genericAdam,
		OpApproach:            genericLerp,
		OpCopy:                genericCopy,
		OpDivide:              genericDivide,
		OpDropout:             genericDropout,
		OpMultiply:            func(r *Rows) { r.mapElements(func(x, factor float32) float32 { return x * factor }) },
		OpUpdate:              func(r *Rows) { genericSGD(r, false, false, false) },
		OpUpdateDecay:         func(r *Rows) { genericSGD(r, false, true, false) },
		OpUpdateMomentum:      func(r *Rows) { genericSGD(r, true, false, false) },
		OpUpdateMomentumDecay: func(r *Rows) { genericSGD(r, true, true, false) },
		OpUpdateNesterov:      func(r *Rows) { genericSGD(r, true, false, true) },
		OpUpdateNesterovDecay: func(r *Rows) { genericSGD(r, true, true, true) },
	}
	for a := ReLU; a < NumActivations; a++ {
		v[a.ForwardOp()] = func(r *Rows) { r.mapElements(GenericActivations[a].Forward) }
		v[a.BackwardOp()] = func(r *Rows) { r.mapElements(GenericActivations[a].Backward) }
	}
	return v
}

// mapElements computes Y = f(X, G) for each element in pure Go. If G is nil, f receives 0 in its place.
func (r *Rows) mapElements(f func(x, g float32) float32) {
	for i := range r.NumRows {
		x, g, y := i*r.XRowStride, i*r.GRowStride, i*r.YRowStride
		for j := range int(r.RowLength) {
			var second float32
			if r.G != nil {
				second = *isa.Float32At(r.G, g, j)
			}
			*isa.Float32At(r.Y, y, j) = f(*isa.Float32At(r.X, x, j), second)
		}
	}
}

// Apply runs the elementwise loop op on r, with the active instruction set. r must have at least one row.
func (r *Rows) Apply(op Op) { Loops.Active()[op](r) }

// An elementwiseJob is the thread pool job of an elementwise operation on feature maps. Each task
// handles a range of pixels.
type elementwiseJob struct {
	op                  Op
	x, secondInput, y   tensor.Maps // the two inputs and the output; secondInput is empty for a unary operation
	pixels, numChannels int
	pixelsPerTask       int
}

var (
	elementwiseJobs = threads.NewLocal[elementwiseJob]()
	loopArgs        = threads.NewLocal[Rows]()
)

// RunParallel computes y = op(x, g) on the thread pool, for c channels of each pixel. g is empty for a unary
// operation. The caller must have checked the sizes of the maps.
func RunParallel(p *threads.Pool, op Op, pixels, c int, x, g, y tensor.Maps) {
	j := elementwiseJobs.Of(p.Caller())
	*j = elementwiseJob{op: op, x: x, secondInput: g, y: y, pixels: pixels, numChannels: c}
	j.pixelsPerTask = max(1, threads.TaskFloats/max(c, 1))
	p.Run((pixels+j.pixelsPerTask-1)/j.pixelsPerTask, j)
	*j = elementwiseJob{}
}

func (j *elementwiseJob) Do(th *threads.Thread, task int) {
	low := task * j.pixelsPerTask
	count := min(j.pixelsPerTask, j.pixels-low)
	if count*j.numChannels == 0 {
		return
	}
	if j.op == OpCopy {
		CopyMapsOnThread(th, count, j.numChannels, j.x.FromPixel(low), j.y.FromPixel(low))
		return
	}
	r := loopArgs.Of(th)
	*r = Rows{
		X: j.x.Address(low, 0), XRowStride: uintptr(4 * j.x.Pitch),
		Y: j.y.Address(low, 0), YRowStride: uintptr(4 * j.y.Pitch),
		NumRows: uintptr(count), RowLength: uintptr(j.numChannels),
	}
	dense := j.x.Pitch == j.numChannels && j.y.Pitch == j.numChannels
	if j.secondInput.V != nil {
		r.G, r.GRowStride = j.secondInput.Address(low, 0), uintptr(4*j.secondInput.Pitch)
		dense = dense && j.secondInput.Pitch == j.numChannels
	}
	if dense {
		r.NumRows, r.RowLength = 1, uintptr(count*j.numChannels)
	}
	r.Apply(j.op)
}

// AddMaps computes sum += x for c channels of each pixel.
func AddMaps(p *threads.Pool, pixels, c int, x, sum tensor.Maps) {
	RunParallel(p, OpAdd, pixels, c, x, sum, sum)
}

// AddMapsOnThread computes sum += x for c channels of each pixel. Unlike AddMaps, it runs on the calling thread.
func AddMapsOnThread(th *threads.Thread, pixels, c int, x, sum tensor.Maps) {
	j := elementwiseJob{op: OpAdd, x: x, secondInput: sum, y: sum, pixels: pixels, numChannels: c, pixelsPerTask: pixels}
	j.Do(th, 0)
}

// CopyMaps copies c channels of each pixel from x to y, on the thread pool.
func CopyMaps(p *threads.Pool, pixels, c int, x, y tensor.Maps) {
	RunParallel(p, OpCopy, pixels, c, x, tensor.Maps{}, y)
}

// CopyMapsOnThread copies c channels of each pixel from x to y. Unlike CopyMaps, it runs on the calling thread.
func CopyMapsOnThread(th *threads.Thread, pixels, c int, x, y tensor.Maps) {
	if dense := x.Pitch == c && y.Pitch == c; dense || pixels*c == 0 {
		copy(y.V[:pixels*c], x.V)
		return
	}
	_, _ = x.Address(pixels-1, c-1), y.Address(pixels-1, c-1) // panics if x or y is too short, because the assembly loop checks no bounds
	r := loopArgs.Of(th)
	r.X, r.XRowStride = x.Address(0, 0), uintptr(4*x.Pitch)
	r.Y, r.YRowStride = y.Address(0, 0), uintptr(4*y.Pitch)
	r.NumRows, r.RowLength = uintptr(pixels), uintptr(c)
	r.Apply(OpCopy)
	r.X, r.Y = nil, nil
}

func genericCopy(r *Rows) {
	for i := range r.NumRows {
		copy(unsafe.Slice(isa.Float32At(r.Y, i*r.YRowStride, 0), r.RowLength), unsafe.Slice(isa.Float32At(r.X, i*r.XRowStride, 0), r.RowLength))
	}
}

func genericDivide(r *Rows) {
	r.mapElements(func(x, _ float32) float32 { return x / r.Scalars[0] })
}

func genericLerp(r *Rows) {
	r.G, r.GRowStride = r.Y, r.YRowStride
	r.mapElements(func(x, y float32) float32 { return y + float32(r.Scalars[0]*(x-y)) })
}

func genericAdam(r *Rows) {
	rate, decay, keep, scale := r.Scalars[0], r.Scalars[1], r.Scalars[2], r.Scalars[3]
	new1, old2, new2, unbias, epsilon := r.ExtraOptimizerScalars[0], r.ExtraOptimizerScalars[1], r.ExtraOptimizerScalars[2], r.ExtraOptimizerScalars[3], r.ExtraOptimizerScalars[4]
	for row := range r.NumRows {
		for i := range int(r.RowLength) {
			p, m, v := isa.Float32At(r.Y, row*r.YRowStride, i), isa.Float32At(r.X, row*r.XRowStride, i), isa.Float32At(r.SecondOptimizerState, row*r.XRowStride, i)
			g := float32(scale**isa.Float32At(r.G, row*r.GRowStride, i)) + float32(decay**p)
			*m += float32(new1 * (g - *m))
			*v = float32(old2**v) + float32(float32(new2*g)*g)
			root := float32(math.Sqrt(float64(*v)))
			*p = float32(keep**p) - float32(rate**m)/(float32(unbias*root)+epsilon)
		}
	}
}

func genericAdadelta(r *Rows) {
	lr, decay, floor, scale := r.Scalars[0], r.Scalars[1], r.Scalars[2], r.Scalars[3]
	old, fresh, epsilon := r.ExtraOptimizerScalars[0], r.ExtraOptimizerScalars[1], r.ExtraOptimizerScalars[2]
	for row := range r.NumRows {
		for i := range int(r.RowLength) {
			p, v, u := isa.Float32At(r.Y, row*r.YRowStride, i), isa.Float32At(r.X, row*r.XRowStride, i), isa.Float32At(r.SecondOptimizerState, row*r.XRowStride, i)
			g := float32(scale**isa.Float32At(r.G, row*r.GRowStride, i)) + float32(decay**p)
			*v = max(float32(old**v)+float32(float32(fresh*g)*g), floor)
			d := float32(math.Sqrt(float64((*u+epsilon)/(*v+epsilon)))) * g
			*u = max(float32(old**u)+float32(float32(fresh*d)*d), floor)
			*p -= float32(lr * d)
		}
	}
}

func genericSGD(r *Rows, momentum, decay, nesterov bool) {
	lr, d, mu, scale := r.Scalars[0], r.Scalars[1], r.Scalars[2], r.Scalars[3]
	for row := range r.NumRows {
		for i := range int(r.RowLength) {
			p, v := isa.Float32At(r.Y, row*r.YRowStride, i), float32(scale**isa.Float32At(r.G, row*r.GRowStride, i))
			if decay {
				v += float32(d * *p)
			}
			if momentum {
				g, velocity := v, isa.Float32At(r.X, row*r.XRowStride, i)
				v = float32(mu**velocity) + g
				*velocity = v
				if nesterov {
					v = g + float32(mu*v)
				}
			}
			*p -= float32(lr * v)
		}
	}
}

// RunWithScalar runs the elementwise loop op with the input x, the output y and the scalar argument s, on
// the caller's goroutine. name identifies the caller in the panic for unequal lengths.
func RunWithScalar(name string, op Op, x, y []float32, s float32) {
	tensor.CheckLength(name, "y", len(y), len(x))
	if len(x) == 0 {
		return
	}
	r := loopArgsPool.Get().(*Rows)
	for low := 0; low < len(x); low += threads.TaskFloats {
		*r = Rows{
			X: unsafe.Pointer(&x[low]), Y: unsafe.Pointer(&y[low]),
			NumRows: 1, RowLength: uintptr(min(threads.TaskFloats, len(x)-low)),
		}
		r.Scalars[0] = s
		r.Apply(op)
	}
	loopArgsPool.Put(r)
}

// loopArgsPool recycles the loop arguments of operations that run without a thread pool. Such operations
// may run concurrently, and have no per-thread storage.
var loopArgsPool = sync.Pool{New: func() any { return new(Rows) }}

// AddTo computes dst[i] += v[i].
func AddTo(th *threads.Thread, dst, v []float32) {
	r := loopArgs.Of(th)
	*r = Rows{X: unsafe.Pointer(&v[0]), G: unsafe.Pointer(&dst[0]), Y: unsafe.Pointer(&dst[0]), NumRows: 1, RowLength: uintptr(len(v))}
	r.Apply(OpAdd)
	*r = Rows{}
}

// Dropout computes y = x·scale where keep is not 0, and else 0.
func Dropout(p *threads.Pool, scale float32, keep []uint8, x, y []float32) {
	j := dropoutJobs.Of(p.Caller())
	*j = dropoutJob{scale: scale, keepMask: keep, x: x, y: y}
	p.Run((len(x)+threads.TaskFloats-1)/threads.TaskFloats, j)
	*j = dropoutJob{}
}

// A dropoutJob is the thread pool job of Dropout. Each task handles a range of elements.
type dropoutJob struct {
	scale    float32
	keepMask []uint8
	x, y     []float32
}

var dropoutJobs = threads.NewLocal[dropoutJob]()

func (j *dropoutJob) Do(th *threads.Thread, task int) {
	low := task * threads.TaskFloats
	r := loopArgs.Of(th)
	*r = Rows{
		X: unsafe.Pointer(&j.x[low]), G: unsafe.Pointer(&j.keepMask[low]), Y: unsafe.Pointer(&j.y[low]),
		NumRows: 1, RowLength: uintptr(min(threads.TaskFloats, len(j.x)-low)),
	}
	r.Scalars[0] = j.scale
	r.Apply(OpDropout)
}

func genericDropout(r *Rows) {
	for i := range int(r.RowLength) {
		var v float32
		if *(*uint8)(unsafe.Add(r.G, i)) != 0 {
			v = *isa.Float32At(r.X, 0, i) * r.Scalars[0]
		}
		*isa.Float32At(r.Y, 0, i) = v
	}
}
