package nn

import (
	"fmt"
	"math"
	"strings"

	"convoy/gradient"
)

// A binder hands out windows of the parameter vector and keeps the list of
// layers while a network is bound.
type binder struct {
	options Options
	path    []string        // names of the layers that contain the next one
	depth   int             // the number of chains that contain the next layer
	below   bool            // the gradient of the next layer's input is needed
	apart   bool            // fuse nothing: every layer's output is observed
	stores  bool            // every output is stored: no operator is a supplier
	field   field           // the receptive field of the next layer's input
	frozen  map[string]bool // the set of frozen layers and statistics, by name

	tensors     []parameter
	infos       []Info
	auxiliaries []*auxiliary
	params      int
	trained     int      // parameters that are not frozen
	statistics  int      // how many of params are running statistics
	drops       int      // random words for each example that the dropout layers use so far
	packers     []packer // in the order of the layers
	sides       [][2]int // values of an example's largest gradient, by depth and side
}

// A packer is an operator that prepares its weights for the kernels once a pass.
type packer interface{ pack(r *run) }

// A field is a receptive field: the side of the square of input pixels that a value
// depends on, and how many pixels apart the squares of neighbouring values are.
type field struct{ size, stride int }

// after returns the field of a value that is computed from a window. Paddings and strides can
// make a field far larger than any image: it stops growing before it overflows.
func (f field) after(kernel, stride int) field {
	return field{min(f.size+(kernel-1)*f.stride, math.MaxInt32), min(f.stride*stride, math.MaxInt32)}
}

// wider returns the field of a value that is computed from two others.
func (f field) wider(g field) field { return field{max(f.size, g.size), max(f.stride, g.stride)} }

// newBinder returns a binder. below says that the gradient of the input is needed, as
// in a part of a network.
func newBinder(o Options, below bool) *binder {
	return &binder{options: o, below: below, field: field{1, 1}, frozen: map[string]bool{}}
}

// A parameter is a tensor with its initial values.
type parameter struct {
	Tensor
	init initializer
}

// A window is a part of the flat vector of parameters or of gradients.
type window struct {
	low, high int
	frozen    bool
}

func (w window) size() int { return w.high - w.low }

// of returns the window's elements, or nil for a tensor that the layer does not have.
func (w window) of(v []float32) []float32 {
	if w.size() == 0 {
		return nil
	}
	return v[w.low:w.high:w.high]
}

// param takes the next window, for a tensor of the layer being bound.
func (b *binder) param(name string, role gradient.Role, init initializer, dims ...int) window {
	n := 1
	for _, d := range dims {
		n *= d
	}
	w := window{b.params, b.params + n, b.frozen[b.name()] || b.frozen[b.name()+"."+name]}
	if !w.frozen {
		b.trained += n
	}
	b.params = w.high
	b.tensors = append(b.tensors, parameter{
		Tensor: Tensor{Name: b.name() + "." + name, Dims: dims, Role: role, Offset: w.low, Len: n, Frozen: w.frozen},
		init:   init,
	})
	return w
}

// factored takes the next window, for the weights [out][in] of a fully connected layer,
// whose gradient can travel as factors. The bias [out] must be the next parameter.
func (b *binder) factored(init initializer, out, in int) window {
	w := b.param("weight", gradient.Weight, init, out, in)
	b.tensors[len(b.tensors)-1].Factors = !w.frozen
	return w
}

// statistic takes the next window, for n running averages.
func (b *binder) statistic(name string, initial float64, momentum float32, n int) window {
	w := b.param(name, gradient.Statistic, initializer{scale: initial}, n)
	b.tensors[len(b.tensors)-1].Momentum = momentum
	b.statistics += n
	return w
}

func (b *binder) name() string { return strings.Join(b.path, ".") }

// within calls f with name added to the path.
func (b *binder) within(name string, f func() error) error {
	b.path = append(b.path, name)
	defer func() { b.path = b.path[:len(b.path)-1] }()
	return f()
}

// A composite is a layer that consists of others. The summary lists those instead.
type composite interface{ composite() }

// layer binds one layer at the end of the path and lists it, unless it is a
// composite.
func (b *binder) layer(l Layer, in Shape) (operator, error) {
	before, trained := b.params-b.statistics, b.trained
	op, err := l.bind(b, in)
	if _, ok := l.(composite); ok {
		return op, err // its errors name the layer within
	}
	if err != nil {
		return nil, fmt.Errorf("layer %s (%s), input %v: %w", b.name(), l, in, err)
	}
	info := Info{Params: b.params - b.statistics - before}
	if o, ok := op.(describer); ok {
		o.describe(&info)
	}
	b.listOperator(l, op, info)
	b.below = b.below || b.trained > trained
	return op, nil
}

// A describer is an operator that adds to its layer's entry in the summary.
type describer interface{ describe(i *Info) }

// A windowed operator computes each value from a window of its input.
type windowed interface{ window() (kernel, stride int) }

// listOperator adds the layer that op was bound from to the summary.
func (b *binder) listOperator(l Layer, op operator, i Info) {
	if o, ok := op.(windowed); ok {
		b.field = b.field.after(o.window())
	}
	i.Out = op.out()
	b.list(l, i)
}

// A sparse layer can have outputs that see different inputs.
type sparse interface{ sparse() bool }

// list adds the layer at the end of the path to the summary.
func (b *binder) list(l Layer, i Info) {
	if s, ok := l.(sparse); ok {
		i.Sparse = s.sparse()
	}
	i.Name, i.Layer, i.Type = b.name(), l.String(), l.kind()
	i.ReceptiveField, i.Stride = b.field.size, b.field.stride
	if n := len(b.infos); n > 0 && b.infos[n-1].Name == i.Name {
		b.infos[n-1].join(i)
		return
	}
	b.infos = append(b.infos, i)
}

// side makes a gradient buffer at least as large as values.
func (b *binder) side(depth, side, values int) {
	for len(b.sides) <= depth {
		b.sides = append(b.sides, [2]int{})
	}
	b.sides[depth][side] = max(b.sides[depth][side], values)
}

// square formats a side as "5×5".
func square(n int) string { return fmt.Sprintf("%d×%d", n, n) }

// settings formats settings that differ from their defaults: ", stride 2, padding 1".
func settings(stride, defaultStride, pad int) string {
	var s string
	if stride != 0 && stride != defaultStride {
		s += fmt.Sprintf(", stride %d", stride)
	}
	if pad != 0 {
		s += fmt.Sprintf(", padding %d", pad)
	}
	return s
}

// without formats a part that a layer lacks: ", no bias".
func without(lacks bool, part string) string {
	if lacks {
		return ", no " + part
	}
	return ""
}
