// Package kernels computes the layers of convolutional networks on float32: convolution and
// fully connected layers in all three directions (forward, backward-data and
// backward-weights), attention, pooling, activations, normalisation, dropout, the losses and
// the optimizer's update. Feature maps are NHWC (Maps). At the front of a network with few
// channels, the lanes of the vectors hold 16 images (Lanes). Weights and their gradients are
// in PyTorch's order.
//
// The kernels are deterministic. The same arguments give bit-identical results on
// every CPU and for any number of goroutines:
//
//   - Goroutines split outputs, and the lanes of a vector hold different outputs. Goroutines
//     split a sum only into its K blocks (see below), which are then added in the same order.
//   - The order of a sum follows from the geometry of one example. A sum is an FMA chain
//     that starts at +0 and is cut after at most 256 products. These K blocks, which the
//     code also calls pieces, are added in order. One uncut chain has several times the
//     rounding error (Higham, "Accuracy and Stability of Numerical Algorithms", 2002,
//     chapter 4).
//   - Each micro-batch has its own sum of the weights' gradients. The micro-batches are
//     added in the fixed tree of package tree.
//   - The algorithm of a layer (Convolution.Algorithm) also follows from the geometry of
//     one example. So does which directions of NewMixedConvolution multiply integers. Sums of
//     integers are exact, so their order does not matter.
//
// The inner loops are assembly for AVX-512, AVX2 and NEON. A generic version in Go with an exact
// FMA is the reference for all of them. CONVOY_KERNELS selects an implementation by name, and the
// build tag purego leaves the assembly out.
//
// The doc comment of an operation is the loop that it computes. Lengths that do not fit are a
// programmer's error: the functions panic with a message that has the numbers.
//
// This package has the API and chooses the algorithms, which are packages below internal:
//
//	direct       the tiled convolution (implicit GEMM), also 1×1; inverted residual blocks
//	interleaved  narrow groups, depth multipliers and few outputs, several in each vector
//	depthwise    convolutions with a group for each channel
//	winograd     F(4×4,3×3) and F(2×2,5×5)
//	lanes        16 images in the lanes of the vectors
//	linear       fully connected layers
//	attention    scaled dot-product attention
//	norm         normalisations and gates, with their residual sums and activations
//	pooling      max and average pooling, also adaptive
//	remap        padding and cropping; the phases of dilated convolutions
//	elementwise  activations, dropout, copies and the optimizers' updates
//
// They are built on these:
//
//	gemm         the micro-kernels of matrix multiplication, their packing and prefetching
//	matrix       products of small matrices on one thread
//	integer      how their operands are rounded to 16-bit integers, for mixed precision
//	strips       how a convolution runs its neighbours' passes on strips that are in the cache
//	split        how outputs are divided among tasks, and sums into K blocks
//	tensor       feature maps and shapes
//	isa          the choice of an instruction set
//	gen, simd    the generator of the assembly, and its output
//
// A dilated convolution runs one of these algorithms on the phases of the image
// (convolution_dilated.go). A vision transformer's tokens are maps of one row, so its fully
// connected layers are 1×1 convolutions.
package kernels

//go:generate go run -tags generator ./internal/gen
