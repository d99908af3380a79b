package nn

import "fmt"

// Inception is GoogLeNet's module (Szegedy et al., "Going deeper with
// convolutions", 2015, figure 2b): four parallel branches, with a ReLU after
// each convolution. The fields are numbers of channels, and correspond to the
// columns of the paper's table 1.
type Inception struct {
	// Conv1 is the number of output channels of the Inception module's 1×1
	// branch.
	Conv1 int
	// Reduce3 and Conv3 are the output channels of the 1×1 reduction and of the
	// 3×3 convolution in the Inception module's 3×3 branch.
	Reduce3, Conv3 int
	// Reduce5 and Conv5 are the output channels of the 1×1 reduction and of the
	// 5×5 convolution in the Inception module's 5×5 branch.
	Reduce5, Conv5 int
	// Proj is the number of output channels of the 1×1 projection in the
	// Inception module's max-pooling branch.
	Proj int
}

func (l Inception) String() string {
	return fmt.Sprintf("Inception %d, %d to %d, %d to %d, %d", l.Conv1, l.Reduce3, l.Conv3, l.Reduce5, l.Conv5, l.Proj)
}

func (Inception) typeName() string  { return "inception" }
func (Inception) isCompositeLayer() {}

var inceptionSchema = newLayerSchema(Inception{1, 2, 1, 1, 2, 1}, Shape{2, 2, 1}, "GoogLeNet's Inception module with four branches. A ReLU follows each convolution.",
	channelCountAttribute("1x1", func(l *Inception) *int { return &l.Conv1 }, "Channels of the 1×1 branch."),
	channelCountAttribute("3x3_reduce", func(l *Inception) *int { return &l.Reduce3 }, "Channels of the 1×1 convolution before the 3×3 one."),
	channelCountAttribute("3x3", func(l *Inception) *int { return &l.Conv3 }, "Channels of the 3×3 branch."),
	channelCountAttribute("5x5_reduce", func(l *Inception) *int { return &l.Reduce5 }, "Channels of the 1×1 convolution before the 5×5 one."),
	channelCountAttribute("5x5", func(l *Inception) *int { return &l.Conv5 }, "Channels of the 5×5 branch."),
	channelCountAttribute("pool_proj", func(l *Inception) *int { return &l.Proj }, "Channels of the pooling branch."),
)

// branches returns the layers of the Inception module's four parallel branches.
func (l Inception) branches() Branches {
	return Branches{
		{Conv{Out: l.Conv1, Kernel: 1}, ReLU{}},
		{Conv{Out: l.Reduce3, Kernel: 1}, ReLU{}, Conv{Out: l.Conv3, Kernel: 3, Pad: 1}, ReLU{}},
		{Conv{Out: l.Reduce5, Kernel: 1}, ReLU{}, Conv{Out: l.Conv5, Kernel: 5, Pad: 2}, ReLU{}},
		{MaxPool{Kernel: 3, Stride: 1, Pad: 1}, Conv{Out: l.Proj, Kernel: 1}, ReLU{}},
	}
}

func (l Inception) withDefaultInit(i Init) Layer { return l.branches().withDefaultInit(i) }
func (l Inception) buildOp(b *opBuilder, in Shape) (operator, error) {
	return l.branches().buildBlock(b, in, l)
}
