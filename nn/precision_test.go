package nn

import (
	"slices"
	"strings"
	"testing"
)

// mixed has integers in each rewrite that takes a convolution: inverted with and without a
// pointwise expansion, folded with a sum, and exchanged with a pooling.
var mixed = Chain{
	Conv{Out: 48, Kernel: 3, Pad: 1, NoBias: true},
	BatchNorm{},
	ReLU{},
	Residual{Layers: Chain{Conv{Out: 48, Kernel: 3, Pad: 1, NoBias: true}, BatchNorm{}}},
	ReLU{},
	Conv{Out: 64, Kernel: 3, Stride: 2, Pad: 1, NoBias: true},
	BatchNorm{},
	ReLU6{},
	Conv{Out: 64, Kernel: 3, Pad: 1, Groups: 64, NoBias: true},
	BatchNorm{},
	ReLU6{},
	Conv{Out: 48, Kernel: 1, NoBias: true},
	BatchNorm{},
	Residual{Layers: Chain{
		Conv{Out: 208, Kernel: 1, NoBias: true},
		BatchNorm{},
		SiLU{},
		Conv{Out: 208, Kernel: 5, Pad: 2, Groups: 208, NoBias: true},
		BatchNorm{},
		SiLU{},
		Conv{Out: 48, Kernel: 1, NoBias: true},
		BatchNorm{},
	}},
	Conv{Out: 64, Kernel: 1, NoBias: true},
	AvgPool{Kernel: 2},
	Conv{Out: 48, Kernel: 1},
	GELU{},
	GlobalAvgPool{},
	Linear{Out: 3},
}

func mixedNet(t *testing.T, o Options) *Net {
	net, err := Build(mixed, Shape{3, 11, 9}, o)
	if err != nil {
		t.Fatal(err)
	}
	return net
}

func TestMixedLayers(t *testing.T) {
	net, exact := mixedNet(t, Options{Mixed: true, Int16: true}), mixedNet(t, Options{})
	var algorithms []string
	macs := 0
	for _, l := range net.Layers() {
		if name, ok := strings.CutSuffix(l.Algorithm, " int16"); ok {
			algorithms, macs = append(algorithms, name), macs+l.MACs
		}
	}
	if want := []string{"Winograd F(4×4,3×3)", "direct", "1×1", "1×1", "1×1", "1×1", "1×1"}; !slices.Equal(algorithms, want) {
		t.Errorf("integers in %v, want in %v", algorithms, want)
	}
	if got, want := exact.IntegerShare(), float64(macs)/float64(net.MACs()); got != want {
		t.Errorf("the share of integers is %v, want %v", got, want)
	}
}

// The gradient is close to that of float32. It is the same for any threads, any division of the batch,
// and without the rewrites that decide no bits.
func TestMixedPrecisionGradient(t *testing.T) {
	exact, net := mixedNet(t, Options{}), mixedNet(t, Options{Mixed: true})
	params, b := initial(net), batchOf(net, 8, 4)
	near, _ := whole(exact.NewPass(pool(t, 1)), params, b)
	want, _ := whole(net.NewPass(pool(t, 1)), params, b)
	if d := distance(near, want); !(0 < d && d < 0.05) {
		t.Errorf("the gradient differs from float32's by %.2g of its length", d)
	}
	for _, threads := range []int{3, 16} {
		if got, _ := whole(net.NewPass(pool(t, threads)), params, b); !sameBits(got, want) {
			t.Errorf("%d threads give another gradient", threads)
		}
	}
	net.enabledGraphRewrites = slices.DeleteFunc(slices.Clone(allRewrites), func(r *graphRewrite) bool { return !r.changesRounding })
	if got, _ := divided(net.NewPass(pool(t, 2)), params, b); !sameBits(got, want) {
		t.Error("the plain operators give another gradient, in halves of the batch")
	}
}

func TestMixedInferenceHasTheBitsOfEvaluations(t *testing.T) {
	checkInference(t, mixedNet(t, Options{Mixed: true}), Views{}, 1, 5)
}
