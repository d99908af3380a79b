package models

import (
	"convoy/nn"
	"convoy/optim"
)

// Blank allocates a training state for the network and an SGD optimizer, with
// all parameters and optimizer state set to zero.
//
// Deprecated: use Zeros.
func Blank(net *nn.Net, o optim.SGD) *optim.State { return Zeros(net, o) }
