package kernels

import (
	"fmt"
	"math"
	"unsafe"

	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/fmath"
	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/tensor"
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
	n := tensor.Examples(op, "outputs", len(x), classes)
	tensor.Length(op, "labels", len(labels), n)
	tensor.Length(op, "losses", len(losses), n)
	if gx != nil {
		tensor.Length(op, "gx", len(gx), len(x))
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
	p.inner().Reserve(2 * classes)
	j.classes, j.batch = classes, max(1, lossOutputs/classes)
	j.x, j.gx, j.labels, j.losses = x, gx, labels, losses
	tasks, kept := (n+j.batch-1)/j.batch, lossJobs.Of(p.inner().Caller())
	j.hits = floats.Grown(kept.hits, tasks)
	*kept = j
	p.inner().Run(tasks, kept)
	for _, h := range j.hits {
		hits.Add(h)
	}
	*kept = lossJob{hits: j.hits}
	return hits
}

// lossOutputs is about how many outputs a task of a loss has.
const lossOutputs = 512

// lossJob is the job of the losses.
type lossJob struct {
	f      exampleLoss
	least  bool          // the predicted class has the least output
	binary BinaryTargets // takes the place of f if that is nil

	classes int
	batch   int // examples of a task
	x, gx   []float32
	labels  []int32
	losses  []float64
	hits    []Hits // one for each task
}

var lossJobs = threads.NewLocal[lossJob]()

func (j *lossJob) Do(th *threads.Thread, task int) {
	scratch := doubles(th.Space(2 * j.classes))
	var hits Hits
	for i := task * j.batch; i < min((task+1)*j.batch, len(j.labels)); i++ {
		x, label := tensor.Plane(j.x, i, j.classes), int(j.labels[i])
		var gx []float32
		if j.gx != nil {
			gx = tensor.Plane(j.gx, i, j.classes)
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

// doubles returns the memory of v, whose length is even, as float64.
func doubles(v []float32) []float64 {
	return unsafe.Slice((*float64)(unsafe.Pointer(unsafe.SliceData(v))), len(v)/2)
}

// Hits counts examples by the rank of their label's output. The best output is
// the greatest, or the least with losses whose outputs are penalties. Top1 ≤
// Top5.
type Hits struct {
	Top1 int // the label's output is the best, and the first of equal ones
	Top5 int // fewer than 5 outputs are better than the label's
}

// Add adds the counts of other.
func (h *Hits) Add(other Hits) {
	h.Top1 += other.Top1
	h.Top5 += other.Top5
}

// count counts one example with the outputs x.
func (h *Hits) count(x []float32, label int, least bool) {
	best, better := 0, 0
	for i, v := range x {
		if beats(v, x[best], least) {
			best = i
		}
		if beats(v, x[label], least) {
			better++
		}
	}
	if best == label {
		h.Top1++
	}
	if better < 5 {
		h.Top5++
	}
}

// beats reports whether output v is better than w.
func beats(v, w float32, least bool) bool { return least && v < w || !least && v > w }

// BinaryTargets turn an example's label into a target for each class.
type BinaryTargets struct {
	// Sets has the classes of each label, in ascending order. If it is nil, a label is its only class.
	Sets [][]int32
	// Positive has a weight for each class, like pos_weight in PyTorch. nil means 1.
	Positive []float32
	// Smoothing moves the targets towards ½, as label_smoothing in Keras.
	Smoothing float32
}

// BinaryCrossEntropy computes, for each example n with the logits z,
//
//	losses[n] = −Σ w[j]·t[j]·log σ(z[j]) + (1 − t[j])·log σ(−z[j])
//	gx[n][j]  = (1 − t[j])·σ(z[j]) − w[j]·t[j]·σ(−z[j])
//
// where σ is the sigmoid, w is Positive, and t[j] is 1 − Smoothing/2 if the example has class j,
// else Smoothing/2. No finite logit overflows. Both hits count the examples whose logits are
// positive for exactly their classes. The other arguments are as in SoftmaxCrossEntropy.
func BinaryCrossEntropy(p *Pool, classes int, logits []float32, labels []int32, t BinaryTargets, losses []float64, gx []float32) Hits {
	if t.Positive != nil {
		tensor.Length("BinaryCrossEntropy", "positive weights", len(t.Positive), classes)
	}
	return p.losses("BinaryCrossEntropy", lossJob{binary: t}, classes, logits, labels, losses, gx)
}

// loss is an exampleLoss that also counts the example.
func (t *BinaryTargets) loss(x []float32, label int, gx []float32, hits *Hits) (loss float64) {
	set := []int32{int32(label)}
	if t.Sets != nil {
		set = t.Sets[label]
	}
	right, spread := true, float64(float64(t.Smoothing)/2)
	for j, v := range x {
		yes, no := spread, 1-spread
		has := len(set) > 0 && int(set[0]) == j
		if has {
			yes, no, set = no, yes, set[1:]
		}
		if t.Positive != nil {
			yes = float64(yes * float64(t.Positive[j]))
		}
		right = right && has == (v > 0)
		z := float64(v)
		e := fmath.Exp(-math.Abs(z))
		rest := fmath.Log(1 + e)
		loss += float64(yes*(max(-z, 0)+rest)) + float64(no*(max(z, 0)+rest))
		if gx != nil {
			present, absent := 1/(1+e), e/(1+e)
			if z < 0 {
				present, absent = absent, present
			}
			gx[j] = float32(float64(no*present) - float64(yes*absent))
		}
	}
	if right {
		hits.Add(Hits{Top1: 1, Top5: 1})
	}
	return loss
}

// SquaredDistance computes, for each example n of outputs y [N][classes] with
// the label l, the squared distance between its outputs and the target t, which
// is 1 for class l and 0 for the others:
//
//	losses[n] = Σ (y[j] − t[j])²
//	gy[n][j]  = 2·(y[j] − t[j])
//
// It computes in float64, over j in order. gy is then rounded to float32. The
// arguments and the result are as in SoftmaxCrossEntropy.
func SquaredDistance(p *Pool, classes int, y []float32, labels []int32, losses []float64, gy []float32) Hits {
	return p.losses("SquaredDistance", lossJob{f: squaredDistance}, classes, y, labels, losses, gy)
}

func squaredDistance(y []float32, label int, _ []float64, gy []float32) (loss float64) {
	for j, v := range y {
		d := float64(v)
		if j == label {
			d--
		}
		loss += float64(d * d)
		if gy != nil {
			gy[j] = float32(2 * d)
		}
	}
	return loss
}

// The outputs of these losses are penalties: the smaller, the likelier the class. They are
// from LeCun, Bottou, Bengio and Haffner, "Gradient-based learning applied to document
// recognition", 1998, section II.C. The predicted class has the least penalty, and is the
// first of equal ones. Everything else is as in SoftmaxCrossEntropy.

// RightPenalty computes, for each example n of penalties y [N][classes], the penalty of its
// label l (equation 8):
//
//	losses[n] = y[l]
//	gy[n][j]  = 1 if j = l, else 0
func RightPenalty(p *Pool, classes int, y []float32, labels []int32, losses []float64, gy []float32) Hits {
	return p.losses("RightPenalty", lossJob{f: rightPenalty, least: true}, classes, y, labels, losses, gy)
}

func rightPenalty(y []float32, label int, _ []float64, gy []float32) float64 {
	loss := float64(y[label])
	if gy != nil {
		clear(gy)
		gy[label] = 1
	}
	return loss
}

// RubbishPenalty is the constant j of equation 9 (DiscriminativePenalty): the penalty of an
// image that shows no class at all. The paper calls it a positive constant and gives no
// number. A competing penalty far above it is not pushed up any further, and the right one is
// pulled down until it is well below. The codes of two digits are 40 to 200 apart.
const RubbishPenalty = 1

// DiscriminativePenalty computes the maximum a posteriori criterion (equation 9) for each
// example n of penalties y [N][classes] with the label l:
//
//	losses[n] = y[l] + log(S)
//	gy[n][j]  = (1 if j = l, else 0) − exp(−y[j])/S
//
// where S = exp(−RubbishPenalty) + Σ exp(−y[j]) over all classes, including l. It computes in
// float64, with exponents relative to the least penalty, and sums over j in order. gy is then
// rounded to float32.
func DiscriminativePenalty(p *Pool, classes int, y []float32, labels []int32, losses []float64, gy []float32) Hits {
	return p.losses("DiscriminativePenalty", lossJob{f: discriminativePenalty, least: true}, classes, y, labels, losses, gy)
}

func discriminativePenalty(y []float32, label int, exps []float64, gy []float32) float64 {
	least := float32(RubbishPenalty)
	for _, v := range y {
		if v < least {
			least = v
		}
	}
	low, at := float64(least), float64(y[label])
	sum := fmath.Exp(low - RubbishPenalty)
	for j, v := range y {
		e := fmath.Exp(low - float64(v))
		exps[j] = e
		sum += e
	}
	if gy != nil {
		for j, e := range exps[:len(gy)] {
			gy[j] = float32(-(e / sum))
		}
		gy[label] = float32(1 - exps[label]/sum)
	}
	return (at - low) + fmath.Log(sum)
}
