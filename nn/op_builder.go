package nn

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"convoy/gradient"
)

// An opBuilder holds the state of one walk over a network's layers that builds
// their operators. It assigns each parameter tensor its range in the flat
// parameter vector, and collects the entries of the model summary. One
// goroutine uses it, and visits the layers in PyTorch's parameter order.
type opBuilder struct {
	options Options
	// layerNamePath holds the parts of the name of the layer being built,
	// beginning with the outermost enclosing layer.
	layerNamePath []string
	// nestingDepth is the number of layer chains that enclose the layer being
	// built.
	nestingDepth int
	// needsInputGrad is true if the layer being built must compute its input
	// gradient, because a trainable layer precedes it.
	needsInputGrad bool
	// receptiveField is the receptive field of the input of the layer being
	// built.
	receptiveField receptiveField
	// frozenLayerNames is the set of the names of frozen layers and frozen
	// running statistics.
	frozenLayerNames map[string]bool

	tensors []tensorWithInit
	// layerSummaries holds one model-summary entry for each layer built so far,
	// even if several layers share a name.
	layerSummaries         []*Info
	auxiliaryClassifierOps []*auxiliaryClassifierOp
	numParams              int
	// numTrainableParams counts the parameters allocated so far that are
	// neither frozen nor running statistics.
	numTrainableParams int
	// numRunningStatElements counts the elements of the parameter vector allocated so
	// far that are running means or variances.
	numRunningStatElements int
	// dropoutRandomWordsPerExample counts the 32-bit random numbers per example that the
	// dropout layers built so far consume.
	dropoutRandomWordsPerExample int
	// innerChains collects the operator chains nested in the layer being built,
	// such as the branches of a residual block.
	innerChains []*opChain
}

func newOpBuilder(o Options, frozenLayerNames map[string]bool) *opBuilder {
	b := &opBuilder{options: o, receptiveField: singlePixelReceptiveField, frozenLayerNames: map[string]bool{}}
	maps.Copy(b.frozenLayerNames, frozenLayerNames)
	return b
}

// A tensorWithInit is a parameter tensor together with the initializer that
// generates its initial values.
type tensorWithInit struct {
	Tensor
	init initializer
}

// A paramRange locates a layer's tensor as the elements [start, end) of the
// flat parameter vector or gradient vector. It is empty for a tensor that the
// layer does not have.
type paramRange struct {
	start, end int
	frozen     bool
}

func (pr paramRange) size() int { return pr.end - pr.start }

// slice returns the tensor's elements of the flat vector v. It returns nil if
// the range is empty, as for the bias of a layer without bias.
func (pr paramRange) slice(v []float32) []float32 {
	if pr.size() == 0 {
		return nil
	}
	return v[pr.start:pr.end:pr.end]
}

// addParamTensor allocates the next range of the flat parameter vector to a tensor of
// the layer being built.
func (b *opBuilder) addParamTensor(name string, role gradient.Role, init initializer, dims ...int) paramRange {
	n := gradient.Tensor{Dims: dims}.Len()
	w := paramRange{b.numParams, b.numParams + n, b.frozenLayerNames[b.layerName()]}
	if role == gradient.Statistic {
		w.frozen = b.frozenLayerNames[b.layerName()+"."+name]
	} else if !w.frozen {
		b.numTrainableParams += n
	}
	b.numParams = w.end
	b.tensors = append(b.tensors, tensorWithInit{
		Tensor: Tensor{Name: b.layerName() + "." + name, Dims: dims, Role: role, Offset: w.start, Len: n, Frozen: w.frozen},
		init:   init,
	})
	return w
}

// addLinearWeights allocates the weights [out][in] of a fully connected layer.
// Unless they are frozen, it marks their gradient as one that can be sent as
// factors: each example's input and output gradient. The bias [out] must be the
// next tensor that is allocated.
func (b *opBuilder) addLinearWeights(init initializer, out, in int) paramRange {
	w := b.addParamTensor("weight", gradient.Weight, init, out, in)
	b.tensors[len(b.tensors)-1].Factors = !w.frozen
	return w
}

// addRunningStatTensor allocates a tensor of n running statistics, such as a
// BatchNorm's running mean, in the flat parameter vector.
func (b *opBuilder) addRunningStatTensor(name string, initial float64, momentum float32, n int) paramRange {
	w := b.addParamTensor(name, gradient.Statistic, initializer{constantOrSpread: initial}, n)
	b.tensors[len(b.tensors)-1].Momentum = momentum
	b.numRunningStatElements += n
	return w
}

// layerName returns the name of the layer being built: the parts of
// layerNamePath, joined by dots. A part that begins with a slash is absolute
// and discards the parts before it (see Named).
func (b *opBuilder) layerName() string {
	name := "." + strings.Join(b.layerNamePath, ".")
	if full := strings.LastIndex(name, "./"); full >= 0 {
		return name[full+2:]
	}
	return name[1:]
}

// withNameScope calls f with name appended to the current layer path, so that
// name prefixes all layers that f builds.
func (b *opBuilder) withNameScope(name string, f func() error) error {
	b.layerNamePath = append(b.layerNamePath, name)
	defer func() { b.layerNamePath = b.layerNamePath[:len(b.layerNamePath)-1] }()
	return f()
}

// A compositeLayer is a layer that consists of other layers, such as a residual
// block. The model summary lists its inner layers. If it adds, multiplies or
// concatenates their outputs, an entry for the block's own output follows them.
type compositeLayer interface{ isCompositeLayer() }

// buildNode builds the operator of layer l for inputs of shape in, and wraps it
// in a node for an operator chain. The current layer path is the layer's name.
func (b *opBuilder) buildNode(l Layer, in Shape) (*opNode, error) {
	before := *b
	b.innerChains = nil
	op, err := l.buildOp(b, in)
	_, isComposite := l.(compositeLayer)
	switch {
	case err != nil && isComposite:
		return nil, err // The error already names the inner layer that failed.
	case err != nil:
		return nil, fmt.Errorf("layer %s (%s), input %v: %w", b.layerName(), l, in, err)
	}
	info, requiresGrad := &Info{Name: b.layerName(), Type: l.typeName()}, b.numTrainableParams > before.numTrainableParams
	if !isComposite {
		info = b.addOpToSummary(l, op, b.numParams-before.numParams-(b.numRunningStatElements-before.numRunningStatElements))
		b.needsInputGrad = b.needsInputGrad || requiresGrad
	} else if own := b.layerSummaries[len(before.layerSummaries):]; own[len(own)-1].Name == info.Name {
		for _, inner := range own[:len(own)-1] {
			inner.Depth++
		}
	}
	_, isAuxiliary := l.(Auxiliary)
	hasWeights := slices.ContainsFunc(b.tensors[len(before.tensors):], func(p tensorWithInit) bool { return p.Role == gradient.Weight })
	updatesRunningStats := slices.ContainsFunc(b.tensors[len(before.tensors):], func(p tensorWithInit) bool { return p.Role == gradient.Statistic && !p.Frozen })
	node := &opNode{
		op: op, firstSourceLayer: l, layerSummaries: []*Info{info}, innerChains: b.innerChains, inShape: in, outShape: op.outShape(), paramOffset: before.numParams, numParams: b.numParams - before.numParams,
		forwardMACs: totalMACs(b.layerSummaries[len(before.layerSummaries):]), requiresGrad: requiresGrad, updatesRunningStats: updatesRunningStats, usesRNG: b.dropoutRandomWordsPerExample > before.dropoutRandomWordsPerExample, hasWeightTensor: hasWeights && !isAuxiliary,
	}
	b.innerChains = before.innerChains
	return node, nil
}

// addOpToSummary appends an entry for layer l to the model summary, with the
// output shape and cost of the layer's operator op. It also advances the
// receptive field.
func (b *opBuilder) addOpToSummary(l Layer, op operator, numParams int) *Info {
	if o, ok := op.(slidingWindowOp); ok {
		b.receptiveField = b.receptiveField.afterKernel(o.receptiveWindowAndStride())
	}
	info := Info{Out: op.outShape(), Params: numParams}
	if o, ok := op.(summaryInfoFiller); ok {
		o.fillSummaryInfo(&info)
	}
	return b.addToSummary(l, info)
}

// addToSummary completes the entry i with the name, type and receptive field of
// layer l, and appends it to the model summary.
func (b *opBuilder) addToSummary(l Layer, i Info) *Info {
	i.Name, i.Layer, i.Type = b.layerName(), l.String(), l.typeName()
	i.ReceptiveField, i.Stride = b.receptiveField.maxSizeAndStride()
	b.layerSummaries = append(b.layerSummaries, &i)
	return &i
}

// formatOmittedPart returns a suffix such as ", no bias" for a layer's
// description if omitted is true, and an empty string otherwise.
func formatOmittedPart(omitted bool, part string) string {
	if omitted {
		return ", no " + part
	}
	return ""
}
