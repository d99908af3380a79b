package gpu

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"strconv"
	"testing"

	"convoy/kernels/gpu/gputest"
	"convoy/nn"
)

var numNetworks = flag.Int("networks", 20, "number of random networks")

// Random nesting reaches the combinations of channel windows, in-place operators, accumulated gradients and
// fused epilogues that no built-in network has.
func TestRandomNetworks(t *testing.T) {
	driver := gputest.Open(t)
	for seed := range *numNetworks {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r := rand.New(rand.NewPCG(uint64(seed), 9))
			body := randomLayers(r, stem.Out, 2)
			c := netCase{in: nn.Shape{C: 3, H: 7 + r.IntN(3), W: 8}, layers: nn.Chain{stem, body, nn.GlobalAvgPool{}, nn.Linear{Out: 4}}, options: nn.Options{Int16: r.IntN(4) == 0}}
			for _, tensor := range c.build(t).Layout() {
				if layer := tensor.Layer(); seed%2 == 1 && r.IntN(4) == 0 && layer != strconv.Itoa(len(body)+2) {
					c.freeze = append(c.freeze, layer)
				}
			}
			t.Logf("%#v, frozen %v", body, c.freeze)
			compareWithCPU(t, c.build(t), driver)
		})
	}
}

// randomLayers returns layers that keep the shape of feature maps with the given number of channels.
func randomLayers(r *rand.Rand, channels, depth int) (layers nn.Chain) {
	conv := func(out int) nn.Conv {
		k := 1 + 2*r.IntN(2)
		return nn.Conv{Out: out, Kernel: k, Pad: k / 2, NoBias: r.IntN(2) == 0}
	}
	for range 1 + r.IntN(4) {
		choices := []nn.Layer{
			conv(channels), conv(channels),
			nn.Conv{Out: channels, Kernel: 3, Pad: 1, Groups: channels},
			nn.BatchNorm{},
			nn.BatchNorm{NoScale: true},
			nn.LayerNorm{},
			nn.LayerScale{Initial: 0.5},
			nn.SqueezeExcite{Hidden: 3},
			nn.ReLU{},
			nn.GELU{},
			nn.HardSwish{},
			nn.Tanh{},
			nn.Dropout{Rate: 0.2},
			nn.StochasticDepth{Rate: 0.2},
			nn.MaxPool{Kernel: 3, Stride: 1, Pad: 1},
			nn.AvgPool{Kernel: 3, Stride: 1, Pad: 1},
		}
		next := choices[r.IntN(len(choices))]
		if depth > 0 {
			switch inner := func() nn.Chain { return randomLayers(r, channels, depth-1) }; r.IntN(8) {
			case 0, 1:
				next = nn.Residual{Layers: inner()}
			case 2:
				next = nn.Residual{Layers: inner(), Shortcut: inner()}
			case 3:
				next = nn.Block{Layers: nn.Chain{nn.Branches{inner(), inner()}, conv(channels)}}
			}
		}
		layers = append(layers, next)
	}
	return layers
}
