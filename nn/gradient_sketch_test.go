package nn

import (
	"math"
	"slices"
	"testing"

	"convoy/gradient"
	"convoy/internal/numeric/tree"
)

// sketchable has every kind of layer that can be sketched, with the neighbours that are fused into it:
// a Winograd convolution, a strided and a 1×1 convolution between normalisations, a dilated one, one that
// covers its input, and fully connected layers. It also has layers that cannot be sketched.
var sketchable = Chain{
	Conv{Out: 32, Kernel: 3, Pad: 1},
	ReLU{},
	Conv{Out: 32, Kernel: 3, Pad: 1},
	ReLU{},
	MaxPool{Kernel: 2},
	BatchNorm{},
	ReLU{},
	Conv{Out: 24, Kernel: 1, NoBias: true},
	BatchNorm{},
	ReLU{},
	Conv{Out: 20, Kernel: 3, Stride: 2, Pad: 1, NoBias: true},
	BatchNorm{},
	Conv{Out: 20, Kernel: 3, Pad: 1, Groups: 2},
	Conv{Out: 18, Kernel: 3, Pad: 2, Dilation: 2},
	Conv{Out: 30, Kernel: 3},
	Flatten{},
	Linear{Out: 40, NoBias: true},
	Tanh{},
	Linear{Out: 21},
	ReLU{},
	Linear{Out: 20},
}

func TestSketchesAreProductsOfTheDenseGradient(t *testing.T) {
	const rank = 3
	all := []string{"2.weight", "7.weight", "10.weight", "13.weight", "14.weight", "16.weight", "18.weight"}
	for _, c := range []struct {
		name     string
		options  Options
		freeze   []string
		sketched []string
		bound    float64
	}{
		{name: "float32", sketched: all, bound: 1e-5},
		{name: "frozen layers", freeze: []string{"0", "13"}, sketched: slices.Delete(slices.Clone(all), 3, 4), bound: 1e-5},
		{name: "mixed precision", options: Options{Mixed: true}, sketched: all, bound: 5e-3},
	} {
		t.Run(c.name, func(t *testing.T) {
			net, err := Build(sketchable, Shape{3, 12, 12}, c.options)
			if err == nil {
				net, err = net.Freeze(c.freeze...)
			}
			if err != nil {
				t.Fatal(err)
			}
			form, params, b := gradient.LowRank(net.Layout(), rank), initial(net), batchOf(net, 8, 2)
			dense, got := make([]float32, net.NumParams()), uniform(form.Sums, 1)
			net.NewPass(pool(t, 1)).Gradient(params, b, dense)
			b.Form = form
			for i, s := range form.Sketches {
				b.Bases = append(b.Bases, uniform(s.Len(), uint64(i)))
			}
			net.NewPass(pool(t, 1)).Gradient(params, b, got)

			var sketched []string
			for _, tensor := range net.Tensors() {
				if tensor.Frozen {
					continue
				}
				want := dense[tensor.Offset:][:tensor.Len]
				if i, found := form.SketchAt(tensor.Offset); found {
					sketched, want = append(sketched, tensor.Name), sketchOf(want, form.Sketches[i], b.Bases[i])
				}
				low, high := form.Window(tensor.Offset, tensor.Offset+tensor.Len)
				if wrong := relativeError(got[low:high], want); !(wrong <= c.bound) {
					t.Errorf("%s: relative error %.2g", tensor.Name, wrong)
				}
			}
			if !slices.Equal(sketched, c.sketched) {
				t.Errorf("sketched %v, want %v", sketched, c.sketched)
			}
			checkSketchesAddInTheTree(t, net, params, b, got)
		})
	}
}

// checkSketchesAddInTheTree checks that the batch's two micro-batches, computed separately on several
// threads, add up to the bits of whole.
func checkSketchesAddInTheTree(t *testing.T, net *Net, params []float32, b Batch, whole []float32) {
	t.Helper()
	pass := net.NewPass(pool(t, 3))
	var halves [2][]float32
	for i := range halves {
		half := b.node(i, i+1)
		half.Form, half.Bases, halves[i] = b.Form, b.Bases, make([]float32, len(whole))
		pass.Gradient(params, half, halves[i])
	}
	if tree.Add(halves[0], halves[1]); !sameBits(halves[0], whole) {
		t.Error("the sum of the halves differs from the whole batch")
	}
	if pass.Gradient(params, b, halves[1]); !sameBits(halves[1], whole) {
		t.Error("three threads differ from one")
	}
}

// sketchOf returns G·Qᵀ and Pᵀ·G for the dense gradient g.
func sketchOf(g []float32, s gradient.Sketch, bases []float32) []float32 {
	sketch, second := make([]float32, s.Len()), s.Rows*s.Rank
	for i, v := range g {
		for k := range s.Rank {
			left, right := i/s.Columns*s.Rank+k, second+k*s.Columns+i%s.Columns
			sketch[left] += v * bases[right]
			sketch[right] += v * bases[left]
		}
	}
	return sketch
}

func relativeError(got, want []float32) float64 {
	var wrong, all float64
	for i, w := range want {
		wrong, all = math.Hypot(wrong, float64(got[i]-w)), math.Hypot(all, float64(w))
	}
	return wrong / max(all, 1e-3)
}
