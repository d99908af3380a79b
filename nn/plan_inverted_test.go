package nn

import (
	"slices"
	"testing"
)

// invertedBlocks returns the number of layers in each fused block of a chain.
func invertedBlocks(c *opChain) (sizes []int) {
	for _, node := range c.nodes {
		switch op := node.op.(type) {
		case *invertedResidualOp:
			sizes = append(sizes, len(op.convs))
		case *residualOp:
			sizes = append(sizes, invertedBlocks(op.mainBranch)...)
		}
	}
	return sizes
}

func TestInvertedResidualsHaveTheBitsOfEvaluations(t *testing.T) {
	conv := func(out, kernel, stride, groups int) Chain {
		return Chain{Conv{Out: out, Kernel: kernel, Stride: stride, Pad: kernel / 2, Groups: groups, NoBias: out != 20}, BatchNorm{}}
	}
	block := func(mid, kernel, stride, out int, activation Layer) Chain {
		return Chain{conv(mid, 1, 1, 1), activation, conv(mid, kernel, stride, mid), activation, conv(out, 1, 1, 1)}
	}
	head := Chain{GlobalAvgPool{}, Linear{Out: 3}}
	for name, c := range map[string]struct {
		layers Chain
		in     Shape
		want   []int
	}{
		"a stem, and blocks with and without a sum": {
			Chain{
				Chain{conv(8, 3, 2, 1), ReLU6{}, conv(8, 3, 1, 8), ReLU6{}, conv(5, 1, 1, 1)},
				block(20, 3, 2, 6, ReLU6{}),
				Residual{Layers: block(18, 5, 1, 6, SiLU{})},
				Residual{Layers: block(9, 3, 2, 7, ReLU{}), Shortcut: conv(7, 1, 2, 1)},
				ReLU{},
				head,
			},
			Shape{3, 17, 13},
			[]int{3, 3, 3, 3},
		},
		"a depthwise layer before the expansion": {Chain{conv(4, 1, 1, 1), conv(4, 3, 1, 4), block(9, 3, 1, 3, ReLU{}), head}, Shape{2, 3, 5}, []int{2, 3}},
		"squeeze-and-excitation": {
			Chain{conv(20, 1, 1, 1), SiLU{}, conv(20, 5, 2, 20), SiLU{}, SqueezeExcite{Hidden: 2}, conv(3, 1, 1, 1), head},
			Shape{2, 5, 4},
			[]int{2},
		},
		"no expansion":             {Chain{conv(4, 3, 1, 4), ReLU{}, conv(6, 1, 1, 1), ReLU{}, head}, Shape{4, 3, 5}, []int{2}},
		"an expansion by Winograd": {Chain{conv(16, 3, 1, 1), conv(16, 3, 1, 16), conv(2, 1, 1, 1), head}, Shape{16, 4, 4}, []int{2}},
		"the features are inside":  {Chain{block(6, 3, 1, 3, ReLU{}), GlobalAvgPool{}}, Shape{2, 3, 3}, []int{2}},
	} {
		t.Run(name, func(t *testing.T) {
			net := build(t, c.layers, c.in)
			if op, _ := net.buildInferenceOps(); !slices.Equal(invertedBlocks(op), c.want) {
				t.Errorf("blocks of %v layers, want %v", invertedBlocks(op), c.want)
			}
			checkInference(t, net, Views{}, 1, 4)
		})
	}
}
