package onnx

import (
	"cmp"

	"convoy/nn"
)

func (g *graph) sliceChannels(l nn.Slice, x value) value {
	end := cmp.Or(l.End, x.C)
	x = g.apply("Slice", g.maps(x), g.indices(l.Start), g.indices(end), g.indices(1))
	x.C = end - l.Start
	return x
}

func (g *graph) shuffleChannels(l nn.ChannelShuffle, x value) value {
	groups := g.reshape(g.maps(x), l.Groups, x.C/l.Groups, x.H*x.W)
	return g.reshape(g.transpose(groups, 0, 2, 1, 3), x.C, x.H, x.W)
}

func (g *graph) unflatten(l nn.Unflatten, x value) value {
	x.Shape = nn.Shape{C: x.C / (l.Height * l.Width), H: l.Height, W: l.Width}
	return g.reshape(x, x.C, x.H, x.W)
}
