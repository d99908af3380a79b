package kernels

import (
	"fmt"
	"math"

	"convoy/kernels/internal/norm"
	"convoy/kernels/internal/tensor"
)

// Norm describes a batch or group normalisation of examples with C channels and Pixels pixels.
type Norm struct {
	C, Pixels int
	// Groups is 0 for batch normalisation, which computes the statistics of each channel over a
	// micro-batch. Otherwise it is the number of groups of a group normalisation, and must divide C.
	Groups  int
	Epsilon float32 // added to the variance
}

// A Normalisation computes a batch or group normalisation, fused with the addition of a residual input z
// and with the activation that follows:
//
//	y = activation((x − mean) · scale[c] / √(variance + Epsilon) + shift[c] + z)
//
// The statistics are those of a micro-batch, or of one example for group normalisation. The forward and
// the backward pass each read that data twice: once for the sums, and once for the result. Blocks of at
// most 256 terms are summed in float32, and the blocks are added in order in float64. A Normalisation is
// not safe for concurrent use.
type Normalisation struct{ plan *norm.Normalisation }

// NewNormalisation plans the normalisation s.
func NewNormalisation(s Norm) *Normalisation {
	return &Normalisation{norm.NewNormalisation(norm.Shape(s))}
}

// Bytes returns about how much memory the plan holds for micro-batches with the boundaries cuts.
func (n *Normalisation) Bytes(cuts []int) int { return n.plan.MemoryBytes(cuts) }

// Forward computes the normalised and activated output y. cuts are the boundaries of the micro-batches.
// scale is [C], or nil for ones. z is the residual input, or empty if there is none. All maps may be
// channel windows of wider maps.
func (n *Normalisation) Forward(p *Pool, cuts []int, scale, shift []float32, a FusedActivation, x, z, y Maps) {
	n.plan.Forward(p.threadPool(), cuts, scale, shift, a.toInternal(), x.toInternal(), z.toInternal(), y.toInternal())
}

// Backward computes the normalisation's backward pass, after a Forward with the same a, x and z. It
// overwrites the output gradient gy with the gradient of the residual input z. Unless gx is empty, it
// writes the gradient of x to gx, or with add it adds the gradient to gx. gx may be the same memory as
// gy.
func (n *Normalisation) Backward(p *Pool, a FusedActivation, x, z, gy, gx Maps, add bool) {
	n.plan.Backward(p.threadPool(), a.toInternal(), x.toInternal(), z.toInternal(), gy.toInternal(), gx.toInternal(), add)
}

// BackwardGiven is like Backward, but for a batch normalisation with frozen running statistics. forward
// is the Channelwise that has applied these statistics. The gradient of x then depends on no sum over
// the batch, so BackwardGiven reads the feature maps only once.
func (n *Normalisation) BackwardGiven(p *Pool, cuts []int, forward *Channelwise, variance []float32, a FusedActivation, x, z, gy, gx Maps, add bool) {
	n.plan.BackwardWithFrozenStats(p.threadPool(), cuts, forward.plan, variance, a.toInternal(), x.toInternal(), z.toInternal(), gy.toInternal(), gx.toInternal(), add)
}

// Gradients writes the gradients of scale and shift. Call it after Backward or BackwardGiven. It adds the
// micro-batches in the fixed tree of tree.Sum. gscale may be nil.
func (n *Normalisation) Gradients(gscale, gshift []float32) {
	n.plan.WriteScaleAndShiftGrads(gscale, gshift)
}

// Statistics writes the sums from which the caller updates a batch normalisation's running statistics.
// Call it after Forward. It multiplies the mean and the unbiased variance of each micro-batch by the
// number of its examples, and adds the micro-batches in the fixed tree of tree.Sum. A micro-batch with a
// single value for each channel has no variance, so it contributes fallbackVariance instead.
func (n *Normalisation) Statistics(fallbackVariance, mean, variance []float32) {
	n.plan.WriteSumsForRunningStats(fallbackVariance, mean, variance)
}

// A Channelwise applies a per-channel affine transform, adds a residual input z, and applies an
// activation:
//
//	y = activation(FMA(x − mean[c], scale[c], shift[c]) + z)
//
// It serves for activations, residual additions, and normalisation with known statistics. It is not safe
// for concurrent use.
type Channelwise struct{ plan *norm.ChannelAffine }

// NewChannelwise returns the plan for c channels, with mean and shift 0 and the same scale for
// all channels.
func NewChannelwise(c int, scale float32) *Channelwise {
	return &Channelwise{norm.NewChannelAffine(c, scale)}
}

// Set copies the mean, scale and shift of each channel into the plan.
func (w *Channelwise) Set(mean, scale, shift []float32) { w.plan.SetCoefficients(mean, scale, shift) }

// Forward computes y = activation(affine(x) + z). z is the residual input, or empty if there is none. All
// maps may be channel windows of wider maps. y may be the same memory as x.
func (w *Channelwise) Forward(p *Pool, pixels int, a FusedActivation, x, z, y Maps) {
	w.plan.Forward(p.threadPool(), pixels, a.toInternal(), x.toInternal(), z.toInternal(), y.toInternal())
}

// Backward overwrites the output gradient gy with the gradient of the residual input z. Unless gx is
// empty, it writes the gradient of x to gx, or with add it adds the gradient to gx. gx may be the same
// memory as gy.
func (w *Channelwise) Backward(p *Pool, pixels int, a FusedActivation, x, z, gy, gx Maps, add bool) {
	w.plan.Backward(p.threadPool(), pixels, a.toInternal(), x.toInternal(), z.toInternal(), gy.toInternal(), gx.toInternal(), add)
}

// A Gate multiplies feature maps by a factor for each example n and channel c. It then adds a residual
// input z, and applies an activation:
//
//	y = activation(x·factors[n][c] + z)
//
// It serves squeeze-and-excitation and stochastic depth. The methods derive the number of examples from
// the length of their [N][C] argument. All maps may be channel windows of wider maps. A Gate is not safe
// for concurrent use.
//
// A sum over the pixels of an example is cut into blocks that depend only on the example's shape. Where
// several pixels lie side by side in a row of vectors, each of these positions has its own running sum
// within a block. The running sums are added in order, and then the blocks are added in order.
type Gate struct{ plan *norm.SqueezeExciteGate }

// NewGate returns a Gate for examples with c channels and the given number of pixels.
func NewGate(c, pixels int) *Gate {
	return &Gate{norm.NewSqueezeExciteGate(c, pixels)}
}

// Bytes returns how many bytes of memory the plan holds for n examples.
func (g *Gate) Bytes(n int) int { return g.plan.MemoryBytes(n) }

// Means computes the global average pooling of x: means[n][c] = Σ x / pixels.
func (g *Gate) Means(p *Pool, x Maps, means []float32) {
	g.plan.GlobalAveragePool(p.threadPool(), x.toInternal(), means)
}

// Forward computes y = activation(x·factors + z). z is the residual input, or empty if there is none. y
// may be the same memory as x.
func (g *Gate) Forward(p *Pool, factors []float32, a FusedActivation, x, z, y Maps) {
	g.plan.Forward(p.threadPool(), factors, a.toInternal(), x.toInternal(), z.toInternal(), y.toInternal())
}

// BackwardFactors overwrites the output gradient gy with the gradient of the residual input z. Unless
// gfactors is nil, it then computes the gradient of the factors, gfactors[n][c] = Σ gy·x.
func (g *Gate) BackwardFactors(p *Pool, factors []float32, a FusedActivation, x, z, gy Maps, gfactors []float32) {
	g.plan.BackwardFactors(p.threadPool(), factors, a.toInternal(), x.toInternal(), z.toInternal(), gy.toInternal(), gfactors)
}

// BackwardData computes the gate's input gradient gx = FMA(gy, factors[n][c],
// offsets[n][c]). gy is the gradient that BackwardFactors has left. offsets has
// a value for each example and channel, or is nil for zeros. With add, the
// result is added to gx. gx may be the same memory as gy.
func (g *Gate) BackwardData(p *Pool, factors, offsets []float32, gy Maps, gx Sink, add bool) {
	g.plan.BackwardData(p.threadPool(), factors, offsets, gy.toInternal(), gx.toStripSink(), add)
}

// A LayerNormalisation normalises each pixel over its c channels:
//
//	h = (x − mean) / √(variance + epsilon)
//	y = FMA(h, scale[c], shift[c])
//
// Its sums run over the channels of a pixel. To be bit-identical for every vector width, each sum
// consists of 16 partial sums: channel c belongs to partial sum c mod 16. The partial sums are not cut
// into blocks, and a fixed tree adds them. The variance is computed around the mean, in a second pass
// over the pixel. A LayerNormalisation is not safe for concurrent use.
type LayerNormalisation struct{ plan *norm.LayerNormalisation }

// NewLayerNormalisation plans the normalisation of pixels with c channels.
func NewLayerNormalisation(c int, epsilon float32) *LayerNormalisation {
	return &LayerNormalisation{norm.NewLayerNormalisation(c, epsilon)}
}

// Bytes returns about how much memory the plan holds for micro-batches with the boundaries cuts. pixels
// is the number of pixels of one example.
func (n *LayerNormalisation) Bytes(pixels int, cuts []int) int {
	return n.plan.MemoryBytes(pixels, cuts)
}

// Forward normalises the given number of pixels of x, and writes them to y. x and y may be channel
// windows of wider maps.
func (n *LayerNormalisation) Forward(p *Pool, pixels int, scale, shift []float32, x, y Maps) {
	n.plan.Forward(p.threadPool(), pixels, scale, shift, x.toInternal(), y.toInternal())
}

// Backward computes, with a = gy·scale[c] and means over the channels of a pixel,
//
//	gx        = (a − mean(a) − h·mean(a·h)) / √(variance + epsilon)
//	gscale[c] = Σ gy·h
//	gshift[c] = Σ gy
//
// pixels is the number of pixels of one example. gscale and gshift are summed in float32 within each
// block of a micro-batch's pixels. The blocks are added in order in float64, and the micro-batches in
// the fixed tree of tree.Sum. All maps may be channel windows of wider maps. gx may be the same memory
// as gy.
func (n *LayerNormalisation) Backward(p *Pool, pixels int, cuts []int, scale []float32, x, gy, gx Maps, gscale, gshift []float32) {
	n.plan.Backward(p.threadPool(), pixels, cuts, scale, x.toInternal(), gy.toInternal(), gx.toInternal(), gscale, gshift)
}

// LRN is local response normalisation across channels (Krizhevsky, Sutskever and Hinton,
// "ImageNet classification with deep convolutional neural networks", 2012). As in PyTorch,
// alpha is divided by Size.
type LRN struct {
	Size           int // number of neighbouring channels over which each value is normalised
	Alpha, Beta, K float32
}

// Check returns an error if Size, Alpha, Beta or K is out of range.
func (l LRN) Check() error {
	switch {
	case l.Size < 1:
		return fmt.Errorf("normalisation over %d channels: must be at least 1", l.Size)
	case !(l.Alpha >= 0 && l.Beta >= 0 && l.K > 0):
		return fmt.Errorf("normalisation with alpha %g, beta %g, k %g: want at least 0, at least 0, above 0", l.Alpha, l.Beta, l.K)
	case l.Alpha > math.MaxFloat32 || l.Beta > 16 || l.K > math.MaxFloat32:
		return fmt.Errorf("normalisation with alpha %g, beta %g, k %g: want finite ones, beta at most 16", l.Alpha, l.Beta, l.K)
	}
	return nil
}

// LRNForward computes, for each channel c of each pixel,
//
//	d[c] = K + Alpha/Size · Σ x[j]² over j = c−Size/2 … c+(Size−1)/2
//	y[c] = x[c] / d[c]^Beta
//
// The sum is an FMA chain in the order of j, including zeros for channels that do not exist. d
// is one more FMA. For a Beta of 0.75 the power is √d·√√d. For others it is exp(Beta·log(d))
// in float64, with the functions of fmath.
func LRNForward(p *Pool, l LRN, pixels, c int, x, y Maps) {
	const op = "LRNForward"
	panicOnError(l.Check())
	x.checkSize(op, "x", pixels, c)
	y.checkSize(op, "y", pixels, c)
	norm.RunLRN(p.threadPool(), norm.LRN(l), pixels, c, x.toInternal(), tensor.Maps{}, y.toInternal())
}

// LRNBackward computes, from the input x and the gradient gy, with d and its power as in
// LRNForward,
//
//	r[j]  = gy[j]·(x[j]/d[j]^Beta) / d[j]
//	gx[c] = gy[c]/d[c]^Beta − 2·Alpha·Beta/Size · x[c] · Σ r[j] over j = c−(Size−1)/2 … c+Size/2
//
// The sum starts at +0 and takes j in order, including zeros for channels that do not exist.
// The difference is one FMA of the rounded product of 2·Alpha·Beta/Size and x[c]. gx may be
// gy.
func LRNBackward(p *Pool, l LRN, pixels, c int, x, gy, gx Maps) {
	const op = "LRNBackward"
	panicOnError(l.Check())
	x.checkSize(op, "x", pixels, c)
	gy.checkSize(op, "gy", pixels, c)
	gx.checkSize(op, "gx", pixels, c)
	norm.RunLRN(p.threadPool(), norm.LRN(l), pixels, c, x.toInternal(), gy.toInternal(), gx.toInternal())
}

// MeasureChannels computes the batch statistics of the channels [first, end) of x once, for several
// batch normalisations. Each of the plans must normalise a prefix of x's channels that has at least end
// channels, as the layers of a DenseNet block do. Call it for successive channel ranges from 0 on, with
// the same cuts. Once a plan has the statistics of all its channels, its next Forward does not compute
// them.
func MeasureChannels(p *Pool, plans []*Normalisation, cuts []int, x Maps, first, end int) {
	norm.ComputeSharedBatchMoments(p.threadPool(), plans, func(n *Normalisation) *norm.Normalisation { return n.plan }, cuts, x.toInternal(), first, end)
}
