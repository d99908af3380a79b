package norm

import (
	"math"
	"unsafe"

	"convoy/internal/numeric/fmath"
	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/isa"
	"convoy/kernels/internal/tensor"
)

// LRN is local response normalisation, as kernels.LRN describes it.
type LRN struct {
	Size           int // channels in each sum
	Alpha, Beta, K float32
}

// lrnJob is the job of LRNForward and LRNBackward. A task is some pixels.
type lrnJob struct {
	l         LRN
	pixels, c int
	x, gy, y  tensor.Maps
	batch     int
}

var (
	lrnJobs = threads.NewLocal[lrnJob]()
	lrnArgs = threads.NewLocal[channels]()
)

// RunLRN computes y from x, or the gradient of x unless gy is empty.
func RunLRN(p *threads.Pool, l LRN, pixels, c int, x, gy, y tensor.Maps) {
	if c < 1 {
		panic("kernels: normalisation of no channels")
	}
	j := lrnJobs.Of(p.Caller())
	*j = lrnJob{l: l, pixels: pixels, c: c, x: x, gy: gy, y: y, batch: max(1, threads.TaskFloats/2/c)}
	p.Reserve(lrnRows * j.row())
	p.Run((j.pixels+j.batch-1)/j.batch, j)
	*j = lrnJob{}
}

// whole returns the number of channels, rounded up to whole vectors.
func (j *lrnJob) whole() int { return tensor.Round16(j.c) }

// row returns how many floats a row of scratch has: the channels, with zeros before and after
// them.
func (j *lrnJob) row() int { return j.whole() + tensor.Round16(2*j.taps()) }

// taps returns how many terms a sum has. A larger Size would only add zeros.
func (j *lrnJob) taps() int { return min(j.l.Size, 2*j.whole()) }

// lrnRows is how many rows of scratch LRN has: x, gy, the result, r and gy/d^Beta.
const lrnRows = 5

func (j *lrnJob) Do(th *threads.Thread, task int) {
	scratch := th.Space(lrnRows * j.row())
	clear(scratch)
	var rows [lrnRows][]float32
	for i := range rows {
		rows[i] = tensor.Plane(scratch, i, j.row())
	}
	a := lrnArgs.Of(th)
	low := task * j.batch
	for i := low; i < min(low+j.batch, j.pixels); i++ {
		j.pixel(a, &rows, i)
	}
}

// pixel computes pixel i. The loops work on whole vectors. If the channels do not fill them,
// they work on copies that are padded with zeros.
func (j *lrnJob) pixel(a *channels, rows *[lrnRows][]float32, i int) {
	size := j.taps()
	copy(rows[0][size:], j.x.V[i*j.x.Pitch:][:j.c])
	*a = channels{
		x: unsafe.Pointer(&rows[0][size]), xTaps: unsafe.Pointer(&rows[0][size-size/2]),
		r: unsafe.Pointer(&rows[3][size]), rTaps: unsafe.Pointer(&rows[3][size-(size-1)/2]),
		q: unsafe.Pointer(&rows[4][0]),
		n: j.whole(), taps: size,
		share: j.l.Alpha / float32(j.l.Size), k: j.l.K, factor: -2 * float32(j.l.Alpha*j.l.Beta) / float32(j.l.Size),
		l: &j.l,
	}
	y := j.y.V[i*j.y.Pitch:][:j.c]
	a.y = unsafe.Pointer(&y[0])
	if j.c != j.whole() {
		a.y = unsafe.Pointer(&rows[2][0])
	}
	loops := lrnLoops.Active()
	if j.l.Beta != 0.75 {
		loops = &lrnLoops[isa.Generic]
	}
	if j.gy.V != nil {
		gy := j.gy.V[i*j.gy.Pitch:][:j.c]
		if j.c != j.whole() {
			copy(rows[1], gy)
			gy = rows[1]
		}
		a.gy = unsafe.Pointer(&gy[0])
		loops[lrnGradients](a)
		loops[lrnBackward](a)
	} else {
		loops[lrnForward](a)
	}
	if j.c != j.whole() {
		copy(y, rows[2])
	}
}

// channels is the argument of an inner loop of LRN, which computes n channels of one pixel in
// whole vectors. internal/gen depends on its layout.
type channels struct {
	x, xTaps         unsafe.Pointer // channel 0, and the first channel of its sum
	gy, y            unsafe.Pointer
	r, rTaps         unsafe.Pointer
	q                unsafe.Pointer // gy/d^Beta
	n, taps          int
	share, k, factor float32 // Alpha/Size, K, −2·Alpha·Beta/Size
	l                *LRN    // for the generic loops
}

// The loops of LRN.
const (
	lrnForward   = iota // y
	lrnGradients        // r and q
	lrnBackward         // y, which is gx
	lrnForms
)

// lrnVectors are the inner loops of LRN. The generated ones need a Beta of 0.75.
type lrnVectors [lrnForms]func(a *channels)

var lrnLoops = isa.Table[lrnVectors]{isa.Generic: {
	lrnForward: func(a *channels) {
		for c := range a.n {
			_, power := a.denominator(c)
			*isa.At(a.y, 0, c) = *isa.At(a.x, 0, c) / power
		}
	},
	lrnGradients: func(a *channels) {
		for c := range a.n {
			d, power := a.denominator(c)
			gy := *isa.At(a.gy, 0, c)
			*isa.At(a.r, 0, c) = float32(gy*(*isa.At(a.x, 0, c)/power)) / d
			*isa.At(a.q, 0, c) = gy / power
		}
	},
	lrnBackward: func(a *channels) {
		for c := range a.n {
			var sum float32
			for i := range a.taps {
				sum += *isa.At(a.rTaps, 0, c+i)
			}
			*isa.At(a.y, 0, c) = isa.FMA(float32(a.factor**isa.At(a.x, 0, c)), sum, *isa.At(a.q, 0, c))
		}
	},
}}

// denominator returns d[c] and d[c]^Beta.
func (a *channels) denominator(c int) (d, power float32) {
	var sum float32
	for i := range a.taps {
		v := *isa.At(a.xTaps, 0, c+i)
		sum = isa.FMA(v, v, sum)
	}
	d = isa.FMA(a.share, sum, a.k)
	return d, a.l.Power(d)
}

// Power is d^Beta.
func (l *LRN) Power(d float32) float32 {
	if l.Beta == 0.75 {
		root := sqrt(d)
		return root * sqrt(root)
	}
	return float32(fmath.Exp(float64(l.Beta) * fmath.Log(float64(d))))
}

// sqrt is correctly rounded.
func sqrt(x float32) float32 { return float32(math.Sqrt(float64(x))) }
