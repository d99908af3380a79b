package nn

import (
	"errors"
	"fmt"
)

// Whiten is a first convolution that is not trained. A job sets its weights, [2·C·Kernel²][C]
// [Kernel][Kernel], so that it decorrelates the patches of the training images; each output
// comes with both signs (Jordan, "94% on CIFAR-10 in 3.29 seconds on a single GPU", 2024,
// section 3.2). Net.Init knows no images, and gives it random weights.
type Whiten struct {
	Kernel int // height and width
}

func (l Whiten) String() string { return "Whiten " + squareSides(l.Kernel).formatHxW() }
func (Whiten) typeName() string { return "whiten" }

// maxWhitenPatchValues limits the values of a patch: the time for its eigenvectors grows with their cube.
const maxWhitenPatchValues = 256

var whitenSchema = newLayerSchema(Whiten{Kernel: 2}, Shape{1, 3, 4}, "A first convolution that decorrelates patches of the training images; it is not trained.",
	intAttribute("kernel", 1, 16, func(l *Whiten) *int { return &l.Kernel }, "Side of a patch."),
)

func (l Whiten) buildOp(b *opBuilder, in Shape) (operator, error) {
	patch := in.C * l.Kernel * l.Kernel
	switch {
	case len(b.layerInfos) > 0:
		return nil, errors.New("it whitens the images themselves: make it the first layer")
	case patch > maxWhitenPatchValues:
		return nil, fmt.Errorf("its patches have %d values, at most %d can be whitened: take a smaller kernel", patch, maxWhitenPatchValues)
	}
	b.frozenNames[b.layerName()] = true
	return Conv{Out: 2 * patch, Kernel: l.Kernel, NoBias: true}.buildOp(b, in)
}
