package nn

import (
	"errors"
	"fmt"
)

// Whiten is a patch-whitening convolution that must be the first layer, and is
// not trained. A training job sets its weights,
// [2·C·Kernel²][C][Kernel][Kernel], so that it decorrelates the patches of the
// training images. Each filter appears with both signs (Jordan, "94% on
// CIFAR-10 in 3.29 seconds on a single GPU", 2024, section 3.2). Net.Init has
// no access to the images, and gives the layer random weights.
type Whiten struct {
	// Kernel is the height and width of the patches that are whitened.
	Kernel int
}

func (l Whiten) String() string { return "Whiten " + squareSides(l.Kernel).formatHxW() }
func (Whiten) typeName() string { return "whiten" }

// maxWhitenPatchValues limits the number of values in a whitened patch, because
// the time for the eigendecomposition grows with the cube of that number.
const maxWhitenPatchValues = 256

var whitenSchema = newLayerSchema(Whiten{Kernel: 2}, Shape{1, 3, 4}, "A first convolution that decorrelates patches of the training images; it is not trained.",
	intAttribute("kernel", 1, 16, func(l *Whiten) *int { return &l.Kernel }, "Side of a patch."),
)

func (l Whiten) buildOp(b *opBuilder, in Shape) (operator, error) {
	patch := in.C * l.Kernel * l.Kernel
	switch {
	case len(b.layerSummaries) > 0:
		return nil, errors.New("it whitens the images themselves: make it the first layer")
	case patch > maxWhitenPatchValues:
		return nil, fmt.Errorf("its patches have %d values, at most %d can be whitened: take a smaller kernel", patch, maxWhitenPatchValues)
	}
	b.frozenLayerNames[b.layerName()] = true
	return Conv{Out: 2 * patch, Kernel: l.Kernel, NoBias: true}.buildOp(b, in)
}
