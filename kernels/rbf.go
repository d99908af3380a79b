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
	I int // length of an input vector
	O int // number of centres, which is also the number of outputs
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
	s.checkArgs(op, n, x, w, y)
	p.runRBFJob(rbfJob{runTask: (*rbfJob).forward, shape: s, numTasks: n, x: x, centres: w, yOrGy: y})
}

// RBFBackwardData computes the gradient of x from gy, the gradient of y:
//
//	gx[n][i] = Σ 2·gy[n][o]·(x[n][i] − w[o][i])
//
// in float64 over o in order, then rounded to float32.
func RBFBackwardData(p *Pool, s RBF, n int, x, w, gy, gx []float32) {
	const op = "RBFBackwardData"
	s.checkArgs(op, n, x, w, gy)
	tensor.CheckLength(op, "gx", len(gx), n*s.I)
	p.runRBFJob(rbfJob{runTask: (*rbfJob).backwardData, shape: s, numTasks: n, x: x, centres: w, yOrGy: gy, gradientDst: gx})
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
	s.checkArgs(op, tensor.CheckedBatchSize(op, cuts), x, w, gy)
	tensor.CheckLength(op, "gw", len(gw), s.Weights())
	p.threadPool().Reserve((2 + split.MaxTreeStackDepth(cuts)) * s.I)
	p.runRBFJob(rbfJob{runTask: (*rbfJob).backwardWeights, shape: s, numTasks: s.O, x: x, centres: w, yOrGy: gy, gradientDst: gw, microBatchCuts: cuts})
}

func (s RBF) checkArgs(op string, n int, x, w, y []float32) {
	if s.I < 1 || s.O < 1 {
		panic(fmt.Sprintf("kernels: %s: %d centres of %d values, want at least 1 of each", op, s.O, s.I))
	}
	tensor.CheckLength(op, "x", len(x), n*s.I)
	tensor.CheckLength(op, "w", len(w), s.Weights())
	tensor.CheckLength(op, "y", len(y), n*s.O)
}

// An rbfJob is the thread pool job of all three passes of a radial basis function layer. A task handles
// one example, or one centre in the backward-weights pass.
type rbfJob struct {
	runTask        func(j *rbfJob, th *threads.Thread, task int)
	shape          RBF
	numTasks       int
	x, centres     []float32
	yOrGy          []float32 // the output, or in the backward passes the output gradient
	gradientDst    []float32 // the input gradient, or in the backward-weights pass the weight gradient
	microBatchCuts []int
}

var rbfJobs = threads.NewLocal[rbfJob]()

func (p *Pool) runRBFJob(j rbfJob) {
	job := rbfJobs.Of(p.threadPool().Caller())
	*job = j
	p.threadPool().Run(j.numTasks, job)
	*job = rbfJob{}
}

func (j *rbfJob) Do(th *threads.Thread, task int) { j.runTask(j, th, task) }

func (j *rbfJob) forward(_ *threads.Thread, example int) {
	x, y := tensor.NthSlice(j.x, example, j.shape.I), tensor.NthSlice(j.yOrGy, example, j.shape.O)
	for o := range y {
		sum := 0.0
		for i, c := range tensor.NthSlice(j.centres, o, j.shape.I) {
			d := float64(x[i]) - float64(c)
			sum += float64(d * d)
		}
		y[o] = float32(sum)
	}
}

func (j *rbfJob) backwardData(_ *threads.Thread, example int) {
	x, gy, gx := tensor.NthSlice(j.x, example, j.shape.I), tensor.NthSlice(j.yOrGy, example, j.shape.O), tensor.NthSlice(j.gradientDst, example, j.shape.I)
	for i, v := range x {
		sum := 0.0
		for o, g := range gy {
			sum += float64(2 * float64(g) * (float64(v) - float64(j.centres[o*j.shape.I+i])))
		}
		gx[i] = float32(sum)
	}
}

func (j *rbfJob) backwardWeights(th *threads.Thread, centreIndex int) {
	width := j.shape.I
	space := th.Space((2 + split.MaxTreeStackDepth(j.microBatchCuts)) * width)
	centre, s := tensor.NthSlice(j.centres, centreIndex, width), split.MicroBatchTreeSum{MicroBatchTotal: reinterpretAsFloat64(space[:2*width]), TreeStack: space[2*width:]}
	gradient := s.Sum(j.microBatchCuts, width, func(low, high int, sums []float64) {
		for n := low; n < high; n++ {
			g, x := 2*float64(j.yOrGy[n*j.shape.O+centreIndex]), tensor.NthSlice(j.x, n, width)
			for i, c := range centre {
				sums[i] += float64(g * (float64(c) - float64(x[i])))
			}
		}
	})
	copy(tensor.NthSlice(j.gradientDst, centreIndex, width), gradient)
}
