package nn

import (
	"errors"
	"fmt"

	"convoy/gradient"
	"convoy/kernels"
)

// Shape is the shape of one example between two layers: channels, height and width. A
// flat vector of n values is n×1×1.
type Shape struct{ C, H, W int }

// Len returns the number of values in one example of this shape: C·H·W.
func (s Shape) Len() int { return s.C * s.H * s.W }

func (s Shape) String() string { return fmt.Sprintf("%d×%d×%d", s.C, s.H, s.W) }

// numPixels returns H·W, the number of values in one channel.
func (s Shape) numPixels() int { return s.H * s.W }

// A Layer is a stateless description of a part of a neural network, such as a
// convolution or a residual block. It holds settings, but no parameters or
// buffers.
type Layer interface {
	// buildOp returns the operator that computes the layer for inputs of shape
	// in. It allocates the layer's parameters from the builder b, in PyTorch's
	// order.
	buildOp(b *opBuilder, in Shape) (operator, error)
	// typeName returns the layer's type as a job file writes it, such as
	// "conv".
	typeName() string
	// String returns the layer's type and settings, for error messages and
	// model summaries.
	String() string
}

// A Tensor describes one named parameter tensor. Its values are the elements
// [Offset, Offset+Len) of the network's flat parameter vector.
type Tensor struct {
	// Name is the tensor's name as in a PyTorch state dict, such as "0.weight".
	Name string
	// Dims are the tensor's dimensions in row-major order. Weights are
	// [out][in][height][width] or [out][in].
	Dims        []int
	Offset, Len int
	Role        gradient.Role
	// Factors marks the weights of a fully connected layer whose gradient can
	// be sent as factors: each example's input and output gradient, instead of
	// the sum of their outer products. See gradient.Tensor.
	Factors bool
	// Frozen is true if training does not change the tensor.
	Frozen bool
	// Momentum applies to a tensor of running statistics, such as a BatchNorm's
	// running mean. It is the weight of each training step's statistics in the
	// moving average.
	Momentum float32
	// Sketchable marks weights whose gradient can be sent as a low-rank sketch.
	// See gradient.Tensor.
	Sketchable bool
}

// Info describes one layer in a model summary: its name, output shape, size and
// cost.
type Info struct {
	// Name is the layer's path in the network, such as "3.1". It is the prefix
	// of the names of the layer's tensors.
	Name string
	// Type is the layer's type as a job file writes it, such as conv, relu or
	// maxpool.
	Type string
	// Layer is the layer's type and settings as text, such as "Conv 64, kernel
	// 3×3".
	Layer string
	Out   Shape
	// Depth is the number of blocks around the layer that have an entry of
	// their own, such as residual blocks. That entry follows the block's layers.
	Depth int
	// Params is the number of the layer's parameters, not counting running
	// statistics.
	Params int
	// Fixed is the number of the layer's constants that are not trained, such
	// as the class centres of an RBF layer.
	Fixed int
	// MACs is the number of multiply-adds in the layer's forward pass for one
	// example.
	MACs int
	// Conv is the layer's convolution geometry. It is nil unless the layer is a
	// convolution.
	Conv *kernels.Conv
	// Linear holds the layer's numbers of inputs and outputs. It is nil unless
	// the layer is fully connected.
	Linear *kernels.Linear
	// Stages is non-nil if this layer begins a series of convolutions that are
	// vectorised across images, with one image in each SIMD lane. It lists each
	// of those convolutions with its activation and pooling.
	Stages []kernels.LaneStage
	// Algorithm names the algorithm that computes the layer. The value "fused"
	// means that the previous layer's operator computes this layer too.
	Algorithm string
	// Auxiliary is true if the layer belongs to an auxiliary classifier, which
	// runs only in training.
	Auxiliary bool
	// Sparse is true if the layer is a convolution with a connection table,
	// which connects each output channel to its own subset of the input
	// channels.
	Sparse bool
	// ReceptiveField is the side, in pixels, of the square of the input image
	// that one output value of the layer depends on, padding included. Stride
	// is the distance in input pixels between the squares of neighbouring
	// output values. For a flat vector, both describe the whole feature maps
	// before the vector. If height and width differ, both fields hold the
	// larger number.
	ReceptiveField, Stride int
}

// algorithmFused is the Info.Algorithm of a layer that is fused with a
// neighbouring layer, so that no separate output is stored for it.
const algorithmFused = "fused"

// Options choose the algorithms, the precision and the loss of a network. They
// change floating-point rounding, so they are part of a job's recipe: the
// settings that determine the trained model.
type Options struct {
	// Direct restricts convolutions to the direct algorithm. It rules out
	// faster algorithms such as Winograd's.
	Direct bool
	// Int16 computes 1×1 convolutions in 16-bit integers wherever no backward
	// pass reaches them: in frozen first layers, in evaluations and in
	// inference. Convolutions directly before a BatchNorm stay in float32.
	Int16 bool
	// Mixed enables mixed precision: layers whose shapes benefit multiply
	// 16-bit integers, in both the forward and the backward pass. Parameters,
	// feature maps and gradients stay in float32. Mixed overrides Int16.
	Mixed bool
	// Loss is the loss function to train with. Nil selects Discriminative if
	// the network ends in an RBF layer, and CrossEntropy otherwise.
	Loss Loss
	// Freezable makes the first layers use the same kernels as in a network
	// with frozen layers. Evaluation results are then bit-identical before and
	// after Net.Freeze.
	Freezable bool
}

// A Net is a neural network whose layers are bound to an input shape. It knows
// the layout of the flat parameter vector, but holds no parameter values and no
// buffers. A Net does not change after Build, so goroutines may share it. Use a
// Pass to train or evaluate it, and an Inference to predict.
type Net struct {
	layers               Chain
	options              Options
	inShape, outShape    Shape
	tensors              []tensorWithInit
	layerSummaries       []*Info
	enabledGraphRewrites []*graphRewrite
	numParams            int
	// frozenLayerNames is the set of the names of the network's frozen layers
	// and frozen running statistics.
	frozenLayerNames map[string]bool
	loss             Loss
	computeLoss      lossFunc
	// placement is the device on which the network computes, or nil for the CPU.
	placement *placement
}

// Build returns the network that applies the model's layers to inputs of shape
// inShape. The model must end in a flat vector with one value for each class.
// If shapes do not match, the error names the layer and the shapes.
func Build(model Chain, inShape Shape, o Options) (*Net, error) {
	return buildNet(model, inShape, o, nil)
}

// buildNet is like Build, but freezes the layers and running statistics that
// are named in frozenLayerNames.
func buildNet(model Chain, in Shape, o Options, frozenLayerNames map[string]bool) (*Net, error) {
	if in.C < 1 || in.H < 1 || in.W < 1 {
		return nil, fmt.Errorf("network input %v (channels × height × width): each must be at least 1", in)
	}
	b := newOpBuilder(o, frozenLayerNames)
	op, err := model.buildChain(b, in)
	if err != nil {
		return nil, err
	}
	out := op.outShape()
	if out.H != 1 || out.W != 1 {
		return nil, fmt.Errorf("the network ends in %v: end it with GlobalAvgPool, or Flatten and Linear, so that there is one value for each class", out)
	}
	if b.numTrainableParams == 0 {
		return nil, errors.New("the network has no parameters: add a Conv or Linear layer")
	}
	for _, a := range b.auxiliaryClassifierOps {
		if err := a.checkOutputShape(out); err != nil {
			return nil, err
		}
	}
	n := &Net{layers: model, options: o, inShape: in, outShape: out, tensors: b.tensors, layerSummaries: b.layerSummaries, numParams: b.numParams, frozenLayerNames: b.frozenLayerNames, enabledGraphRewrites: allRewrites}
	// The graph rewrites also record the algorithm of each fused layer in
	// layerSummaries.
	n.applyRewrites(op, forTraining)
	if n.loss, n.computeLoss, err = buildLossOrDefault(o.Loss, op.lastOp()); err != nil {
		return nil, err
	}
	return n, n.checkUniqueTensorNames()
}

// checkUniqueTensorNames returns an error if two parameter tensors have the
// same name. That can happen if the user gives two Named layers the same name.
func (n *Net) checkUniqueTensorNames() error {
	seen := map[string]bool{}
	for _, t := range n.tensors {
		if seen[t.Name] {
			return fmt.Errorf("the network has two tensors %s: give its layers different names", t.Name)
		}
		seen[t.Name] = true
	}
	return nil
}

// Input returns the shape of one input example of the network.
func (n *Net) Input() Shape { return n.inShape }

// Classes returns the number of the network's outputs for one example: one for
// each class or regression target.
func (n *Net) Classes() int { return n.outShape.C }

// Loss returns the loss that the network is trained with.
func (n *Net) Loss() Loss { return n.loss }

// NumParams returns the length of the network's flat parameter vector,
// including running statistics such as BatchNorm's means and variances.
func (n *Net) NumParams() int { return n.numParams }

// NumStatistics returns how many elements of the vector of parameters are running means and
// variances. Papers and PyTorch do not count them as parameters.
func (n *Net) NumStatistics() int {
	statistics := n.numParams
	for _, i := range n.layerSummaries {
		statistics -= i.Params
	}
	return statistics
}

// Tensors lists the network's parameter tensors in the order of the flat
// parameter vector. The tensors cover that vector without gaps.
func (n *Net) Tensors() []Tensor {
	list := make([]Tensor, len(n.tensors))
	for i, p := range n.tensors {
		list[i] = p.Tensor
	}
	return list
}

// Layers returns a summary entry for each of the network's layers, in order.
// Consecutive layers with the same name share one entry.
func (n *Net) Layers() (list []Info) {
	for _, i := range n.layerSummaries {
		if last := len(list) - 1; last >= 0 && list[last].Name == i.Name {
			list[last].mergeNextLayer(*i)
		} else {
			list = append(list, *i)
		}
	}
	return list
}

// MACs returns the multiply-adds of one example's forward pass during training, in
// convolutions and fully connected layers.
func (n *Net) MACs() int { return totalMACs(n.layerSummaries) }

// IntegerShare returns the fraction, from 0 to 1, of the network's
// multiply-adds that belongs to layers which use 16-bit integers under
// Options.Mixed. The result does not depend on whether that option is set.
func (n *Net) IntegerShare() float64 {
	macs := 0
	for _, i := range n.layerSummaries {
		if i.Conv == nil {
			continue
		}
		if forward, _, _ := kernels.NewMixedConvolution(*i.Conv, n.options.Direct).Integers(); forward {
			macs += i.MACs
		}
	}
	return float64(macs) / float64(max(n.MACs(), 1))
}

func totalMACs(infos []*Info) (total int) {
	for _, i := range infos {
		total += i.MACs
	}
	return total
}
