package gpu

import (
	"strings"
	"testing"

	"convoy/kernels/gpu/gputest"
	"convoy/nn"
)

func TestPoolingLayersMatchTheCPU(t *testing.T) {
	in, conv := nn.Shape{C: 20, H: 9, W: 8}, nn.Conv{Out: 36, Kernel: 1}
	head := nn.Chain{nn.GlobalAvgPool{}, nn.Linear{Out: 5}}
	stem := nn.Chain{
		nn.Named{Name: "stem", Layer: conv},
		nn.ReLU{},
		nn.MaxPool{Kernel: 3, Stride: 2, Ceil: true},
		nn.LRN{Size: 5, Alpha: 0.5, Beta: 0.75, K: 2},
		conv, head,
	}
	compareCases(t,
		netCase{name: "ReLU, max pooling and LRN", in: in, layers: stem},
		netCase{name: "frozen stem", in: in, layers: stem, freeze: []string{"stem"}},
		netCase{name: "branches", in: in, layers: nn.Chain{conv, nn.Branches{
			{nn.MaxPool{Kernel: 3, Stride: 1, Pad: 1}},
			{nn.AvgPool{Kernel: 3, Stride: 1, Pad: 1, ExcludePad: true}},
			{nn.MaxPool{Kernel: 5, Stride: 1, Pad: 2}},
		}, head}},
		netCase{name: "auxiliary classifier", in: in, layers: nn.Chain{
			conv, nn.Auxiliary{Weight: 0.3, Chain: nn.Chain{nn.AvgPool{Kernel: 5, Stride: 3}, head}}, nn.MaxPool{Kernel: 2}, head,
		}},
		netCase{name: "shortcut without parameters", in: in, layers: nn.Chain{
			conv, nn.Residual{Layers: nn.Chain{nn.Conv{Out: 41, Kernel: 1, Stride: 2}}, Shortcut: nn.Chain{nn.Widen{Out: 41, Stride: 2}}}, head,
		}},
	)
}

func TestLRNWithAnotherExponentRunsOnTheCPU(t *testing.T) {
	net := netCase{in: nn.Shape{C: 6, H: 2, W: 2}, layers: nn.Chain{
		nn.LRN{Size: 3, Alpha: 0.5, Beta: 0.5, K: 2}, nn.GlobalAvgPool{}, nn.Linear{Out: 5},
	}}.build(t)
	var note string
	placed := net.On(nn.NewGPU(gputest.Open(t)), func(message string) { note = message })
	assertSameResults(t, allResults(t, placed), allResults(t, net))
	if !strings.Contains(note, "no GPU kernels") || !strings.Contains(note, "beta 0.5") {
		t.Errorf("the note is %q, want one that names the exponent", note)
	}
}
