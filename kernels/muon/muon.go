// Package muon computes Muon's update of one matrix (Jordan and others, "Muon: an optimizer for hidden
// layers in neural networks", 2024). It is deterministic, like package kernels.
//
// Muon replaces the momentum X by a nearly orthogonal matrix. The usual Newton-Schulz iteration is
//
//	X = X ÷ (‖X‖ + 10⁻⁷)
//	X = p(X·Xᵀ)·X, several times, with p(R) = 3.4445·I − 4.775·R + 2.0315·R²
//
// A convolution's X has about nine times as many columns as rows. So this package iterates on the small
// Gram matrix R = X·Xᵀ, collects the factors in Q, and multiplies X only once:
//
//	Z = p(R), Q = Z·Q, R = Z·R·Z, several times
//	X = Q·X
//
// All these matrices are polynomials of the first R, so their products are symmetric, and only one half
// is computed. They must stay exactly symmetric, or the iteration is unstable for a momentum of low rank.
// Rounding gives R small negative eigenvalues, which each iteration multiplies by 12. That is harmless
// in float32 for up to six iterations.
package muon

import (
	"math"
	"sync"
	"unsafe"

	"convoy/internal/numeric/threads"
	"convoy/kernels"
	"convoy/kernels/internal/elementwise"
	"convoy/kernels/internal/gemm"
	"convoy/kernels/internal/matrix"
	"convoy/kernels/internal/tensor"
)

// Settings are the same in all steps.
type Settings struct {
	Momentum   float32
	Nesterov   bool
	Iterations int // 1 to 6
}

// A Shape is the size of a matrix of weights, which has a row for each output.
type Shape struct{ Rows, Columns int }

func (s Shape) tall() bool { return s.Rows > s.Columns }

// short is the side of the Gram matrix, in whole vectors.
func (s Shape) short() int { return tensor.Round16(min(s.Rows, s.Columns)) }

func (s Shape) long() int { return max(s.Rows, s.Columns) }

// strip is how much of the long side is processed at a time, in the second-level cache. It decides bits.
const strip = 192

// ScratchFloats returns the work space of Update.
func (s Shape) ScratchFloats() int {
	n := s.short()
	return n*tensor.Round16(s.long()) + 5*n*(n+tensor.VectorGroup) + 2*n*strip
}

// MACs returns about how many multiply-adds Update takes.
func (s Shape) MACs(iterations int) int64 {
	n, long := int64(s.short()), int64(s.long())
	upper := n * min(n, n/2+tensor.VectorGroup)
	return (upper+n*n)*long + int64(4*iterations-3)*upper*n
}

// Update applies one step to a matrix p and its velocity v, on the caller's goroutine. With
// g = Scale·grad, it computes
//
//	v = Momentum·v + g
//	X = v                    or, with Nesterov's, g + Momentum·v
//	p = p − LR·(√max(1, Rows ÷ Columns)·orthogonalised(X) + Decay·p)
//
// So each row of p moves by about LR. If the squares of X overflow, p stays as it is.
func (m Settings) Update(s Shape, at kernels.Scalars, p, v, grad []float32) {
	tensor.Length("muon.Update", "p", len(p), s.Rows*s.Columns)
	tensor.Length("muon.Update", "v", len(v), len(p))
	tensor.Length("muon.Update", "grad", len(grad), len(p))
	u := updates.Get().(*update)
	defer updates.Put(u)
	u.Settings, u.Shape, u.at = m, s, at
	u.pool.Reserve(s.ScratchFloats())
	w := matrix.NewWorkspace(u.pool.Caller(), gemm.Active(), s.ScratchFloats())
	u.x = w.Matrix(s.short(), tensor.Round16(s.long())).V
	gram := square(&w, s.short())
	for first := 0; first < s.long(); first += strip {
		part := u.partAt(first)
		u.accelerate(part, v, grad)
		u.addGram(w, gram, part)
	}
	w.Mirror(gram)
	q, norm, ok := orthogonaliser(&w, gram, m.Iterations)
	scale := float32(math.Sqrt(max(1, float64(s.Rows)/float64(s.Columns))) / norm)
	for first := 0; ok && first < s.long(); first += strip {
		u.descend(w, q, u.partAt(first), p, scale)
	}
	u.rows = elementwise.Rows{}
}

// An update is the state of one call of Update.
type update struct {
	Settings
	Shape
	at   kernels.Scalars
	x    []float32     // X, strip by strip
	pool *threads.Pool // owns the work space
	rows elementwise.Rows
}

var updates = sync.Pool{New: func() any { return &update{pool: threads.NewPoolOnDemand(1)} }}

// A part is one strip of the matrix.
type part struct {
	Shape
	offset int           // of its first element in p, v and grad
	x      matrix.Matrix // its elements of X, padded with zeros
}

// partAt returns the strip that begins at a place on the long side.
func (u *update) partAt(first int) part {
	n, length := u.short(), min(strip, u.long()-first)
	p := part{Shape: Shape{u.Rows, length}, offset: first}
	p.x.Rows, p.x.Pitch = n, tensor.Round16(length)
	if u.tall() {
		p = part{Shape: Shape{length, u.Columns}, offset: first * u.Columns}
		p.x.Rows, p.x.Pitch = length, n
	}
	p.x.V = u.x[first*n:][:p.x.Rows*p.x.Pitch]
	return p
}

// maps returns a strip of p, v or grad.
func (u *update) maps(all []float32, p part) tensor.Maps {
	return tensor.Maps{V: all[p.offset:], Pitch: u.Columns}
}

// each runs an elementwise loop on a strip.
func (u *update) each(op elementwise.Op, p part, x, g, y tensor.Maps, scalars [4]float32) {
	u.rows = elementwise.Rows{
		X: unsafe.Pointer(&x.V[0]), XRow: uintptr(4 * x.Pitch),
		G: unsafe.Pointer(&g.V[0]), GRow: uintptr(4 * g.Pitch),
		Y: unsafe.Pointer(&y.V[0]), YRow: uintptr(4 * y.Pitch),
		Rows: uintptr(p.Rows), N: uintptr(p.Columns), S: scalars,
	}
	u.rows.Apply(op)
}

// accelerate updates a strip's velocity, and writes its X. That is a step of SGD from 0 with a rate of −1.
func (u *update) accelerate(p part, v, grad []float32) {
	op, velocity := elementwise.OpUpdateMomentum, u.maps(v, p)
	if u.Nesterov {
		op = elementwise.OpUpdateNesterov
	}
	clear(p.x.V)
	u.each(op, p, velocity, u.maps(grad, p), p.x.Maps, [4]float32{-1, 0, u.Momentum, u.at.Scale})
	// The velocity of a dead unit would decay into subnormal numbers, which some processors multiply 100
	// times as slowly. Adding and subtracting 2⁻³⁰ rounds it to a multiple of 2⁻⁵⁴.
	for i := range flush {
		u.each(elementwise.OpAdd, p, tensor.Maps{V: flush[i][:p.Columns]}, velocity, velocity, [4]float32{})
	}
}

// MaxSide limits the shorter side of a matrix.
const MaxSide = 1024

var flush = func() (rows [2][MaxSide]float32) {
	for i := range MaxSide {
		rows[0][i], rows[1][i] = 0x1p-30, -0x1p-30
	}
	return rows
}()

// addGram adds a strip's share to the upper half of the Gram matrix.
func (u *update) addGram(w matrix.Workspace, gram matrix.Matrix, p part) {
	if n := gram.Rows; u.tall() {
		w.MultiplyUpper(gram, p.x.Transposed(n), w.Panels(p.x.Maps, p.Rows, n), p.offset > 0)
	} else {
		w.MultiplyUpper(gram, p.x, w.TransposedPanels(p.x.Maps, n, p.x.Pitch), p.offset > 0)
	}
}

// descend moves a strip of the parameters along scale·Q·X.
func (u *update) descend(w matrix.Workspace, q matrix.Matrix, p part, params []float32, scale float32) {
	var direction matrix.Matrix
	if n := q.Rows; u.tall() {
		direction = w.Product(p.x, w.Panels(q.Maps, n, n))
	} else {
		direction = w.Product(q, w.Panels(p.x.Maps, n, p.x.Pitch))
	}
	y := u.maps(params, p)
	u.each(elementwise.OpUpdateDecay, p, y, direction.Maps, y, [4]float32{u.at.LR, u.at.Decay, 0, scale})
}
