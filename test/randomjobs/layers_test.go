//go:build long

package randomjobs

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"sort"
	"strings"

	"convoy/job"
	"convoy/nn"
)

// A generator draws one job. It knows layers only by their declarations in package nn.
type generator struct {
	*rand.Rand
	wild    int   // layers that are still to be taken as they come, whether they fit or not
	drawn   int   // layers so far
	probes  int   // layers tried so far
	numbers []int // the last ones, which make other attributes likely to fit
	extreme bool  // some number may make values overflow
}

func pick[T any](g *generator, values ...T) T { return values[g.IntN(len(values))] }

// oneIn is true once in n calls.
func (g *generator) oneIn(n int) bool { return g.IntN(n) == 0 }

// A list is some layers, as text and as values.
type list struct {
	texts []string
	chain nn.Chain
	out   nn.Shape
}

func (l list) String() string { return "[" + strings.Join(l.texts, ", ") + "]" }

// list draws up to n layers for an input. With keep they leave its height and width.
func (g *generator) list(n, depth int, in nn.Shape, keep bool) list {
	l := list{out: in}
	for tries := 0; len(l.texts) < n && tries < 3*n && g.probes < mostProbes; tries++ {
		kind, before := g.kind(depth), len(l.texts)
		g.extend(&l, kind, depth, keep)
		for _, first := range []string{"flatten", "position_embedding"} { // some types take only vectors or tokens
			if keep || len(l.texts) > before {
				break
			}
			longer := l
			g.extend(&longer, first, depth, keep)
			g.extend(&longer, kind, depth, keep)
			if len(longer.texts) == before+2 {
				l = longer
			}
		}
	}
	return l
}

// kind draws a type. Convolutions and blocks have the most cases. The deepest layers hold no others.
func (g *generator) kind(depth int) string {
	if g.oneIn(6) {
		return "conv"
	}
	for block := depth < deepest && g.oneIn(6); ; {
		spec := nn.NewSpec(pick(g, nn.Types()...))
		if block == (len(nested(spec)) > 0) {
			return spec.Type
		}
	}
}

// nested returns the lists of layers in a layer.
func nested(spec *nn.Spec) (lists []*nn.Chain) {
	for _, a := range spec.Attributes {
		if inner, ok := a.Value.(*nn.Chain); ok {
			lists = append(lists, inner)
		}
	}
	return lists
}

const (
	deepest    = 3   // blocks around a layer
	mostProbes = 200 // then no further layer begins: after some layers nothing fits
)

// extend adds a layer of a type to l, if it finds attributes that fit.
func (g *generator) extend(l *list, kind string, depth int, keep bool) {
	wild, first := g.wild > 0 && g.oneIn(3), g.drawn == 0
	if wild {
		g.wild--
	}
	for range 12 >> depth {
		spec, text := g.layer(kind, depth, l.out, wild)
		out, fits := probe(spec, l.out, first)
		g.probes++
		if fits && (!keep || out.H == l.out.H && out.W == l.out.W) || wild {
			l.texts, l.chain, l.out = append(l.texts, text), append(l.chain, spec.Layer()), out
			g.drawn++
			return
		}
	}
}

// probe returns a layer's output, and whether the layer takes the input and is quick to compute.
func probe(spec *nn.Spec, in nn.Shape, first bool) (out nn.Shape, fits bool) {
	out = in
	for _, a := range spec.Attributes {
		if a.Check() != nil {
			return out, false
		}
	}
	chain := nn.Chain{nn.ReLU{}, spec.Layer(), nn.Custom{Build: func(s nn.Shape) (nn.Function, error) {
		out = s
		return identity(nn.Shape{C: 1, H: 1, W: 1}), nil
	}}, nn.Linear{Out: 1}}
	if first {
		chain = chain[1:]
	}
	net, err := nn.Build(chain, in, nn.Options{})
	return out, err == nil && work(net, 8) < mostWork/30
}

// layer draws the attributes of a type.
func (g *generator) layer(kind string, depth int, in nn.Shape, wild bool) (*nn.Spec, string) {
	spec, text := nn.NewSpec(kind), "{type: "+kind
	var omitted []nn.Attribute
	for _, a := range spec.Attributes {
		_, rare := a.Value.(*nn.Table)
		rare = rare || a.Name == "dilation" // most rewrites leave dilated layers out
		if a.Default != nil && (g.oneIn(2) || rare && !g.oneIn(4)) {
			omitted = append(omitted, a)
			continue
		}
		text += fmt.Sprintf(", %s: %v", a.Name, g.attribute(spec, a, depth, in, wild))
	}
	for _, a := range omitted {
		a.Default()
	}
	return spec, text + "}"
}

// attribute sets a, and returns what a job file says for it.
func (g *generator) attribute(spec *nn.Spec, a nn.Attribute, depth int, in nn.Shape, wild bool) any {
	switch v := a.Value.(type) {
	case *int:
		*v = g.integer(a, v, in, wild)
		if a.Implied != "" && *v == 0 { // only Go takes 0 for the default
			*v = 1
		}
		if spec.Type == "pad" && g.oneIn(4) {
			*v = -*v
		}
		g.numbers = append(g.numbers, *v)
		if height := *v; a.HW != nil && g.oneIn(4) {
			a.SetSides(nn.Sides{H: height, W: g.integer(a, v, in, wild)})
			return a.Sides()
		}
		return *v
	case *nn.PadMode:
		*v = pick(g, nn.PadZeros, nn.PadReflect, nn.PadReplicate, nn.PadCircular)
		return *v
	case *float32:
		if *v = pick[float32](g, 0, 1e-5, 0.01, 0.1, 0.5, 0.75, 0.75, 0.9, 1, 2); wild && g.oneIn(2) {
			*v, g.extreme = pick[float32](g, -1, 0.99999994, 16, 17, math.SmallestNonzeroFloat32, math.MaxFloat32), true
		}
		g.extreme = g.extreme || *v == 2 && a.Name == "beta"
		return *v
	case *bool:
		*v = g.oneIn(2)
		return *v
	case *nn.Off:
		*v = nn.Off(!g.oneIn(4))
		return !*v
	case *nn.Chain:
		l := g.list(1+g.IntN(3), depth+1, in, !g.oneIn(4))
		if len(l.texts) == 0 {
			l = list{texts: []string{"{type: relu}"}, chain: nn.Chain{nn.ReLU{}}}
		}
		*v = l.chain
		return l
	case *nn.Table:
		*v = g.table(in.C, spec.Layer().(nn.Conv).Out)
		return `"` + strings.Join(*v, "/") + `"`
	}
	panic(fmt.Sprintf("teach the generator attributes of type %T", a.Value))
}

// integer draws a number that is small, suits the input or the numbers before it, lies where
// the kernels divide their work, or lies at the limit that a declares.
func (g *generator) integer(a nn.Attribute, v *int, in nn.Shape, wild bool) int {
	last := g.numbers[len(g.numbers)-1]
	switch n := g.IntN(20); {
	case n == 0 || wild && n < 8:
		limit := sort.Search(1<<30, func(i int) bool { *v = i + 1; return a.Check() != nil })
		return pick(g, limit, limit, limit-1, limit/2, limit+1, 0, -1)
	case n < 8:
		return pick(g, 1, 1, 2, 2, 3, 3, 3, 4, 5, 5, 7)
	case n < 11:
		return pick(g, in.C, in.C, in.C, 2*in.C, in.H, in.W)
	case n < 15:
		return pick(g, last/2, last/2, last, pick(g, g.numbers[max(0, len(g.numbers)-6):]...))
	case n < 19:
		return pick(g, 8, 15, 16, 16, 16, 17, 24, 32, 33)
	}
	return pick(g, 48, 64, 97, 255, 256, 257, 1024)
}

func (g *generator) table(in, out int) (t nn.Table) {
	for range min(in, 40) {
		row := make([]byte, min(max(out, 1), 40))
		for i := range row {
			row[i] = pick[byte](g, 'X', 'X', 'X', '.')
		}
		t = append(t, string(row))
	}
	return t
}

// network draws the layers of a job. Most end in a value for each class.
func (g *generator) network(in nn.Shape, classes, batch int) list {
	l := list{out: in}
	for range pick(g, 0, 0, 0, 0, 1, 2, 2) {
		g.usual(&l)
	}
	body := g.list(1+g.IntN(6), 0, l.out, false)
	l.texts = append(l.texts, body.texts...)
	linear := func(out int) string { return fmt.Sprintf("{type: linear, out: %d}", out) }
	switch n := g.IntN(40); {
	case n == 0:
	case n < 12 && batch > 256: // sends factors, because that saves the link
		l.texts = append(l.texts, "{type: gap}", linear(800), "{type: relu}", linear(1100), linear(classes))
	case n < 3: // sends factors if the batch is small
		l.texts = append(l.texts, "{type: gap}", linear(257), "{type: relu}", linear(260), linear(classes))
	case n < 8:
		l.texts = append(l.texts, fmt.Sprintf("{type: conv, out: %d, kernel: 1}", classes), "{type: gap}")
	case n < 16 || body.out.Len() > 200_000/classes:
		l.texts = append(l.texts, "{type: gap}", linear(classes))
	default:
		l.texts = append(l.texts, "{type: flatten}", linear(classes))
	}
	return l
}

// usual adds a convolution of the kinds that have algorithms of their own, which random
// attributes seldom give, and often the layers that are computed with it.
func (g *generator) usual(l *list) {
	conv := nn.Conv{Out: pick(g, 4, 6, 16, 17, 32), Kernel: pick(g, 1, 3, 3, 5, 5), Pad: pick(g, 0, 1, 2, 2, 5), NoBias: g.oneIn(3)}
	if g.oneIn(4) {
		conv.Groups, conv.Out = l.out.C, l.out.C*pick(g, 1, 1, 2)
	}
	after := pick(g, nn.Chain{}, nn.Chain{nn.ReLU{}}, nn.Chain{nn.Tanh{}}, nn.Chain{nn.BatchNorm{}, nn.ReLU{}})
	pooling := pick(g, nn.Chain{}, nn.Chain{}, nn.Chain{nn.MaxPool{Kernel: 2}}, nn.Chain{nn.AvgPool{Kernel: 2}}, nn.Chain{nn.Subsample{}},
		nn.Chain{nn.MaxPool{Kernel: 16 + g.IntN(3), Stride: pick(g, 0, 5), Pad: pick(g, 0, 8)}})
	for _, layer := range slices.Concat(nn.Chain{conv}, after, pooling) {
		listed := job.List(nn.Chain{layer})
		complete, _ := job.Recipe{Layers: listed}.Network() // with the defaults; the attributes are in range
		if out, fits := probe(nn.SpecOf(complete[0]), l.out, true); fits {
			l.texts, l.out = append(l.texts, listed[0].String()), out
			g.drawn++
		}
	}
}
