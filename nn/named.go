package nn

// Named gives a layer an explicit name instead of its number, such as the name
// in its paper. Layer may be a Chain, such as a convolution and its activation.
// The model summary shows such a Chain as one layer, and only its first layer
// may have parameters.
//
// The names of the enclosing layers are prefixed to Name, unless Name begins
// with a slash.
type Named struct {
	Name  string
	Layer Layer
}

func (l Named) String() string   { return l.Name + ": " + l.Layer.String() }
func (l Named) typeName() string { return l.Layer.typeName() }

func (l Named) forEachLayer(_ string, f func(l Layer, name string)) {
	Chain{l.Layer}.forEachLayer(l.Name, f)
}

func (l Named) buildOp(b *opBuilder, in Shape) (operator, error) { return Chain{l}.buildOp(b, in) }

// mergeNextLayer merges the model-summary entry of the next layer into i, for
// consecutive layers that share a name. It adds up the counts, and takes the
// next layer's output shape and receptive field.
func (i *Info) mergeNextLayer(next Info) {
	i.Layer += ", " + next.Layer
	i.Out, i.ReceptiveField, i.Stride = next.Out, next.ReceptiveField, next.Stride
	i.Params, i.Fixed, i.MACs = i.Params+next.Params, i.Fixed+next.Fixed, i.MACs+next.MACs
}
