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

// Len is the number of values.
func (s Shape) Len() int { return s.C * s.H * s.W }

func (s Shape) String() string { return fmt.Sprintf("%d×%d×%d", s.C, s.H, s.W) }

// numPixels is the number of values of one channel.
func (s Shape) numPixels() int { return s.H * s.W }

// Layer describes a part of a network.
type Layer interface {
	// buildOp makes the operator for inputs of shape in. It takes the layer's parameters
	// from b, in PyTorch's order.
	buildOp(b *opBuilder, in Shape) (operator, error)
	// typeName returns the type that a job file uses.
	typeName() string
	// String returns the type and the settings, for errors and summaries.
	String() string
}

// Tensor is a window of the flat vector of parameters.
type Tensor struct {
	Name        string // as PyTorch names it: "0.weight"
	Dims        []int  // row-major; weights are [out][in][height][width] or [out][in]
	Offset, Len int
	Role        gradient.Role
	Factors     bool    // see gradient.Tensor
	Frozen      bool    // training does not change it
	Momentum    float32 // for a running statistic: the weight of each step's measurement
}

// Info describes one layer in a summary.
type Info struct {
	Name      string // its place, as in the names of its tensors
	Type      string // as in a job file: conv, relu, maxpool
	Layer     string // the type with its settings
	Out       Shape
	Params    int                 // without statistics
	Fixed     int                 // constants that are not trained, such as codes
	MACs      int                 // multiply-adds of one example's forward pass
	Conv      *kernels.Conv       // nil unless the layer is a convolution
	Linear    *kernels.Linear     // nil unless the layer is fully connected
	Stages    []kernels.LaneStage // if layers from this one on run in the lanes
	Algorithm string              // "fused": computed with the previous layer
	Auxiliary bool                // part of an auxiliary classifier
	Sparse    bool                // a connection table gives each output its own subset of the inputs
	// ReceptiveField is the side of the square of input pixels that a value depends on,
	// padding included. Stride is how many pixels apart the squares of neighbouring
	// values are. For a flat vector both belong to the whole image before it. If height and
	// width differ, both are the larger number.
	ReceptiveField, Stride int
}

// algorithmFused is the Algorithm of a layer that has no output in memory.
const algorithmFused = "fused"

// Options choose how a network is computed. They are part of the recipe, because they
// round differently.
type Options struct {
	Direct bool // use only direct convolution
	// Int16 computes 1×1 convolutions in 16-bit integers wherever no gradient reaches them: in frozen
	// first layers, in evaluations and in inference. It leaves out those before a BatchNorm.
	Int16 bool
	// Mixed multiplies 16-bit integers in all passes, forward and backward, in the layers whose shapes
	// gain from that. Parameters, feature maps and gradients stay in float32. It overrides Int16.
	Mixed bool
	Loss  Loss // nil: the default for the network's last layer
	// Freezable computes the first layers as in a network with frozen layers, so that it
	// evaluates to the same bits before and after Freeze.
	Freezable bool
}

// Net is a network bound to the shape of its input. It has no parameters and no buffers,
// so goroutines may share it.
type Net struct {
	model             Chain
	options           Options
	inShape, outShape Shape
	tensors           []tensorWithInit
	layerInfos        []*Info
	rewrites          []*graphRewrite
	numParams         int
	frozenNames       map[string]bool // the set of frozen layers, by name
	loss              Loss
	computeLoss       lossFunc
}

// Build binds a model to inputs of a shape. The model must end in a flat vector with one
// value for each class. An error names the layer and the shapes that do not fit.
func Build(model Chain, in Shape, o Options) (*Net, error) {
	return buildNet(model, in, o, nil)
}

// buildNet is Build with frozen layers.
func buildNet(model Chain, in Shape, o Options, frozen map[string]bool) (*Net, error) {
	if in.C < 1 || in.H < 1 || in.W < 1 {
		return nil, fmt.Errorf("network input %v (channels × height × width): each must be at least 1", in)
	}
	b := newOpBuilder(o, frozen)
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
	for _, a := range b.auxiliaryOps {
		if err := a.checkOutputShape(out); err != nil {
			return nil, err
		}
	}
	n := &Net{model: model, options: o, inShape: in, outShape: out, tensors: b.tensors, layerInfos: b.layerInfos, numParams: b.numParams, frozenNames: b.frozenNames, rewrites: allRewrites}
	n.applyRewrites(op, forTraining) // which completes the infos
	if n.loss, n.computeLoss, err = buildLossOrDefault(o.Loss, op.lastOp()); err != nil {
		return nil, err
	}
	return n, n.checkUniqueTensorNames()
}

// checkUniqueTensorNames returns an error if two tensors have the same name, which Named can cause.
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

// Input returns the shape of one example.
func (n *Net) Input() Shape { return n.inShape }

// Classes returns the number of outputs.
func (n *Net) Classes() int { return n.outShape.C }

// Loss returns the loss that the network is trained with.
func (n *Net) Loss() Loss { return n.loss }

// NumParams returns the length of the vector of parameters, statistics included.
func (n *Net) NumParams() int { return n.numParams }

// NumStatistics returns how many elements of the vector of parameters are running means and
// variances. Papers and PyTorch do not count them as parameters.
func (n *Net) NumStatistics() int {
	statistics := n.numParams
	for _, i := range n.layerInfos {
		statistics -= i.Params
	}
	return statistics
}

// Tensors lists the windows of the vector of parameters in canonical order; they
// cover it without gaps.
func (n *Net) Tensors() []Tensor {
	list := make([]Tensor, len(n.tensors))
	for i, p := range n.tensors {
		list[i] = p.Tensor
	}
	return list
}

// Layers describes the network's layers in order.
func (n *Net) Layers() (list []Info) {
	for _, i := range n.layerInfos {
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
func (n *Net) MACs() int { return totalMACs(n.layerInfos) }

// IntegerShare returns the share of MACs, from 0 to 1, of the layers that multiply integers with
// Options.Mixed. It does not depend on whether the network has that option.
func (n *Net) IntegerShare() float64 {
	macs := 0
	for _, i := range n.layerInfos {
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
