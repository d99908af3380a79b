package zoo_test

import (
	"fmt"
	"testing"

	"convoy/internal/test/golden"
	"convoy/kernels"
	"convoy/nn"
)

// TestGoldenGeometry has the cases of test/bench/torch/golden_geometry.py.
func TestGoldenGeometry(t *testing.T) {
	pool := kernels.NewPool(1)
	defer pool.Close()
	c := golden.Load(t, "testdata/geometry.safetensors")
	for i, layer := range c.Meta["layers"].([]any) {
		tensor := func(name string) []float32 { return c.F32(fmt.Sprint(name, ".", i)) }
		shape := func(name string) nn.Shape {
			dims := c.Dims(fmt.Sprint(name, ".", i))
			return nn.Shape{C: dims[1], H: dims[2], W: dims[3]}
		}
		name := fmt.Sprintf("%s on %v", layer, shape("x"))
		model := parseLayers(t, fmt.Sprintf("[{type: conv, out: 2, kernel: 1}, %s, {type: flatten}]", layer))
		net, err := nn.Build(model, shape("x"), nn.Options{})
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if out := net.Layers()[1].Out; out != shape("y") {
			t.Fatalf("%s ends in %v, want %v", name, out, shape("y"))
		}
		p, y, grad := net.NewPass(pool), make([]float32, net.Classes()), make([]float32, net.NumParams())
		p.Examine(tensor("param"), tensor("x"), nil, nil, y)
		p.Gradient(tensor("param"), nn.Batch{Images: tensor("x"), Labels: []int32{0}, Cuts: []int{0, 1}}, grad)
		golden.Near(t, "the output of "+name, y, tensor("y"), 1e-5)
		golden.Near(t, "the gradient of "+name, grad, tensor("grad"), 1e-5)
	}
}
