package nn

import (
	"slices"
	"testing"

	"convoy/kernels"
)

// fronted has one of each thing that a cut must mind. Its operators are named by letters.
var fronted = Chain{
	Named{"a", Conv{Out: 8, Kernel: 3, Pad: 1, NoBias: true}},
	Named{"b", BatchNorm{}},
	ReLU{},
	Named{"c", MaxPool{Kernel: 2}},
	Named{"d", Residual{Layers: Chain{Conv{Out: 8, Kernel: 3, Pad: 1, NoBias: true}, BatchNorm{}}}},
	ReLU{},
	Named{"f", Conv{Out: 6, Kernel: 1, NoBias: true}},
	Named{"e", AvgPool{Kernel: 2}}, // they change places
	Named{"g", Flatten{}},
	Named{"h", Dropout{Rate: 0.3}},
	Named{"i", Linear{Out: 7}},
	ReLU{},
	Named{"j", Linear{Out: 3}},
}

func frontedNet(t *testing.T, frozen ...string) *Net {
	net, err := Build(fronted, Shape{3, 8, 8}, Options{})
	if err == nil {
		net, err = net.Freeze(frozen...)
	}
	if err != nil {
		t.Fatal(err)
	}
	return net
}

func frontedInputs(net *Net) (params []float32, b Batch) {
	params = make([]float32, net.NumParams())
	net.Init(1, params)
	for i := range params {
		params[i] += float32(i%5) / 37 // so that normalisations round
	}
	b = Batch{Images: make([]float32, 7*net.Input().Len()), Labels: []int32{0, 1, 2, 0, 1, 2, 0}, Cuts: []int{0, 3, 7}, Seed: 1}
	for i := range b.Images {
		b.Images[i] = float32(i*i%23)/11 - 1
	}
	return params, b
}

// TestFeatures: a pass that starts at a cut has the bits of one that starts at the images, also
// with the features that a network with more frozen layers has computed.
func TestFeatures(t *testing.T) {
	pool := kernels.NewPool(2)
	defer pool.Close()
	head := frontedNet(t, Backbone)
	params, images := frontedInputs(head)
	for _, c := range []struct {
		frozen               []string
		training, evaluating int
	}{
		{[]string{"a", "b"}, 3, 3},
		{[]string{"a", "b", "d.0"}, 3, 3},
		{[]string{"a", "b", "d"}, 5, 5},
		{[]string{"a", "b", "d", "f"}, 7, 8},
		{[]string{Backbone}, 7, 9},
	} {
		net := frontedNet(t, c.frozen...)
		if a, b := net.Cut(true).Operators, net.Cut(false).Operators; a != c.training || b != c.evaluating {
			t.Errorf("%v: cuts after %d and %d operators, want %d and %d", c.frozen, a, b, c.training, c.evaluating)
		}
		plain, p, other := net.NewPass(pool), net.NewPass(pool), head.NewPass(pool)
		p.HoldFrozen()
		other.LimitEvaluation(2)
		start := func(training bool, views Views) Batch {
			cut, b := net.Cut(training), images
			b.Images = make([]float32, len(b.Labels)*views.Len()*cut.Shape.Len())
			other.Viewer(views).Features(params, training, images, []Cut{cut, head.Cut(training)}, func(at, example, view int, values []float32) {
				if at == 0 {
					copy(b.Images[(example*views.Len()+view)*len(values):], values)
				}
			})
			p.StartAt(cut)
			return b
		}
		for _, views := range []Views{{}, {Flip: true, Shift: 1}} {
			want, got := make([]float32, len(params)), make([]float32, len(params))
			if plain.Gradient(params, images, want) != p.Gradient(params, start(true, Views{}), got) || !slices.Equal(got, want) {
				t.Errorf("%v: another gradient from features", c.frozen)
			}
			evaluate := func(p *Pass, b Batch) Sums {
				return p.Viewer(views).EvaluateBlocks(params, b.Cuts, slices.Values([]Batch{b}))
			}
			if want, got := evaluate(plain, images), evaluate(p, start(false, views)); got != want {
				t.Errorf("%v, %+v: an evaluation of features has %+v, want %+v", c.frozen, views, got, want)
			}
		}
	}
	if cut := frontedNet(t, "a").Cut(true); cut != (Cut{}) {
		t.Errorf("a cut %+v between a convolution and its normalisation", cut)
	}
}

// TestHoldFrozen: frozen weights are packed again only after the next call.
func TestHoldFrozen(t *testing.T) {
	net := frontedNet(t, Backbone)
	params, b := frontedInputs(net)
	p := net.NewPass(kernels.NewPool(1))
	p.HoldFrozen()
	before := p.Evaluate(params, b)
	params[0]++
	if p.Evaluate(params, b) != before {
		t.Error("held weights were packed again")
	}
	p.HoldFrozen()
	if got := p.Evaluate(params, b); got == before || got != net.NewPass(kernels.NewPool(1)).Evaluate(params, b) {
		t.Error("changed weights were not packed again")
	}
}

func TestAbandonedPassHasNoFeatures(t *testing.T) {
	net := frontedNet(t, Backbone)
	params, b := frontedInputs(net)
	p, done := net.NewPass(kernels.NewPool(1)), make(chan struct{})
	p.AbandonWhen(done)
	p.LimitEvaluation(2)
	seen := 0
	p.Viewer(Views{}).Features(params, true, b, []Cut{net.Cut(true)}, func(_, example, _ int, _ []float32) {
		if seen++; example == 1 {
			close(done)
		}
	})
	if seen != 2 {
		t.Errorf("features of %d examples, want the 2 before the pass was abandoned", seen)
	}
}
