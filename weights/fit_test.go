package weights

import (
	"errors"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"convoy/checkpoint"
	"convoy/job"
	"convoy/nn"
)

// source returns layers written as "name=2x3 …". F is a first convolution, C a later one. The
// weights of the nth have the value n.
func source(t *testing.T, layers string) *Source {
	t.Helper()
	s := &Source{}
	for i, l := range strings.Fields(strings.NewReplacer("F", "4x1x1x1", "C", "4x4x1x1").Replace(layers)) {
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
func fitted(t *testing.T, model nn.Chain, s *Source, w job.Weights) string {
	t.Helper()
	net, err := nn.Build(model, nn.Shape{C: 1, H: 1, W: 1}, nn.Options{})
	if err != nil {
		t.Fatal(err)
	}
	c, err := s.choices(recipient{net: net, layers: layersOf(net, make([]float32, net.NumParams())), classes: head{renewed: s.Classes != nil}, partial: w.Partial}, w.Key)
	if err != nil {
		return err.Error()
	}
	p, err := c.choose()
	if err != nil {
		return err.Error()
	}
	if err := p.apply(); err != nil {
		return err.Error()
	}
	var first []float32
	for _, l := range p.layers {
		first = append(first, l.tensors[0].values[0])
	}
	notes := c.notes(p).Reworded(func(text string) string { // without the count of layers
		return strings.TrimPrefix(strings.TrimPrefix(text, fmt.Sprintf("%d of %d layers start from the given weights, matched by %s", len(p.taken), len(p.layers), p.how)), "; ")
	})
	return fmt.Sprint(first, " ", strings.Join(notes.Lines(), "; "), ".")
}

var (
	conv = nn.Conv{Out: 4, Kernel: 1}
	flat = nn.Chain{conv, nn.ReLU{}, conv, conv, nn.Flatten{}, nn.Linear{Out: 2}}
)

func TestFit(t *testing.T) {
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
		"infinite":           {flat, own, func(s *Source) { s.Tensors[0].Value.Float32s()[1] = float32(math.Inf(1)) }, "too large for half precision"},
		"NaN":                {flat, own, func(s *Source) { s.Tensors[3].Value.Float32s()[2] = float32(math.NaN()) }, `"2.bias" has the value NaN`},
	} {
		s := source(t, c.layers)
		if c.change != nil {
			c.change(s)
		}
		if got := fitted(t, c.model, s, job.Weights{Partial: name == "names before order"}); !strings.Contains(got, c.want) {
			t.Errorf("%s: %s\nwant %s", name, got, c.want)
		}
	}
}

func TestMainLayersNeedWeights(t *testing.T) {
	named := func(name string, l nn.Layer) nn.Layer { return nn.Named{Name: name, Layer: l} }
	model := func(last int) nn.Chain { // of 8, 160, and 33 × last values
		return nn.Chain{named("a", conv), named("b", nn.Conv{Out: 32, Kernel: 1}), named("c", nn.Conv{Out: last, Kernel: 1}), nn.Flatten{}, named("d", nn.Linear{Out: 99}), named("e", nn.Linear{Out: 2})}
	}
	wide := nn.Chain{named("a", conv), named("b", nn.Conv{Out: 99, Kernel: 3, Pad: 1}), named("c", nn.Conv{Out: 3, Kernel: 1}), nn.Linear{Out: 2}}
	dense := nn.Chain{nn.Flatten{}, named("a", nn.Linear{Out: 3}), named("b", nn.Linear{Out: 99}), nn.Linear{Out: 2}}
	for name, c := range map[string]struct {
		model        nn.Chain
		layers, flaw string
	}{
		"no classifier":            {model(3), "a=F b=32x4x1x1 c=3x32x1x1", ""},
		"a small last layer":       {wide, "a=F b=99x4x3x3", ""},
		"a large last layer":       {model(8), "a=F b=32x4x1x1 d=99x8 e=2x99", "61 % of the parameters before the classifier are random, from c on"},
		"a small first layer":      {model(3), "a=4x1x3x3 b=32x4x1x1 c=3x32x1x1 d=99x3 e=2x99", "a is new, so the given layers after it"},
		"without a convolution":    {dense, "a=3x9 b=99x3", "a is new"},
		"nothing but a classifier": {model(3), "d=99x3 e=2x99", "100 %"},
	} {
		strict, partial := fitted(t, c.model, source(t, c.layers), job.Weights{}), fitted(t, c.model, source(t, c.layers), job.Weights{Partial: true})
		if refused := !strings.HasPrefix(strict, "["); refused != (c.flaw != "") || !strings.Contains(strict, c.flaw) || refused && !strings.Contains(strict, "model.weights_partial") {
			t.Errorf("%s: %s\nwant %q", name, strict, c.flaw)
		}
		if !strings.HasPrefix(partial, "[") || !strings.Contains(partial, c.flaw) {
			t.Errorf("%s, partial: %s\nwant %q", name, partial, c.flaw)
		}
	}
}

// several returns a file of dictionaries written as "key: layers; …". The first is the usual one
// if its key is state_dict or empty. The first weight of the nth has 10·n added.
func several(t *testing.T, dictionaries string) *Source {
	t.Helper()
	var all []checkpoint.Network
	for i, d := range strings.Split(dictionaries, "; ") {
		key, layers, _ := strings.Cut(d, ":")
		all = append(all, checkpoint.Network{Key: key, Weights: source(t, regexp.MustCompile(`(\S*)N`).ReplaceAllString(layers, "${1}0=F ${1}2=C ${1}3=C")).Weights})
		all[i].Tensors[0].Value.Float32s()[0] += float32(10 * i)
	}
	return &Source{Weights: all[0].Weights, key: all[0].Key, unusual: all[0].Key != "" && all[0].Key != "state_dict", others: all[1:]}
}

func TestSeveralNetworks(t *testing.T) {
	for _, c := range []struct{ file, key, want string }{
		{"state_dict: N; state_dict_ema: N", "", "[11 2 3 0] taken from the file: state_dict_ema (averaged weights); left: state_dict;"},
		{"state_dict: N; state_dict_ema: N", "state_dict", "[1 2 3 0] taken from the file: state_dict; left: state_dict_ema;"},
		{"state_dict: N; ema: N; model_ema: module.N", "", "[21 2 3 0]"},
		{"state_dict: N; ema: 0=F", "", "[1 2 3 0] taken from the file: state_dict; left: ema;"},
		{"state_dict: N; teacher: N", "", "[1 2 3 0] taken from the file: state_dict; left: teacher;"},
		{"student: N; teacher: N", "", "choose one of student, teacher with --weights-key"},
		{"student: N; teacher: backbone.N", "teacher", "[11 2 3 0] taken from the file: teacher.backbone; left: student;"},
		{"student: N; teacher: N", "pupil", `"pupil" is not in the file: choose one of student, teacher`},
		{"critic: 0=9x9; actor: N", "", "[11 2 3 0] taken from the file: actor; left: critic;"},
		{"critic: 0=9x9; actor: N", "critic", "set model.weights_key to actor"},
		{"state_dict: module.q.N module.k.N", "", "choose one of state_dict.k, state_dict.q with"},
		{"state_dict: module.q.N module.k.N", "module.k.", "[4 5 6 0] taken from the file: state_dict.k; left: state_dict.q; model.weights_key chooses; new, because no weights are given: 5."},
		{": student.N student.x=7 teacher.N", "", "choose one of student, teacher with"},
		{": N ema.N", "", "[4 5 6 0] taken from the file: ema (averaged weights); left: .;"},
		{": N ema.N", ".", "[1 2 3 0]"},
		{": a=7 b=7 c=7 d=7 model._orig_mod.body.N", "", "[5 6 7 0] new, because no weights are given: 5; given, but not used: a, b, c, d."},
		{": big.N other.0=F other.1=7", "other", "set model.weights_key to big"},
		{": N", "ema", "it has one network, so leave the key out"},
	} {
		if got := fitted(t, flat, several(t, c.file), job.Weights{Key: c.key}); !strings.Contains(got, c.want) {
			t.Errorf("%s, key %q: %s\nwant %s", c.file, c.key, got, c.want)
		}
	}
	s := several(t, "state_dict: N; model_ema: module.N")
	s.others[0].Tensors = append(s.others[0].Tensors, checkpoint.NewNamed("n_averaged", nil, []float32{0}))
	if got := fitted(t, flat, s, job.Weights{}); !strings.HasPrefix(got, "[1 2 3 0]") {
		t.Errorf("an average of nothing: %s", got)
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
