package onnx

import (
	"testing"

	"convoy/digest"
	"convoy/models"
	"convoy/nn"
)

// example returns a layer of a type, with small settings.
func example(kind string) nn.Layer {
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
// bench/torch/interop.py, which checks their results.
func TestEveryTypeHasARule(t *testing.T) {
	const want = "b4f7f09ecfd7ad86a64787a382b5996284d4484e76dacae99947c8a9c734a60f"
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
		file, err := Encode(model, net, params, map[string]string{"b": "1", "a": "2"})
		if err != nil {
			t.Errorf("%s: %v", kind, err)
		}
		all = append(all, file...)
	}
	if got := digest.Of(all).String(); got != want {
		t.Errorf("the files have the digest %s, want %s", got, want)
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
