package models

import (
	"fmt"
	"slices"

	"convoy/internal/numeric/fmath"
	"convoy/internal/target"
	"convoy/nn"
)

// head returns the last layer with parameters, and the layers after it.
func head(net *nn.Net) (last nn.Info, after []nn.Info) {
	for _, l := range net.Layers() {
		switch {
		case l.Auxiliary:
		case l.Params > 0:
			last, after = l, nil
		default:
			after = append(after, l)
		}
	}
	return last, after
}

// checkEnd returns an error if a network has no negative outputs, but its targets need them.
func checkEnd(net *nn.Net, kind target.Kind) error {
	_, after := head(net)
	for _, l := range after {
		if slices.Contains([]string{"relu", "relu6", "sigmoid", "hard_sigmoid"}, l.Type) {
			return kind.Refuse(target.OwnLoss, fmt.Sprintf("the final layer %s (%s)", l.Name, l.Type))
		}
	}
	return nil
}

// expectFewLabels lowers the head's biases so that an example starts with about two labels (Lin et
// al., "Focal loss for dense object detection", 2017, section 3.3). Otherwise the many absent classes
// would make the first gradients large.
func expectFewLabels(net *nn.Net, params []float32) {
	last, _ := head(net)
	if _, biases := parametersOf(net, last.Name, params); len(biases) == net.Classes() {
		for i := range biases {
			biases[i] -= float32(fmath.Log(float64(len(biases)) / 2))
		}
	}
}
