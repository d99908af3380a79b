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
	return p.runLossJob("SoftmaxCrossEntropy", lossJob{lossFunc: crossEntropy}, classes, logits, labels, losses, gx)
}

// SmoothedCrossEntropy returns SoftmaxCrossEntropy for smoothed labels (Szegedy et al.,
// "Rethinking the Inception architecture", 2016, section 7). The target is
//
//	t[j] = smoothing/classes + (1 − smoothing if j = l, else 0)
//
// so losses[n] = log(S) − Σ t[j]·z[j] and gx[n][j] = exp(z[j])/S − t[j].
func SmoothedCrossEntropy(smoothing float32) func(p *Pool, classes int, logits []float32, labels []int32, losses []float64, gx []float32) Hits {
	job := lossJob{lossFunc: labelSmoothing(smoothing).crossEntropy}
	return func(p *Pool, classes int, logits []float32, labels []int32, losses []float64, gx []float32) Hits {
		return p.runLossJob("SmoothedCrossEntropy", job, classes, logits, labels, losses, gx)
	}
}

// An exampleLossFunc returns the loss of one example from the network's outputs x. If gx is not nil, it
// writes the gradient of the loss to gx, which may be the same memory as x. scratch is as long as x.
type exampleLossFunc func(x []float32, label int, scratch []float64, gx []float32) (loss float64)

// runLossJob checks the arguments, and computes the losses and gradients of all examples on the pool. The
// caller has set either j.lossFunc and j.predictsArgmin, or j.binaryTargets. The predicted class has the
// greatest output, or the smallest with predictsArgmin. Ties go to the first class.
func (p *Pool) runLossJob(op string, j lossJob, classes int, x []float32, labels []int32, losses []float64, gx []float32) (hits Hits) {
	if classes < 1 {
		panic(fmt.Sprintf("kernels: %s: %d classes", op, classes))
	}
	n := tensor.CountExamples(op, "outputs", len(x), classes)
	tensor.CheckLength(op, "labels", len(labels), n)
	tensor.CheckLength(op, "losses", len(losses), n)
	if gx != nil {
		tensor.CheckLength(op, "gx", len(gx), len(x))
	}
	limit := classes
	if j.binaryTargets.Sets != nil {
		limit = len(j.binaryTargets.Sets)
	}
	for i, l := range labels {
		if l < 0 || int(l) >= limit {
			panic(fmt.Sprintf("kernels: %s: label %d of example %d is not below %d", op, l, i, limit))
		}
	}
	p.threadPool().Reserve(2 * classes)
	j.classes, j.examplesPerTask = classes, max(1, networkOutputsPerLossTask/classes)
	j.networkOutputs, j.networkOutputGrads, j.labels, j.losses = x, gx, labels, losses
	tasks, job := (n+j.examplesPerTask-1)/j.examplesPerTask, lossJobs.Of(p.threadPool().Caller())
	j.topKHitsByTask = floats.Grown(job.topKHitsByTask, tasks)
	*job = j
	p.threadPool().Run(tasks, job)
	for _, h := range j.topKHitsByTask {
		hits.Add(h)
	}
	*job = lossJob{topKHitsByTask: j.topKHitsByTask}
	return hits
}

// networkOutputsPerLossTask is about how many network outputs one thread pool task of a loss handles. Much
// smaller tasks would cost more to schedule than to compute. Much larger tasks would leave threads idle.
const networkOutputsPerLossTask = 512

// A lossJob is the thread pool job that computes a loss function for a batch. Each task handles a range
// of examples.
type lossJob struct {
	lossFunc       exampleLossFunc
	predictsArgmin bool          // the predicted class is the one with the smallest output
	binaryTargets  BinaryTargets // the targets of binary cross-entropy, used if lossFunc is nil

	classes                            int
	examplesPerTask                    int
	networkOutputs, networkOutputGrads []float32
	labels                             []int32
	losses                             []float64
	topKHitsByTask                     []Hits
}

var lossJobs = threads.NewLocal[lossJob]()

func (j *lossJob) Do(th *threads.Thread, task int) {
	scratch := reinterpretAsFloat64(th.Space(2 * j.classes))
	var hits Hits
	for i := task * j.examplesPerTask; i < min((task+1)*j.examplesPerTask, len(j.labels)); i++ {
		x, label := tensor.NthSlice(j.networkOutputs, i, j.classes), int(j.labels[i])
		var gx []float32
		if j.networkOutputGrads != nil {
			gx = tensor.NthSlice(j.networkOutputGrads, i, j.classes)
		}
		if j.lossFunc == nil {
			j.losses[i] = j.binaryTargets.exampleLoss(x, label, gx, &hits)
			continue
		}
		hits.countIfTopKCorrect(x, label, j.predictsArgmin)
		j.losses[i] = j.lossFunc(x, label, scratch, gx)
	}
	j.topKHitsByTask[task] = hits
}

// maxShiftedExponentials writes exp(x[j] − top) to exps, where top is the maximum of x. It returns top and
// the sum of the exponentials, which is the denominator of the softmax.
func maxShiftedExponentials(x []float32, exps []float64) (top, sum float64) {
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
	top, sum := maxShiftedExponentials(x, exps)
	at := float64(x[label])
	if gx != nil {
		for j, e := range exps[:len(gx)] {
			gx[j] = float32(e / sum)
		}
		gx[label] = float32(exps[label]/sum - 1)
	}
	return fmath.Log(sum) - (at - top)
}

// labelSmoothing is the share of the target probability that is spread evenly over all classes.
type labelSmoothing float64

func (s labelSmoothing) crossEntropy(x []float32, label int, exps []float64, gx []float32) float64 {
	top, sum := maxShiftedExponentials(x, exps)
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

// reinterpretAsFloat64 returns the memory of v, whose length is even, as float64.
func reinterpretAsFloat64(v []float32) []float64 {
	return unsafe.Slice((*float64)(unsafe.Pointer(unsafe.SliceData(v))), len(v)/2)
}

// Hits counts the top-1 and top-5 correct examples, so Top1 ≤ Top5. The best output is the greatest one,
// or the smallest one for losses whose outputs are penalties.
type Hits struct {
	Top1 int // examples whose label has the best output; ties go to the first class
	Top5 int // examples in which fewer than 5 outputs are better than the label's
}

// Add adds the top-1 and top-5 counts of other to h.
func (h *Hits) Add(other Hits) {
	h.Top1 += other.Top1
	h.Top5 += other.Top5
}

// countIfTopKCorrect updates the top-1 and top-5 counts for one example, whose network outputs are x.
func (h *Hits) countIfTopKCorrect(x []float32, label int, predictsArgmin bool) {
	best, better := 0, 0
	for i, v := range x {
		if classScoreRanksHigher(v, x[best], predictsArgmin) {
			best = i
		}
		if classScoreRanksHigher(v, x[label], predictsArgmin) {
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

// classScoreRanksHigher reports whether the network output v ranks above w: v is greater, or with
// predictsArgmin smaller.
func classScoreRanksHigher(v, w float32, predictsArgmin bool) bool {
	return predictsArgmin && v < w || !predictsArgmin && v > w
}

// BinaryTargets describes how BinaryCrossEntropy turns an example's label into a target for each class.
type BinaryTargets struct {
	// Sets[label] lists the positive classes of a multi-label example, in ascending order. If Sets is
	// nil, the label itself is the only positive class.
	Sets [][]int32
	// Positive weights the positive term of each class's loss, like pos_weight in PyTorch. nil means 1.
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
		tensor.CheckLength("BinaryCrossEntropy", "positive weights", len(t.Positive), classes)
	}
	return p.runLossJob("BinaryCrossEntropy", lossJob{binaryTargets: t}, classes, logits, labels, losses, gx)
}

// exampleLoss returns the binary cross-entropy of one example with the logits x, and writes the gradient
// to gx unless gx is nil. If the example's classes are all predicted correctly, it counts the example in
// hits.
func (t *BinaryTargets) exampleLoss(x []float32, label int, gx []float32, hits *Hits) (loss float64) {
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
	return p.runLossJob("SquaredDistance", lossJob{lossFunc: squaredDistanceToOneHot}, classes, y, labels, losses, gy)
}

func squaredDistanceToOneHot(y []float32, label int, _ []float64, gy []float32) (loss float64) {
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

// The following losses treat the network's outputs as penalties: the smaller the output, the likelier
// the class. They are from LeCun, Bottou, Bengio and Haffner, "Gradient-based learning applied to
// document recognition", 1998, section II.C. The predicted class has the smallest penalty, and ties go
// to the first class. The arguments and results are otherwise those of SoftmaxCrossEntropy.

// RightPenalty computes LeNet-5's simplest loss (equation 8 of LeCun et al., 1998): the penalty of the
// correct class. For each example n with the label l and the penalties y [N][classes], it computes
//
//	losses[n] = y[l]
//	gy[n][j]  = 1 if j = l, else 0
func RightPenalty(p *Pool, classes int, y []float32, labels []int32, losses []float64, gy []float32) Hits {
	return p.runLossJob("RightPenalty", lossJob{lossFunc: correctClassOutputLoss, predictsArgmin: true}, classes, y, labels, losses, gy)
}

func correctClassOutputLoss(y []float32, label int, _ []float64, gy []float32) float64 {
	loss := float64(y[label])
	if gy != nil {
		clear(gy)
		gy[label] = 1
	}
	return loss
}

// RubbishPenalty is the penalty of the "rubbish" class in DiscriminativePenalty, for an image that shows
// no class at all. It is the constant j in equation 9 of LeCun et al., 1998, who only say that it is
// positive. Training does not raise a wrong class's penalty that is already far above it, and lowers the
// correct class's penalty until that is well below it. For scale: LeNet-5's target codes of two digits
// have a squared distance of 40 to 200.
const RubbishPenalty = 1

// DiscriminativePenalty computes LeNet-5's maximum a posteriori loss (equation 9 of LeCun et al., 1998).
// For each example n with the label l and the penalties y [N][classes], it computes
//
//	losses[n] = y[l] + log(S)
//	gy[n][j]  = (1 if j = l, else 0) − exp(−y[j])/S
//
// where S = exp(−RubbishPenalty) + Σ exp(−y[j]) over all classes, including l. It computes in float64,
// with exponents relative to the smallest penalty, and sums over j in order. gy is then rounded to
// float32.
func DiscriminativePenalty(p *Pool, classes int, y []float32, labels []int32, losses []float64, gy []float32) Hits {
	return p.runLossJob("DiscriminativePenalty", lossJob{lossFunc: leNetMaxPosteriorLoss, predictsArgmin: true}, classes, y, labels, losses, gy)
}

func leNetMaxPosteriorLoss(y []float32, label int, exps []float64, gy []float32) float64 {
	minPenalty := float32(RubbishPenalty)
	for _, v := range y {
		if v < minPenalty {
			minPenalty = v
		}
	}
	low, at := float64(minPenalty), float64(y[label])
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
