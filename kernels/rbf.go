package kernels

import (
	"fmt"

	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/tensor"
)

// RBF is the shape of a layer of Euclidean radial basis functions, which
// compute the squared distance between a vector and each of O centres.
type RBF struct {
	I int // values of an input
	O int // centres
}

// Weights returns the number of coordinates of all centres.
func (s RBF) Weights() int { return s.O * s.I }

// RBFForward computes, from x [N][I] and the centres w [O][I],
//
//	y[n][o] = Σ (x[n][i] − w[o][i])²
//
// in float64 over i in order. It then rounds y, [N][O], to float32.
func RBFForward(p *Pool, s RBF, n int, x, w, y []float32) {
	const op = "RBFForward"
	s.check(op, n, x, w, y)
	p.rbf(rbfJob{f: (*rbfJob).forward, s: s, tasks: n, x: x, w: w, y: y})
}

// RBFBackwardData computes the gradient of x from gy, the gradient of y:
//
//	gx[n][i] = Σ 2·gy[n][o]·(x[n][i] − w[o][i])
//
// in float64 over o in order, then rounded to float32.
func RBFBackwardData(p *Pool, s RBF, n int, x, w, gy, gx []float32) {
	const op = "RBFBackwardData"
	s.check(op, n, x, w, gy)
	tensor.Length(op, "gx", len(gx), n*s.I)
	p.rbf(rbfJob{f: (*rbfJob).backwardData, s: s, tasks: n, x: x, w: w, y: gy, gx: gx})
}

// RBFBackwardWeights computes the gradient of w from gy, the gradient of y:
//
//	gw[o][i] = Σ 2·gy[n][o]·(w[o][i] − x[n][i])
//
// The sum of a micro-batch is in float64 over its examples in order, then
// rounded to float32. The micro-batches are added as tree.Sum does. cuts are
// their boundaries.
func RBFBackwardWeights(p *Pool, s RBF, x, w, gy []float32, cuts []int, gw []float32) {
	const op = "RBFBackwardWeights"
	s.check(op, tensor.LastCut(op, cuts), x, w, gy)
	tensor.Length(op, "gw", len(gw), s.Weights())
	p.inner().Reserve((2 + split.StackDepth(cuts)) * s.I)
	p.rbf(rbfJob{f: (*rbfJob).backwardWeights, s: s, tasks: s.O, x: x, w: w, y: gy, gx: gw, cuts: cuts})
}

func (s RBF) check(op string, n int, x, w, y []float32) {
	if s.I < 1 || s.O < 1 {
		panic(fmt.Sprintf("kernels: %s: %d centres of %d values, want at least 1 of each", op, s.O, s.I))
	}
	tensor.Length(op, "x", len(x), n*s.I)
	tensor.Length(op, "w", len(w), s.Weights())
	tensor.Length(op, "y", len(y), n*s.O)
}

// rbfJob is the job of the radial basis functions. A task is an example, or a
// centre if it computes the gradient of the centres.
type rbfJob struct {
	f     func(j *rbfJob, th *threads.Thread, task int)
	s     RBF
	tasks int
	x, w  []float32
	y     []float32 // or its gradient
	gx    []float32 // or gw
	cuts  []int
}

var rbfJobs = threads.NewLocal[rbfJob]()

func (p *Pool) rbf(j rbfJob) {
	kept := rbfJobs.Of(p.inner().Caller())
	*kept = j
	p.inner().Run(j.tasks, kept)
	*kept = rbfJob{}
}

func (j *rbfJob) Do(th *threads.Thread, task int) { j.f(j, th, task) }

func (j *rbfJob) forward(_ *threads.Thread, n int) {
	x, y := tensor.Plane(j.x, n, j.s.I), tensor.Plane(j.y, n, j.s.O)
	for o := range y {
		sum := 0.0
		for i, c := range tensor.Plane(j.w, o, j.s.I) {
			d := float64(x[i]) - float64(c)
			sum += float64(d * d)
		}
		y[o] = float32(sum)
	}
}

func (j *rbfJob) backwardData(_ *threads.Thread, n int) {
	x, gy, gx := tensor.Plane(j.x, n, j.s.I), tensor.Plane(j.y, n, j.s.O), tensor.Plane(j.gx, n, j.s.I)
	for i, v := range x {
		sum := 0.0
		for o, g := range gy {
			sum += float64(2 * float64(g) * (float64(v) - float64(j.w[o*j.s.I+i])))
		}
		gx[i] = float32(sum)
	}
}

func (j *rbfJob) backwardWeights(th *threads.Thread, o int) {
	width := j.s.I
	space := th.Space((2 + split.StackDepth(j.cuts)) * width)
	centre, s := tensor.Plane(j.w, o, width), split.ExampleSums{Total: doubles(space[:2*width]), Stack: space[2*width:]}
	gradient := s.Sum(j.cuts, width, func(low, high int, sums []float64) {
		for n := low; n < high; n++ {
			g, x := 2*float64(j.y[n*j.s.O+o]), tensor.Plane(j.x, n, width)
			for i, c := range centre {
				sums[i] += float64(g * (float64(c) - float64(x[i])))
			}
		}
	})
	copy(tensor.Plane(j.gx, o, width), gradient)
}
