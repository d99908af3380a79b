package nn

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"convoy/gradient"
)

// A opBuilder hands out windows of the parameter vector and keeps the list of
// layers while a network is bound.
type opBuilder struct {
	options        Options
	layerNamePath  []string        // names of the layers that contain the next one
	nestingDepth   int             // the number of chains that contain the next layer
	needsInputGrad bool            // the gradient of the next layer's input is needed
	receptiveField receptiveField  // the receptive field of the next layer's input
	frozenNames    map[string]bool // the set of frozen layers and statistics, by name

	tensors            []tensorWithInit
	layerInfos         []*Info // one for each layer, also where several have one name
	auxiliaryOps       []*auxiliaryOp
	numParams          int
	numTrainableParams int        // parameters that are neither frozen nor statistics
	numRunningStats    int        // how many of params are running statistics
	dropoutRNGWords    int        // random words for each example that the dropout layers use so far
	innerChains        []*opChain // of the layer being bound
}

func newOpBuilder(o Options, frozen map[string]bool) *opBuilder {
	b := &opBuilder{options: o, receptiveField: singlePixelField, frozenNames: map[string]bool{}}
	maps.Copy(b.frozenNames, frozen)
	return b
}

// A tensorWithInit is a tensor with its initial values.
type tensorWithInit struct {
	Tensor
	init initializer
}

// A paramRange is a part of the flat vector of parameters or of gradients.
type paramRange struct {
	start, end int
	frozen     bool
}

func (w paramRange) size() int { return w.end - w.start }

// slice returns the window's elements, or nil for a tensor that the layer does not have.
func (w paramRange) slice(v []float32) []float32 {
	if w.size() == 0 {
		return nil
	}
	return v[w.start:w.end:w.end]
}

// addParam takes the next window, for a tensor of the layer being bound.
func (b *opBuilder) addParam(name string, role gradient.Role, init initializer, dims ...int) paramRange {
	n := gradient.Tensor{Dims: dims}.Len()
	w := paramRange{b.numParams, b.numParams + n, b.frozenNames[b.layerName()]}
	if role == gradient.Statistic {
		w.frozen = b.frozenNames[b.layerName()+"."+name]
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

// addLinearWeights takes the next window, for the weights [out][in] of a fully connected layer,
// whose gradient can travel as factors. The bias [out] must be the next parameter.
func (b *opBuilder) addLinearWeights(init initializer, out, in int) paramRange {
	w := b.addParam("weight", gradient.Weight, init, out, in)
	b.tensors[len(b.tensors)-1].Factors = !w.frozen
	return w
}

// addRunningStat takes the next window, for n running averages.
func (b *opBuilder) addRunningStat(name string, initial float64, momentum float32, n int) paramRange {
	w := b.addParam(name, gradient.Statistic, initializer{scale: initial}, n)
	b.tensors[len(b.tensors)-1].Momentum = momentum
	b.numRunningStats += n
	return w
}

// layerName joins the path from its last full name on: see Named.
func (b *opBuilder) layerName() string {
	name := "." + strings.Join(b.layerNamePath, ".")
	if full := strings.LastIndex(name, "./"); full >= 0 {
		return name[full+2:]
	}
	return name[1:]
}

// withNameScope calls f with name added to the path.
func (b *opBuilder) withNameScope(name string, f func() error) error {
	b.layerNamePath = append(b.layerNamePath, name)
	defer func() { b.layerNamePath = b.layerNamePath[:len(b.layerNamePath)-1] }()
	return f()
}

// A compositeLayer is a layer that consists of others. The summary lists those instead.
type compositeLayer interface{ markComposite() }

// buildNode binds one layer at the end of the path.
func (b *opBuilder) buildNode(l Layer, in Shape) (*opNode, error) {
	before := *b
	b.innerChains = nil
	op, err := l.buildOp(b, in)
	_, isComposite := l.(compositeLayer)
	switch {
	case err != nil && isComposite:
		return nil, err // it names the layer within
	case err != nil:
		return nil, fmt.Errorf("layer %s (%s), input %v: %w", b.layerName(), l, in, err)
	}
	info, requiresGrad := &Info{Name: b.layerName(), Type: l.typeName()}, b.numTrainableParams > before.numTrainableParams
	if !isComposite {
		info = b.addOpToSummary(l, op, b.numParams-before.numParams-(b.numRunningStats-before.numRunningStats))
		b.needsInputGrad = b.needsInputGrad || requiresGrad
	}
	_, isAuxiliary := l.(Auxiliary)
	hasWeights := slices.ContainsFunc(b.tensors[len(before.tensors):], func(p tensorWithInit) bool { return p.Role == gradient.Weight })
	updatesRunningStats := slices.ContainsFunc(b.tensors[len(before.tensors):], func(p tensorWithInit) bool { return p.Role == gradient.Statistic && !p.Frozen })
	node := &opNode{
		op: op, firstLayer: l, layerInfos: []*Info{info}, innerChains: b.innerChains, inShape: in, outShape: op.outShape(), paramOffset: before.numParams, numParams: b.numParams - before.numParams,
		forwardMACs: totalMACs(b.layerInfos[len(before.layerInfos):]), requiresGrad: requiresGrad, updatesRunningStats: updatesRunningStats, usesRNG: b.dropoutRNGWords > before.dropoutRNGWords, hasWeights: hasWeights && !isAuxiliary,
	}
	b.innerChains = before.innerChains
	return node, nil
}

// addOpToSummary adds the layer that op was bound from to the summary.
func (b *opBuilder) addOpToSummary(l Layer, op operator, params int) *Info {
	if o, ok := op.(slidingWindowOp); ok {
		b.receptiveField = b.receptiveField.afterKernel(o.kernelAndStride())
	}
	info := Info{Out: op.outShape(), Params: params}
	if o, ok := op.(infoFiller); ok {
		o.fillInfo(&info)
	}
	return b.addToSummary(l, info)
}

// addToSummary adds the layer at the end of the path to the summary.
func (b *opBuilder) addToSummary(l Layer, i Info) *Info {
	i.Name, i.Layer, i.Type = b.layerName(), l.String(), l.typeName()
	i.ReceptiveField, i.Stride = b.receptiveField.maxSizeAndStride()
	b.layerInfos = append(b.layerInfos, &i)
	return &i
}

// formatOmittedPart formats a part that a layer lacks: ", no bias".
func formatOmittedPart(omitted bool, part string) string {
	if omitted {
		return ", no " + part
	}
	return ""
}
