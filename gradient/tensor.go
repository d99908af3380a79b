package gradient

// A Role classifies a parameter tensor as a weight, a bias, a scale or a
// running statistic. Each layer declares the roles of its tensors. Optimizers
// and gradient layouts treat a tensor according to its role.
type Role uint8

// These are the roles of parameter tensors. The zero Role means that the layer
// has not declared a role.
const (
	// Weight is the role of a tensor that multiplies a layer's inputs, such as
	// a convolution kernel.
	Weight Role = iota + 1
	// Bias is the role of a tensor that is added to a layer's outputs.
	Bias
	// Scale is the role of a per-channel multiplier, such as batch
	// normalisation's gamma.
	Scale
	// Statistic is the role of a running mean or variance, which is measured
	// from the data and not trained by gradient descent.
	Statistic
)

// A Tensor describes one named tensor within a network's flat parameter vector.
// A layout is a slice of Tensors, which follow one another in the vector
// without gaps, in canonical order.
type Tensor struct {
	// Name is the tensor's key in a PyTorch state_dict, such as "0.weight".
	Name string
	// Dims is the tensor's shape. The elements are stored in row-major order.
	Dims []int
	Role Role
	// Factors marks the weights [out][in] of a fully connected layer, whose
	// bias [out] is the next tensor. The gradient of both tensors may be sent
	// as factors: each example's input and output gradient, instead of their
	// product.
	Factors bool
	// Frozen is true if training does not change the tensor. Gradient vectors
	// have no elements for frozen tensors.
	Frozen bool
	// Momentum applies to a running mean or variance: it is the weight of each
	// step's measurement in the running average. With 0, all steps have equal
	// weight.
	Momentum float32
	// LRFactor multiplies the learning rate for this tensor. 0 means 1.
	LRFactor float32
	// NoDecay exempts the tensor from weight decay.
	NoDecay bool
	// Sketchable marks the weights of a layer that can compute a low-rank sketch
	// of their gradient: a fully connected layer, or an ordinary convolution with
	// more than a few input channels.
	Sketchable bool
}

// OfBatches reports whether the tensor is a running mean or variance of a batch
// normalisation layer that is in training mode, and so computes statistics over
// each micro-batch.
func (t Tensor) OfBatches() bool { return t.Role == Statistic && t.Momentum > 0 && !t.Frozen }

// Len returns the number of elements in the tensor.
func (t Tensor) Len() int {
	n := 1
	for _, d := range t.Dims {
		n *= d
	}
	return n
}
