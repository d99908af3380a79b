package compute

import (
	"slices"
	"strings"

	"convoy/nn"
)

// A gradientReadyPoint is a moment in a simulated training pass at which another layer's gradient is final.
type gradientReadyPoint struct {
	// timeFraction is the fraction of the simulated training pass's time that
	// has elapsed, from 0 to 1.
	timeFraction float64
	// gradientFinalFromOffset is the offset in the parameter vector from which on all
	// gradients are final.
	gradientFinalFromOffset int
}

// These constants model the time of a training pass. For ResNets, NiN and MobileNet, they predict when each
// layer's gradient is final to within a tenth of the time of a real pass.
const (
	// modelledMACsPerOutputElement is the cost of one element of a layer's output, in multiply-adds. It
	// accounts for normalisation, activation functions and pooling, which read and write each element.
	modelledMACsPerOutputElement = 32
	// backwardToForwardRatio is the time of a layer's backward pass relative to its forward pass. Half of
	// that time goes to the gradient of the layer's input.
	backwardToForwardRatio = 1.75
)

// An operatorCost is the modelled cost of one top-level operator of the network, including the operators
// nested in it, such as the layers of a residual block.
type operatorCost struct {
	// forwardMACs is the cost of the operator's forward pass, in multiply-adds.
	forwardMACs float64
	// firstTrainableParamOffset is the offset of the operator's first trainable
	// parameter in the parameter vector, or -1 if the operator has none.
	firstTrainableParamOffset int
}

// gradientReadyPointsOf estimates the moments of a training pass at which more of the gradient is final, in
// chronological order. A real pass calls nn.Batch.Final at these moments.
func gradientReadyPointsOf(net *nn.Net) (points []gradientReadyPoint) {
	operators, spent := operatorCosts(net), 0.0
	for _, o := range operators {
		spent += o.forwardMACs
	}
	firstTrained := slices.IndexFunc(operators, func(o operatorCost) bool { return o.firstTrainableParamOffset >= 0 })
	if firstTrained < 0 {
		return nil
	}
	for _, o := range slices.Backward(operators[firstTrained+1:]) {
		spent += float64(backwardToForwardRatio * o.forwardMACs)
		if o.firstTrainableParamOffset >= 0 {
			points = append(points, gradientReadyPoint{spent, o.firstTrainableParamOffset})
		}
	}
	spent += float64(backwardToForwardRatio / 2 * operators[firstTrained].forwardMACs)
	for i := range points {
		points[i].timeFraction /= spent
	}
	return points
}

func operatorCosts(net *nn.Net) (operators []operatorCost) {
	operatorOf := map[string]int{} // maps a layer's name to the index of its top-level operator
	for _, o := range net.Plan().Training {
		if o.Depth == 0 {
			operators = append(operators, operatorCost{firstTrainableParamOffset: -1})
		}
		for _, layer := range o.Layers {
			operatorOf[layer] = len(operators) - 1
		}
	}
	for _, l := range net.Layers() {
		operators[operatorOf[l.Name]].forwardMACs += float64(l.MACs + modelledMACsPerOutputElement*l.Out.Len())
	}
	for _, t := range slices.Backward(net.Tensors()) {
		for name := t.Name; !t.Frozen && strings.Contains(name, "."); {
			name = name[:strings.LastIndexByte(name, '.')]
			if i, isLayer := operatorOf[name]; isLayer {
				operators[i].firstTrainableParamOffset = t.Offset
				break
			}
		}
	}
	return operators
}
