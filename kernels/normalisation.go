package kernels

import (
	"fmt"
	"math"

	"convoy/kernels/internal/norm"
	"convoy/kernels/internal/tensor"
)

// Norm describes a normalisation of examples with C channels and Pixels pixels.
type Norm struct {
	C, Pixels int
	// Groups is 0 for batch normalisation, which measures each channel over a micro-batch.
	// Otherwise it divides the channels, and each group is measured over one example.
	Groups  int
	Epsilon float32 // added to the variance
}

// A Normalisation is the plan of a batch or group normalisation, with the sum and the
// activation that follow it:
//
//	y = activation((x − mean) · scale[c] / √(variance + Epsilon) + shift[c] + z)
//
// Each direction passes twice over a unit, which is a micro-batch or an example: once for the
// sums and once for the result. Pieces of at most 256 terms are summed in float32, and added
// in float64 in their order. A plan serves one caller at a time.
type Normalisation struct{ plan *norm.Normalisation }

// NewNormalisation plans the normalisation s.
func NewNormalisation(s Norm) *Normalisation {
	return &Normalisation{norm.NewNormalisation(norm.Shape(s))}
}

// Bytes returns about how much memory the plan holds for micro-batches with the boundaries cuts.
func (n *Normalisation) Bytes(cuts []int) int { return n.plan.Bytes(cuts) }

// Forward computes y for the micro-batches with the boundaries cuts. scale is [C], or nil for
// ones. z is empty if there is no sum. All maps may be windows.
func (n *Normalisation) Forward(p *Pool, cuts []int, scale, shift []float32, c FusedActivation, x, z, y Maps) {
	n.plan.Forward(p.inner(), cuts, scale, shift, c.inner(), x.inner(), z.inner(), y.inner())
}

// Backward follows a Forward with the same c, x and z. It replaces gy by the gradient of
// z, and writes the gradient of x to gx unless gx is empty. With add it adds the latter to gx.
// gx may be gy.
func (n *Normalisation) Backward(p *Pool, c FusedActivation, x, z, gy, gx Maps, add bool) {
	n.plan.Backward(p.inner(), c.inner(), x.inner(), z.inner(), gy.inner(), gx.inner(), add)
}

// BackwardGiven is Backward for a batch normalisation with frozen running statistics, which forward
// has applied. The gradient of x then depends on no sum, so it passes only once over the maps.
func (n *Normalisation) BackwardGiven(p *Pool, cuts []int, forward *Channelwise, variance []float32, c FusedActivation, x, z, gy, gx Maps, add bool) {
	n.plan.BackwardGiven(p.inner(), cuts, forward.plan, variance, c.inner(), x.inner(), z.inner(), gy.inner(), gx.inner(), add)
}

// Gradients follows Backward or BackwardGiven. It writes the gradients of scale and shift, with the micro-batches
// added as tree.Sum does. gscale may be nil.
func (n *Normalisation) Gradients(gscale, gshift []float32) { n.plan.Gradients(gscale, gshift) }

// Statistics follows the Forward of a batch normalisation. It multiplies the mean and the
// unbiased variance of each micro-batch by its number of examples, and adds the micro-batches
// as tree.Sum does. A single value has no variance: it counts with the assumed one.
func (n *Normalisation) Statistics(assumed, mean, variance []float32) {
	n.plan.Statistics(assumed, mean, variance)
}

// Channelwise is the plan of a function of each value with constants for each channel:
//
//	y = activation(FMA(x − mean[c], scale[c], shift[c]) + z)
//
// It computes activations, residual sums, and normalisation by known statistics. It serves
// one caller at a time.
type Channelwise struct{ plan *norm.Channelwise }

// NewChannelwise returns the plan for c channels, with mean and shift 0 and the same scale for
// all channels.
func NewChannelwise(c int, scale float32) *Channelwise {
	return &Channelwise{norm.NewChannelwise(c, scale)}
}

// Set copies the constants of the channels into the plan.
func (w *Channelwise) Set(mean, scale, shift []float32) { w.plan.Set(mean, scale, shift) }

// Forward computes y. z is empty if there is no sum. All maps may be windows, and y may be x.
func (w *Channelwise) Forward(p *Pool, pixels int, c FusedActivation, x, z, y Maps) {
	w.plan.Forward(p.inner(), pixels, c.inner(), x.inner(), z.inner(), y.inner())
}

// Backward replaces gy by the gradient of z, and writes the gradient of x to gx unless gx is
// empty. With add it adds the latter to gx. gx may be gy.
func (w *Channelwise) Backward(p *Pool, pixels int, c FusedActivation, x, z, gy, gx Maps, add bool) {
	w.plan.Backward(p.inner(), pixels, c.inner(), x.inner(), z.inner(), gy.inner(), gx.inner(), add)
}

// A Gate is the plan of a product of maps with a factor for each example n and channel c:
//
//	y = activation(x·factors[n][c] + z)
//
// It serves squeeze-and-excitation and stochastic depth. The length of an argument [N][C] gives the
// number of examples. All maps may be windows. It serves one caller at a time.
//
// A sum over the pixels of an example is cut into pieces that follow from its geometry. Within a
// piece, each of the pixels that lie side by side in a row of vectors has its own chain. These
// chains are added in order, and then the pieces.
type Gate struct{ plan *norm.Gate }

// NewGate returns the plan for examples with c channels and some pixels.
func NewGate(c, pixels int) *Gate {
	return &Gate{norm.NewGate(c, pixels)}
}

// Bytes returns how many bytes of memory the plan holds for n examples.
func (g *Gate) Bytes(n int) int { return g.plan.Bytes(n) }

// Means computes means[n][c] = Σ x / pixels.
func (g *Gate) Means(p *Pool, x Maps, means []float32) { g.plan.Means(p.inner(), x.inner(), means) }

// Forward computes y. z is empty if there is no sum. y may be x.
func (g *Gate) Forward(p *Pool, factors []float32, a FusedActivation, x, z, y Maps) {
	g.plan.Forward(p.inner(), factors, a.inner(), x.inner(), z.inner(), y.inner())
}

// BackwardFactors replaces gy by the gradient of z. Unless gfactors is nil, it then computes
// gfactors[n][c] = Σ gy·x.
func (g *Gate) BackwardFactors(p *Pool, factors []float32, a FusedActivation, x, z, gy Maps, gfactors []float32) {
	g.plan.BackwardFactors(p.inner(), factors, a.inner(), x.inner(), z.inner(), gy.inner(), gfactors)
}

// BackwardData computes gx = FMA(gy, factors[n][c], lifts[n][c]) from the gradient of z. With add it
// adds that to gx. lifts is nil for zeros. gx may be gy.
func (g *Gate) BackwardData(p *Pool, factors, lifts []float32, gy Maps, gx Sink, add bool) {
	g.plan.BackwardData(p.inner(), factors, lifts, gy.inner(), gx.inner(), add)
}

// A LayerNormalisation is the plan of a normalisation of each pixel over its c channels:
//
//	h = (x − mean) / √(variance + epsilon)
//	y = FMA(h, scale[c], shift[c])
//
// Its sums run along a pixel. To have the same bits with vectors of any width, each is 16 sums:
// channel c belongs to sum c mod 16. These are uncut chains, and a fixed tree adds them.
// The variance is measured around the mean, in a second pass over the pixel.
// A plan serves one caller at a time.
type LayerNormalisation struct{ plan *norm.LayerNormalisation }

// NewLayerNormalisation plans the normalisation of pixels with c channels.
func NewLayerNormalisation(c int, epsilon float32) *LayerNormalisation {
	return &LayerNormalisation{norm.NewLayerNormalisation(c, epsilon)}
}

// Bytes returns about how much memory the plan holds for micro-batches with the boundaries cuts.
// Each example has that many pixels.
func (n *LayerNormalisation) Bytes(pixels int, cuts []int) int { return n.plan.Bytes(pixels, cuts) }

// Forward computes y for that many pixels. Both maps may be windows.
func (n *LayerNormalisation) Forward(p *Pool, pixels int, scale, shift []float32, x, y Maps) {
	n.plan.Forward(p.inner(), pixels, scale, shift, x.inner(), y.inner())
}

// Backward computes, with a = gy·scale[c] and means over the channels of a pixel,
//
//	gx        = (a − mean(a) − h·mean(a·h)) / √(variance + epsilon)
//	gscale[c] = Σ gy·h
//	gshift[c] = Σ gy
//
// Each example has the given number of pixels. The last two sums are in float32 within a piece of
// a micro-batch's pixels. The pieces are added in float64 in their order, and the micro-batches
// as tree.Sum does. All maps may be windows, and gx may be gy.
func (n *LayerNormalisation) Backward(p *Pool, pixels int, cuts []int, scale []float32, x, gy, gx Maps, gscale, gshift []float32) {
	n.plan.Backward(p.inner(), pixels, cuts, scale, x.inner(), gy.inner(), gx.inner(), gscale, gshift)
}

// LRN is local response normalisation across channels (Krizhevsky, Sutskever and Hinton,
// "ImageNet classification with deep convolutional neural networks", 2012). As in PyTorch,
// alpha is divided by Size.
type LRN struct {
	Size           int // channels in each sum
	Alpha, Beta, K float32
}

// Check returns an error if a number is out of its range.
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
	must(l.Check())
	x.check(op, "x", pixels, c)
	y.check(op, "y", pixels, c)
	norm.RunLRN(p.inner(), norm.LRN(l), pixels, c, x.inner(), tensor.Maps{}, y.inner())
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
	must(l.Check())
	x.check(op, "x", pixels, c)
	gy.check(op, "gy", pixels, c)
	gx.check(op, "gx", pixels, c)
	norm.RunLRN(p.inner(), norm.LRN(l), pixels, c, x.inner(), gy.inner(), gx.inner())
}
