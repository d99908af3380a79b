package optim

import (
	"math"

	"convoy/gradient"
	"convoy/job"
	"convoy/kernels"
)

// adaptiveLRHyperparameters holds the hyperparameters that Adagrad, Adadelta and RMSprop
// share. These optimizers divide the gradient by the square root of its
// accumulated squares, without bias correction. In their formulas, g =
// clip·grad + weight_decay·p.
type adaptiveLRHyperparameters struct {
	// squareAvgDecay is the decay rate of the moving average of squared
	// gradients (RMSprop's alpha, Adadelta's rho). epsilon keeps the update's
	// denominator above zero.
	squareAvgDecay, epsilon float32
	weightDecay, clipNorm   float32
	decayWeightsOnly        bool
}

func newAdaptiveLRHyperparameters(o job.Optimizer) adaptiveLRHyperparameters {
	a := adaptiveLRHyperparameters{weightDecay: o.WeightDecay, clipNorm: o.ClipNorm, decayWeightsOnly: !o.DecayBiases}
	_, a.squareAvgDecay, a.epsilon = o.Moments()
	return a
}

func (a adaptiveLRHyperparameters) MaxNorm() float32 { return a.clipNorm }

func (a adaptiveLRHyperparameters) At(s Step, role gradient.Role) kernels.Scalars {
	return commonStepHyperparameters(s, role, a.weightDecay, a.decayWeightsOnly)
}

// adagrad is torch.optim.Adagrad (Duchi, Hazan and Singer, 2011):
//
//	sum = sum + g²
//	p = p − lr·g/(√sum + epsilon)
type adagrad struct{ adaptiveLRHyperparameters }

func (adagrad) Slots() []string { return []string{"sum"} }

func (o adagrad) Update(b *kernels.Block) {
	for row := range b.Rows {
		p, sum := b.Row(b.Params, row), b.Row(b.Slots[0], row)
		for i, g := range b.Gradient(row) {
			g = scaledGradWithWeightDecay(b, g, p[i])
			sum[i] += float32(g * g)
			p[i] -= b.LR * g / (sqrt32(sum[i]) + o.epsilon)
		}
	}
}

// adadelta is the update rule of torch.optim.Adadelta (Zeiler, 2012). See
// kernels.Adadelta for the formulas.
type adadelta struct{ adaptiveLRHyperparameters }

func (adadelta) Slots() []string { return []string{"square_avg", "acc_delta"} }

func (o adadelta) Update(b *kernels.Block) { kernels.Adadelta(b, o.squareAvgDecay, o.epsilon) }

// rmsprop is the update rule of torch.optim.RMSprop (Tieleman and Hinton,
// 2012):
//
//	buffer = momentum·buffer + g/(√(v − m²) + epsilon)
//	p = p − lr·buffer
//
// v is the moving average of the squared gradient g². m is the moving average
// of g for centered RMSprop, and 0 otherwise.
type rmsprop struct {
	adaptiveLRHyperparameters
	momentum float32
	centered bool
}

// Slots returns the names of RMSprop's state vectors. The momentum buffer comes
// last, so that the other vectors have the same indices for a parameter group
// without momentum.
func (o rmsprop) Slots() []string {
	slots := []string{"square_avg"}
	if o.centered {
		slots = append(slots, "grad_avg")
	}
	if o.momentum != 0 {
		slots = append(slots, "momentum_buffer")
	}
	return slots
}

func (o rmsprop) Update(b *kernels.Block) {
	for row := range b.Rows {
		p, v, rest := b.Row(b.Params, row), b.Row(b.Slots[0], row), b.Slots[1:]
		var m, buffer []float32
		if o.centered {
			m, rest = b.Row(rest[0], row), rest[1:]
		}
		if o.momentum != 0 {
			buffer = b.Row(rest[0], row)
		}
		for i, g := range b.Gradient(row) {
			g = scaledGradWithWeightDecay(b, g, p[i])
			variance := updateMovingAverage(&v[i], float32(g*g), o.squareAvgDecay)
			if m != nil {
				mean := updateMovingAverage(&m[i], g, o.squareAvgDecay)
				variance = max(0, variance-float32(mean*mean))
			}
			g /= sqrt32(variance) + o.epsilon
			if buffer != nil {
				g += float32(o.momentum * buffer[i])
				buffer[i] = flushTinyToZero(g)
			}
			p[i] -= float32(b.LR * g)
		}
	}
}

// scaledGradWithWeightDecay multiplies one gradient element by the clip factor,
// and adds the L2 weight decay of its parameter p.
func scaledGradWithWeightDecay(b *kernels.Block, grad, p float32) float32 {
	return float32(b.Scale*grad) + float32(b.Decay*p)
}

// updateMovingAverage adds the sample x to an exponential moving average with
// the given decay rate, and returns the new average.
func updateMovingAverage(average *float32, x, decay float32) float32 {
	x = *average + float32((1-decay)*(x-*average))
	*average = flushTinyToZero(x)
	return x
}

// flushTinyToZero returns 0 if the magnitude of x is below 2⁻¹⁰⁰, and x
// otherwise. Without it, the optimizer state of a dead unit would decay into
// subnormal numbers, which some processors multiply very slowly.
func flushTinyToZero(x float32) float32 {
	bits := math.Float32bits(x)
	if bits<<1 < (127-100)<<24 {
		bits = 0
	}
	return math.Float32frombits(bits)
}

func sqrt32(x float32) float32 { return float32(math.Sqrt(float64(x))) }
