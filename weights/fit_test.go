package weights

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"testing"

	"convoy/checkpoint"
	"convoy/nn"
)

// source returns layers written as "name=2x3 …". The weights of the nth have the value n.
func source(t *testing.T, layers string) *Source {
	t.Helper()
	s := &Source{}
	for i, l := range strings.Fields(layers) {
		name, sides, _ := strings.Cut(l, "=")
		dims, n := []int{}, 1
		for side := range strings.SplitSeq(sides, "x") {
			d, err := strconv.Atoi(side)
			if err != nil {
				t.Fatal(err)
			}
			dims, n = append(dims, d), n*d
		}
		s.Tensors = append(s.Tensors,
			checkpoint.NewNamed(name+".weight", dims, slices.Repeat([]float32{float32(i + 1)}, n)),
			checkpoint.NewNamed(name+".bias", dims[:1], make([]float32, dims[0])))
	}
	return s
}

// fitted returns the first weight of each layer and the notes, or the error.
func fitted(t *testing.T, model nn.Chain, s *Source) string {
	t.Helper()
	net, err := nn.Build(model, nn.Shape{C: 1, H: 1, W: 1}, nn.Options{})
	if err != nil {
		t.Fatal(err)
	}
	params := make([]float32, net.NumParams())
	notes, err := s.fit(net, params, []string{"cat", "dog"})
	if err != nil {
		return err.Error()
	}
	var first []float32
	for _, l := range layersOf(net, params) {
		first = append(first, l.tensors[0].values[0])
	}
	return fmt.Sprint(first, " ", strings.Join(notes[1:], "; "), ".")
}

func TestFit(t *testing.T) {
	conv := nn.Conv{Out: 4, Kernel: 1}
	flat := nn.Chain{conv, nn.ReLU{}, conv, conv, nn.Flatten{}, nn.Linear{Out: 2}}
	named := nn.Chain{nn.Named{Name: "a", Layer: conv}, nn.Named{Name: "b", Layer: conv}, nn.Named{Name: "denselayer1.conv2", Layer: conv}, nn.Linear{Out: 2}}
	const own = "0=F 2=C 3=C 5=2x4"
	ordered := func(s *Source) { s.Ordered = true }
	unread := func(name string, dims ...int) func(*Source) { // instead of any tensor of that name
		return func(s *Source) {
			at := slices.IndexFunc(s.Tensors, func(t checkpoint.Named) bool { return t.Name == name })
			if at >= 0 {
				s.Tensors = slices.Delete(s.Tensors, at, at+1)
			}
			s.Ordered, s.Unread = true, []checkpoint.Unread{{Name: name, Dims: dims, Before: max(at, 0), Why: errors.New("convert it")}}
		}
	}
	for name, c := range map[string]struct {
		model  nn.Chain
		layers string
		change func(*Source)
		want   string
	}{
		"our names":          {flat, "3=C 2=C 0=F 5=2x4", ordered, "[3 2 1 4] ."},
		"VGG's":              {flat, "classifier.0=2x4 features.0=F features.2=C features.3=C x=7", nil, "[2 3 4 1] given, but not used: x."},
		"wrapped":            {named, "module.m._orig_mod.b=C module.m.a=F m.denselayer1.conv.2=C", nil, "[2 1 3 0] new, because no weights are given: 3."},
		"nested":             {flat, "net.0.0=F net.10.0=C net.2.0=C net.11=2x4", nil, "[1 3 2 4] ."},
		"timm's":             {flat, "blocks.1.0.conv_dw=C blocks.1.0.conv_pw=C classifier=2x4 conv_stem=F", nil, "[4 2 1 3] ."},
		"words in order":     {flat, "in=F up=C down=C out=2x4", ordered, "[1 2 3 4] ."},
		"sorted words":       {flat, "a=F down=C up=C out=2x4", nil, "only 0 of"},
		"names before order": {named, "a=F x=C b=C 3=2x4", ordered, "[1 3 0 4] new"},
		"numbers by chance":  {flat, "0=F 1=C 3=C 4=C 5=2x4", nil, "only 1 of"},
		"more classes":       {flat, "0=F 2=C 3=C 5=9x4", nil, "[1 2 3 0] new, because the classes differ: 5."},
		"other classes":      {flat, own, func(s *Source) { s.Classes = []string{"dog", "cat"} }, "[1 2 3 0] new, because the classes"},
		"another size":       {flat, "0=F 2=C 3=C 5=2x16", nil, "[1 2 3 0] new, because the shapes differ: 5 (2×4, given 2×16)."},
		"colour":             {flat, "0=4x3x1x1 2=C 3=C 5=2x4", nil, "[3 2 3 4] adapted"},
		"no bias":            {flat, own, func(s *Source) { s.Tensors[1].Name = "0.\x1b" }, `are given: 0.bias; given, but not used: 0.\x1b.`},
		"unread buffer":      {flat, own, unread("2.phase", 3), "[1 2 3 4] given, but not used: 2.phase."},
		"no layer's tensor":  {flat, own, unread("n_averaged"), "[1 2 3 4] given, but not used: n_averaged."},
		"unread old head":    {flat, "0=F 2=C 3=C 5=9x4", unread("5.weight", 9, 4), "[1 2 3 0] new, because the classes differ: 5."},
		"unread weights":     {flat, "in=F up=C down=C out=2x4", unread("up.weight", 4, 4, 1, 1), `tensor "up.weight": convert it`},
		"unknown shape":      {flat, own, unread("2.weight"), `tensor "2.weight": convert it`},
		"twice":              {flat, own + " module.2=C", nil, "name the same layer"},
		"NaN":                {flat, own, func(s *Source) { s.Tensors[3].Value.Float32s()[2] = float32(math.NaN()) }, `"2.bias" has the value NaN`},
	} {
		s := source(t, strings.NewReplacer("F", "4x1x1x1", "C", "4x4x1x1").Replace(c.layers))
		if c.change != nil {
			c.change(s)
		}
		if got := fitted(t, c.model, s); !strings.Contains(got, c.want) {
			t.Errorf("%s: %s\nwant %s", name, got, c.want)
		}
	}
}

func TestAdapt(t *testing.T) {
	grey := array{dims: []int{2, 1, 1, 2}, values: []float32{3, 6, 9, 12}}
	colour := array{dims: []int{2, 3, 1, 2}, values: make([]float32, 12)}
	if adapt(colour, grey); fmt.Sprint(colour.values) != "[1 2 1 2 1 2 3 4 3 4 3 4]" {
		t.Error(colour.values)
	}
	colour.values[10] = 0
	if adapt(grey, colour); fmt.Sprint(grey.values) != "[3 6 6 12]" {
		t.Error(grey.values)
	}
}
