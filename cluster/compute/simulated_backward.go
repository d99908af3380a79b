package compute

import (
	"slices"
	"strings"

	"convoy/internal/netplan"
	"convoy/nn"
)

// A release is a moment of a training pass at which more of the gradient is final.
type release struct {
	share float64 // of the pass's time that is over, 0 to 1
	first int     // the gradients of the parameters from here on are final
}

// With these costs, the moments for ResNets, NiN and MobileNet are within a tenth of a real pass.
const (
	// valueMACs is how many multiply-adds take as long as one value of a layer's output, which
	// normalisations, activations and pooling read and write.
	valueMACs = 32
	// backwardCost is relative to the forward pass. Half of it is for the gradient of the input.
	backwardCost = 1.75
)

// An operatorCost describes an operator of the network's outermost chain, with those inside it.
type operatorCost struct {
	forward float64 // in multiply-adds
	first   int     // its first parameter that is trained, or -1
}

// releasesOf returns the moments at which a real pass calls nn.Batch.Final, in order.
func releasesOf(net *nn.Net) (releases []release) {
	operators, spent := operatorCosts(net), 0.0
	for _, o := range operators {
		spent += o.forward
	}
	firstTrained := slices.IndexFunc(operators, func(o operatorCost) bool { return o.first >= 0 })
	if firstTrained < 0 {
		return nil
	}
	for _, o := range slices.Backward(operators[firstTrained+1:]) {
		spent += float64(backwardCost * o.forward)
		if o.first >= 0 {
			releases = append(releases, release{spent, o.first})
		}
	}
	spent += float64(backwardCost / 2 * operators[firstTrained].forward)
	for i := range releases {
		releases[i].share /= spent
	}
	return releases
}

func operatorCosts(net *nn.Net) (operators []operatorCost) {
	operatorOf := map[string]int{} // by the name of a layer
	for _, o := range netplan.Of(net).Training {
		if o.Depth == 0 {
			operators = append(operators, operatorCost{first: -1})
		}
		for _, layer := range o.Layers {
			operatorOf[layer] = len(operators) - 1
		}
	}
	for _, l := range net.Layers() {
		operators[operatorOf[l.Name]].forward += float64(l.MACs + valueMACs*l.Out.Len())
	}
	for _, t := range slices.Backward(net.Tensors()) {
		for name := t.Name; !t.Frozen && strings.Contains(name, "."); {
			name = name[:strings.LastIndexByte(name, '.')]
			if i, isLayer := operatorOf[name]; isLayer {
				operators[i].first = t.Offset
				break
			}
		}
	}
	return operators
}
