package nn

import (
	"testing"

	"convoy/kernels"
)

func TestAnAbandonedPassSkipsItsLayers(t *testing.T) {
	net, err := Build(Chain{Flatten{}, Linear{Out: 4}, Linear{Out: 4}, Linear{Out: 2}}, Shape{C: 1, H: 2, W: 2}, Options{})
	if err != nil {
		t.Fatal(err)
	}
	p, done, layers := net.NewPass(kernels.NewPool(1)), make(chan struct{}), 0
	p.AbandonWhen(done)
	b := Batch{Images: make([]float32, 4), Labels: []int32{1}, Cuts: []int{0, 1}, Final: func(int) {
		if layers++; layers == 1 {
			close(done)
		}
	}}
	for range 2 {
		p.Gradient(make([]float32, net.NumParams()), b, make([]float32, net.NumParams()))
	}
	if layers != 1 {
		t.Errorf("%d layers went backward, want 1", layers)
	}
}
