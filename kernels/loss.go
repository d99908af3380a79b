package kernels

import (
	"fmt"

	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/fmath"
)

// SoftmaxCrossEntropy computes, for each example n of logits [N][classes],
//
//	losses[n]  = log(S) − z[l]
//	gx[n][j]   = exp(z[j])/S − (1 if j = l, else 0)
//
// where z are the example's logits minus their maximum, S = Σ exp(z[j]), and l
// is its label. It computes in float64 and sums over j in order. gx is the
// gradient of the example's own loss, not divided by the number of examples,
// and is rounded to float32. gx is [N][classes], or nil if it is not needed. It
// may be logits.
func SoftmaxCrossEntropy(p *Pool, classes int, logits []float32, labels []int32, losses []float64, gx []float32) (hits Hits) {
	return p.losses("SoftmaxCrossEntropy", lossJob{f: crossEntropy}, classes, logits, labels, losses, gx)
}

// SmoothedCrossEntropy returns SoftmaxCrossEntropy for smoothed labels (Szegedy et al.,
// "Rethinking the Inception architecture", 2016, section 7). The target is
//
//	t[j] = smoothing/classes + (1 − smoothing if j = l, else 0)
//
// so losses[n] = log(S) − Σ t[j]·z[j] and gx[n][j] = exp(z[j])/S − t[j].
func SmoothedCrossEntropy(smoothing float32) func(p *Pool, classes int, logits []float32, labels []int32, losses []float64, gx []float32) Hits {
	job := lossJob{f: smoothed(smoothing).crossEntropy}
	return func(p *Pool, classes int, logits []float32, labels []int32, losses []float64, gx []float32) Hits {
		return p.losses("SmoothedCrossEntropy", job, classes, logits, labels, losses, gx)
	}
}

// An exampleLoss returns the loss of one example with the outputs x. If gx is
// not nil, it writes the gradient of the loss there. gx may be x. scratch is as
// long as x.
type exampleLoss func(x []float32, label int, scratch []float64, gx []float32) (loss float64)

// losses runs j, of which the caller has set f and least, or binary, on all examples. The
// predicted class is that of the greatest output, or of the least, and the
// first of equal ones.
func (p *Pool) losses(op string, j lossJob, classes int, x []float32, labels []int32, losses []float64, gx []float32) (hits Hits) {
	if classes < 1 {
		panic(fmt.Sprintf("kernels: %s: %d classes", op, classes))
	}
	n := examples(op, "outputs", len(x), classes)
	length(op, "labels", len(labels), n)
	length(op, "losses", len(losses), n)
	if gx != nil {
		length(op, "gx", len(gx), len(x))
	}
	limit := classes
	if j.binary.Sets != nil {
		limit = len(j.binary.Sets)
	}
	for i, l := range labels {
		if l < 0 || int(l) >= limit {
			panic(fmt.Sprintf("kernels: %s: label %d of example %d is not below %d", op, l, i, limit))
		}
	}
	p.reserve(2 * classes)
	j.p, j.classes, j.batch = p, classes, max(1, lossOutputs/classes)
	j.x, j.gx, j.labels, j.losses = x, gx, labels, losses
	tasks := (n + j.batch - 1) / j.batch
	j.hits = floats.Grown(p.ops.losses.hits, tasks)
	p.ops.losses = j
	p.run(tasks, &p.ops.losses)
	for _, h := range j.hits {
		hits.Add(h)
	}
	p.ops.losses = lossJob{hits: j.hits}
	return hits
}

// lossOutputs is about how many outputs a task of a loss has.
const lossOutputs = 512

// lossJob is the job of the losses.
type lossJob struct {
	f      exampleLoss
	least  bool          // the predicted class has the least output
	binary BinaryTargets // takes the place of f if that is nil

	p       *Pool
	classes int
	batch   int // examples of a task
	x, gx   []float32
	labels  []int32
	losses  []float64
	hits    []Hits // one for each task
}

func (j *lossJob) do(thread, task int) {
	scratch := doubles(j.p.space(thread, 2*j.classes))
	var hits Hits
	for i := task * j.batch; i < min((task+1)*j.batch, len(j.labels)); i++ {
		x, label := plane(j.x, i, j.classes), int(j.labels[i])
		var gx []float32
		if j.gx != nil {
			gx = plane(j.gx, i, j.classes)
		}
		if j.f == nil {
			j.losses[i] = j.binary.loss(x, label, gx, &hits)
			continue
		}
		hits.count(x, label, j.least)
		j.losses[i] = j.f(x, label, scratch, gx)
	}
	j.hits[task] = hits
}

// exponentials writes exp(x[j] − top) to exps, where top is the greatest of x, and adds them up.
func exponentials(x []float32, exps []float64) (top, sum float64) {
	greatest := x[0]
	for _, v := range x {
		if v > greatest {
			greatest = v
		}
	}
	top = float64(greatest)
	for j, v := range x {
		e := fmath.Exp(float64(v) - top)
		exps[j] = e
		sum += e
	}
	return top, sum
}

func crossEntropy(x []float32, label int, exps []float64, gx []float32) float64 {
	top, sum := exponentials(x, exps)
	at := float64(x[label])
	if gx != nil {
		for j, e := range exps[:len(gx)] {
			gx[j] = float32(e / sum)
		}
		gx[label] = float32(exps[label]/sum - 1)
	}
	return fmath.Log(sum) - (at - top)
}

// smoothed is the share of the target that is spread over all classes.
type smoothed float64

func (s smoothed) crossEntropy(x []float32, label int, exps []float64, gx []float32) float64 {
	top, sum := exponentials(x, exps)
	loss, spread := fmath.Log(sum), float64(s)/float64(len(x))
	for j, v := range x {
		target := spread
		if j == label {
			target += 1 - float64(s)
		}
		loss -= float64(target * (float64(v) - top))
		if gx != nil {
			gx[j] = float32(exps[j]/sum - target)
		}
	}
	return loss
}
