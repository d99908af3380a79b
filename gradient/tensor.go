package gradient

// A Role says what a tensor is to its layer. The layer declares it; optimizers and
// gradients treat tensors by it.
type Role uint8

// The zero Role means that the layer has declared none.
const (
	Weight    Role = iota + 1 // multiplies inputs
	Bias                      // is added to outputs
	Scale                     // multiplies all values of a channel
	Statistic                 // a running mean or variance: measured, not trained
)

// A Tensor is a part of the vector of parameters. The tensors of a layout follow one
// another without gaps, in canonical order.
type Tensor struct {
	Name string // PyTorch's, such as "0.weight"
	Dims []int  // row-major
	Role Role
	// Factors marks the weights [out][in] of a fully connected layer. Its bias [out]
	// is the next tensor. The gradient of both can travel as factors.
	Factors bool
	// Frozen tensors keep their values during training. A Form has no gradient for them.
	Frozen bool
	// Momentum is the weight of a step's measurement in a Statistic. With 0 all steps count alike.
	Momentum float32
	// LRFactor multiplies the learning rate; 0 means 1.
	LRFactor float32
	// NoDecay exempts the tensor from weight decay.
	NoDecay bool
}

// OfBatches reports whether the tensor belongs to a batch normalisation that measures its
// micro-batches.
func (t Tensor) OfBatches() bool { return t.Role == Statistic && t.Momentum > 0 && !t.Frozen }

// Len is the number of elements.
func (t Tensor) Len() int {
	n := 1
	for _, d := range t.Dims {
		n *= d
	}
	return n
}
