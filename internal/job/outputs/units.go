package outputs

import (
	"fmt"
	"slices"

	"convoy/internal/lists"
	"convoy/internal/target"
	"convoy/nn"
)

// IdentityScales returns n identity scales (mean 0, standard deviation 1). They
// describe regression outputs that are in the user's original units, and not
// standardised.
func IdentityScales(n int) []target.Scale { return slices.Repeat([]target.Scale{{Std: 1}}, n) }

// A Head is the last layer with weights in a network. The network's
// outputs are that layer's values times postHeadMultiplier plus postHeadOffset, so
// changing the layer's weights and bias can rescale the outputs.
type Head struct {
	Weights, Bias                      nn.Tensor
	postHeadMultiplier, postHeadOffset float64
}

// FindHead returns the last layer with weights in the network net,
// which was built from layers. It returns an error that names the obstructing
// layer if changing the head's weights cannot rescale the outputs to other
// units, for example because an activation follows the head.
func FindHead(layers nn.Chain, net *nn.Net) (Head, error) {
	h := Head{postHeadMultiplier: 1}
	if _, single := SingleLogitOf(layers); single { // the head then has that one output
		layers = layers[:len(layers)-1]
	}
	for _, l := range slices.Backward(Flatten(layers)) {
		switch l := l.(type) {
		case nn.Linear, nn.StandardizedLinear, nn.Conv, nn.BatchNorm:
			err := h.findWeightsAndBias(net)
			return h, err
		case nn.Multiply:
			h.postHeadMultiplier *= float64(l.Factor)
		case nn.Offset:
			h.postHeadOffset += float64(h.postHeadMultiplier * float64(l.Value))
		default:
			if !commutesWithAffineMap(l) {
				return h, fmt.Errorf("it ends in %.60v, and not in one linear layer", l)
			}
		}
	}
	panic("outputs: a network without weights")
}

// Flatten expands nested sequential containers in l, and returns the
// layers as one flat list in execution order.
func Flatten(l nn.Layer) []nn.Layer {
	switch l := l.(type) {
	case nn.Chain:
		return slices.Concat(lists.Map(l, Flatten)...)
	case nn.Named:
		return Flatten(l.Layer)
	case nn.Block:
		return Flatten(l.Layers)
	}
	return []nn.Layer{l}
}

// commutesWithAffineMap reports whether the layer l satisfies l(a·x + b) =
// a·l(x) + b in evaluation mode, for all a > 0. Such a layer does not prevent a
// change of a regression's output units.
func commutesWithAffineMap(l nn.Layer) bool {
	switch l := l.(type) {
	case nn.AvgPool:
		return l.Pad == 0 && l.PadHW == nn.Sides{}
	case nn.Flatten, nn.Dropout, nn.ChannelDropout, nn.GlobalAvgPool, nn.AdaptiveAvgPool, nn.AdaptiveMaxPool, nn.MaxPool:
		return true
	}
	return false
}

func (h *Head) findWeightsAndBias(net *nn.Net) error {
	layout := net.Layout()
	layer := layout[len(layout)-1].Layer()
	named := func(name string) nn.Tensor {
		return lists.Find(net.Tensors(), func(t nn.Tensor) bool { return t.Name == layer+name })
	}
	h.Weights, h.Bias = named(".weight"), named(".bias")
	if n := NumHeadOutputs(net); h.Bias.Len != n || h.Weights.Len == 0 || h.Weights.Dims[0] != n {
		return fmt.Errorf("its last layer %s does not have weights and a bias for each output", layer)
	}
	return nil
}

// ConvertTargetScales rescales the regression head's weights and bias in params from one
// target standardisation (mean and standard deviation) to another. The
// predictions do not change: the new outputs, decoded with newScales, equal the
// old outputs, decoded with oldScales.
func (h Head) ConvertTargetScales(params []float32, oldScales, newScales []target.Scale) {
	inputs := h.Weights.Len / h.Bias.Len
	for i := range h.Bias.Len {
		before, after := oldScales[i].Applied(), newScales[i].Applied()
		gain, shift := before.Std/after.Std, (before.Mean-after.Mean)/after.Std
		row, bias := params[h.Weights.Offset+i*inputs:][:inputs], &params[h.Bias.Offset+i]
		if gain == 1 && shift == 0 {
			continue
		}
		for k, w := range row {
			row[k] = float32(gain * float64(w))
		}
		*bias = float32(float64(gain*float64(*bias)) + (float64((gain-1)*h.postHeadOffset)+shift)/h.postHeadMultiplier)
	}
}
