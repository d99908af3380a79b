package onnx

import (
	"bytes"
	"slices"
	"testing"

	"convoy/digest"
	"convoy/internal/target"
	"convoy/models"
	"convoy/nn"
)

// example returns a layer of a type, with small settings.
func example(kind string) nn.Layer {
	if kind == "token_pool" {
		return nn.Chain{example("position_embedding"), nn.TokenPool{}}
	}
	if kind == "unflatten" {
		return nn.Chain{nn.Flatten{}, nn.Unflatten{Height: 2, Width: 5}}
	}
	if kind == "standardized_linear" {
		return nn.Chain{nn.Flatten{}, nn.StandardizedLinear{Out: 2}}
	}
	s := nn.NewSpec(kind)
	for _, a := range s.Attributes {
		if a.Default != nil {
			a.Default()
			continue
		}
		switch v := a.Value.(type) {
		case *int:
			*v = 2
		case *float32:
			*v = 0.5
		case *nn.Chain:
			*v = nn.Chain{nn.Conv{Out: 2, Kernel: 1}}
		}
	}
	return s.Layer()
}

// TestEveryTypeHasARule also pins the files. If they change on purpose, run
// test/bench/torch/interop.py, which checks their results.
func TestEveryTypeHasARule(t *testing.T) {
	upTo := map[string]string{ // the digest of all files up to a type's
		"standardized_linear":         "6485e915c23091582cb71dfd51078b4be5982f703d4cfd199b626f102b96e828",
		nn.Types()[len(nn.Types())-1]: "614f5ad2d0c18221ded19600a48b69a0b4484b1277f3e81cf995a054b51ff6e4",
	}
	var all []byte
	for _, kind := range nn.Types() {
		model, in := nn.Chain{example(kind), nn.Flatten{}, nn.Linear{Out: 2}}, nn.Shape{C: 2, H: 5, W: 4}
		if kind == "linear" {
			in.H, in.W = 1, 1
		}
		net, err := nn.Build(model, in, nn.Options{})
		if err != nil {
			t.Fatalf("%s: %v", kind, err)
		}
		params := make([]float32, net.NumParams())
		for i := range params {
			params[i] = float32(i)
		}
		g := graph{tensors: net.Tensors(), params: params}
		layers := net.Layers()
		if out := g.layer(model[0], value{Shape: in}); out.Len() != layers[len(layers)-2].Out.C {
			t.Errorf("%s ends in %v", kind, out.Shape)
		}
		file, err := Encode(model, net, params, target.Decoder{}, map[string]string{"b": "1", "a": "2"})
		if err != nil {
			t.Errorf("%s: %v", kind, err)
		}
		all = append(all, file...)
		if got, want := digest.Of(all).String(), upTo[kind]; want != "" && got != want {
			t.Errorf("the files up to %s have the digest %s, want %s", kind, got, want)
		}
	}
}

func TestEveryModelHasRules(t *testing.T) {
	for _, m := range models.All() {
		net, err := m.Build(10, m.Input, nn.Options{})
		if err != nil {
			t.Fatal(err)
		}
		// The values of large tensors only cost time.
		g := graph{tensors: net.Tensors(), params: make([]float32, 2048)}
		for i, x := range g.tensors {
			g.tensors[i].Offset, g.tensors[i].Len = 0, min(x.Len, len(g.params))
		}
		if out := g.layer(m.Layers(10), value{Shape: m.Input}); g.err != nil || len(g.tensors) > 0 || out.Len() != 10 {
			t.Errorf("%s ends in %v, with %d tensors left: %v", m.Name, out.Shape, len(g.tensors), g.err)
		}
	}
}

// encoded returns the file of a network whose parameters are all different, except for some zeros.
func encoded(t testing.TB, model nn.Chain, in nn.Shape) (file []byte, net *nn.Net, params []float32) {
	net, err := nn.Build(model, in, nn.Options{})
	if err != nil {
		t.Fatal(err)
	}
	params = make([]float32, net.NumParams())
	for i := range params {
		params[i] = float32(max(0, i-4))
	}
	if file, err = Encode(model, net, params, target.Decoder{}, map[string]string{"key": "value"}); err != nil {
		t.Fatal(err)
	}
	return file, net, params
}

// unusual has the layers whose tensors have another name or shape in the file.
var unusual = nn.Chain{
	nn.Conv{Out: 3, Kernel: 2, Table: []string{"XX.", ".XX"}},
	nn.BatchNorm{NoScale: true},
	nn.Flatten{},
	nn.Linear{Out: 2},
	nn.RBF{Out: 2, Trainable: true, Codes: [][]float32{{1, -1}, {-1, 1}}},
}

func TestParamsAreReadBack(t *testing.T) {
	all := []nn.Chain{unusual}
	for _, kind := range nn.Types() {
		if kind != "linear" {
			all = append(all, nn.Chain{example(kind), nn.Flatten{}, nn.Linear{Out: 2}})
		}
	}
	for _, model := range all {
		file, net, want := encoded(t, model, nn.Shape{C: 2, H: 5, W: 4})
		f, err := Decode(file)
		if err != nil || !Is(file) || f.Meta["key"] != "value" {
			t.Fatalf("%v: %+v, %v", model, f, err)
		}
		if got, err := f.Params(model, net); err != nil || !slices.Equal(got, want) {
			t.Errorf("%v has the parameters %v, %v; want %v", model, got, err, want)
		}
		if _, err := Decode(file[:len(file)-1]); err == nil {
			t.Errorf("%v: a file without its last byte is read", model)
		}
	}
}

// The results of these forms are checked by test/bench/torch/interop.py.
func TestAvoidsWhatOpenCV4GetsWrong(t *testing.T) {
	depthwise, point := nn.Conv{Out: 2, Kernel: 3, Pad: 1, Groups: 2}, nn.Chain{nn.Conv{Out: 2, Kernel: 1}}
	for _, c := range []struct {
		layer  nn.Layer
		height int
		op     string
		want   bool
	}{
		{nn.AvgPool{Kernel: 3, Pad: 1}, 5, "Pad", true},
		{nn.AvgPool{Kernel: 3}, 5, "Pad", false},
		{nn.LRN{Size: 2, Alpha: 1, Beta: 1, K: 1}, 5, "Pad", true},
		{depthwise, 1, "Pad", true},
		{depthwise, 2, "Pad", false},
		{nn.Residual{Layers: point, Shortcut: point}, 5, "Identity", true},
		{nn.Residual{Layers: point, Shortcut: point}, 5, "Sum", false}, // which quantisers leave in float32
		{nn.Residual{Layers: point}, 5, "Identity", false},
		{nn.SqueezeExcite{Hidden: 1, Hard: true}, 5, "Identity", true},
		{nn.SqueezeExcite{Hidden: 1}, 5, "Identity", false},
	} {
		file, _, _ := encoded(t, nn.Chain{c.layer, nn.Flatten{}, nn.Linear{Out: 2}}, nn.Shape{C: 2, H: c.height, W: 4})
		if got := bytes.Contains(file, []byte(c.op+"_")); got != c.want || bytes.Contains(file, []byte("count_include_pad")) {
			t.Errorf("%v on %d rows has %s: %t", c.layer, c.height, c.op, got)
		}
	}
}

// `make oldest` checks the results.
func TestPadIsKeptFromPooling(t *testing.T) {
	pad, pool := nn.Pad{Top: 1}, nn.MaxPool{Kernel: 2}
	for _, c := range []struct {
		layers nn.Chain
		want   bool
	}{
		{nn.Chain{pad, pool}, true},
		{nn.Chain{pad, nn.Multiply{Factor: 1}, pool}, true},
		{nn.Chain{nn.AvgPool{Kernel: 3, Pad: 1}}, true},
		{nn.Chain{pad, nn.Conv{Out: 2, Kernel: 1}, pool}, false},
	} {
		file, _, _ := encoded(t, nn.Chain{c.layers, nn.Flatten{}, nn.Linear{Out: 2}}, nn.Shape{C: 2, H: 5, W: 4})
		if got := bytes.Contains(file, []byte("Reshape_")); got != c.want {
			t.Errorf("%v has a Reshape: %t", c.layers, got)
		}
	}
}

// ONNX Runtime fuses a transformer's operators only if no Transpose of the tokens is between them.
func TestTokensKeepTheirLayout(t *testing.T) {
	block := nn.Residual{Layers: nn.Chain{nn.LayerNorm{}, nn.Attention{Heads: 2}, nn.Conv{Out: 2, Kernel: 1}, nn.GELU{}, nn.LayerScale{}}}
	file, _, _ := encoded(t, nn.Chain{nn.PositionEmbedding{Side: 2}, block, block, nn.TokenPool{}, nn.Linear{Out: 2}}, nn.Shape{C: 2, H: 3, W: 2})
	if got := bytes.Count(file, message{}.bytes(nodeAttribute, integers("perm", 0, 2, 1))); got != 1 {
		t.Errorf("the tokens are transposed %d times, want once", got)
	}
}

func FuzzDecode(f *testing.F) {
	file, net, _ := encoded(f, unusual, nn.Shape{C: 2, H: 3, W: 2})
	f.Add(file)
	f.Fuzz(func(t *testing.T, file []byte) {
		read, err := Decode(file)
		if err != nil {
			return
		}
		if params, err := read.Params(unusual, net); err == nil && len(params) != net.NumParams() {
			t.Errorf("%d parameters, want %d", len(params), net.NumParams())
		}
	})
}
