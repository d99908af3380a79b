package nn

// Named gives a layer a name instead of its number, such as the name in its paper.
// Layer may be a Chain, such as a convolution and its activation. The summary shows it
// as one layer, and only its first layer may have parameters.
//
// The names of the layers around it come before Name, unless that begins with a slash.
type Named struct {
	Name  string
	Layer Layer
}

func (l Named) String() string { return l.Name + ": " + l.Layer.String() }
func (l Named) kind() string   { return l.Layer.kind() }

func (l Named) each(_ string, f func(l Layer, name string)) { Chain{l.Layer}.each(l.Name, f) }

func (l Named) bind(b *binder, in Shape) (operator, error) { return Chain{l}.bind(b, in) }

// join adds the next layer, which has the same name, to the entry i of a summary.
func (i *Info) join(next Info) {
	i.Layer += ", " + next.Layer
	i.Out, i.ReceptiveField, i.Stride = next.Out, next.ReceptiveField, next.Stride
	i.Params, i.Fixed, i.MACs = i.Params+next.Params, i.Fixed+next.Fixed, i.MACs+next.MACs
}
