// Package kernels computes the layers of convolutional networks in float32. It has convolutions and fully
// connected layers with all three passes (forward, backward-data and backward-weights), attention,
// pooling, activations, normalisation, dropout, the losses and the optimizers' updates.
//
// Start with Maps (maps.go), which are feature maps in NHWC order, Pool (pool.go), which is the thread
// pool, and Convolution (convolution.go). Weights and their gradients are in PyTorch's order. The first
// layers of a network with few channels instead put 16 images into the lanes of each SIMD vector (Lanes).
//
// # Conventions
//
//   - A plan is an object that computes one layer, like a primitive of oneDNN. It holds the chosen
//     algorithm, packed weights and scratch memory.
//   - x, y, w and b are the input, output, weights and bias. gx, gy, gw and gb are their gradients. z is
//     a residual input.
//   - cuts are the boundaries of a batch's micro-batches: micro-batch m has the examples from cuts[m] up
//     to cuts[m+1].
//   - A pitch is a stride in floats. A channel window is a range of the channels of wider feature maps.
//
// # Determinism
//
// The same arguments give bit-identical results on every CPU and for any number of goroutines:
//
//   - Goroutines divide the outputs among themselves, and the lanes of a vector hold different outputs.
//     Goroutines split a sum only into its K blocks (see below), which are then added in a fixed order.
//   - The order of a sum depends only on the shape of one example. A sum is cut into K blocks of at most
//     256 products. Each K block is a chain of fused multiply-adds (FMA) that starts at +0, and the K
//     blocks are added in order. One uncut chain would have several times the rounding error (Higham,
//     "Accuracy and Stability of Numerical Algorithms", 2002, chapter 4).
//   - Each micro-batch has its own sum of the weight gradients. The micro-batches are added in the fixed
//     binary tree of package tree.
//   - The algorithm of a layer (Convolution.Algorithm) also depends only on the shape of one example. So
//     does the choice of the passes that NewMixedConvolution computes in integers. Sums of integers are
//     exact, so their order does not matter.
//
// The inner loops are assembly for AVX-512, AVX2 and NEON. A generic version in Go with an exact
// FMA is the reference for all of them. CONVOY_KERNELS selects an implementation by name, and the
// build tag purego leaves the assembly out. Package gpu computes the same operations on a GPU.
//
// The doc comment of an operation gives the loop that it computes. An argument of the wrong length is a
// programming error: the functions panic with a message that states the lengths.
//
// # Internal packages
//
// This package has the API and chooses the algorithms, which are packages below internal:
//
//	direct       the tiled convolution (implicit GEMM), also 1×1; inverted residual blocks
//	interleaved  narrow groups, depth multipliers and few outputs, several in each vector
//	depthwise    convolutions with a group for each channel
//	winograd     F(4×4,3×3) and F(2×2,5×5)
//	lanes        convolutions with 16 images in the lanes of each vector
//	linear       fully connected layers
//	attention    scaled dot-product attention
//	norm         normalisations and gates, with their residual sums and activations
//	pooling      max and average pooling, also adaptive
//	remap        padding and cropping; space-to-batch for dilated convolutions
//	elementwise  activations, dropout, copies and the optimizers' updates
//
// The algorithms are built on these packages:
//
//	gemm         the micro-kernels of matrix multiplication, their packing and prefetching
//	matrix       products of small matrices on one thread
//	integer      quantisation of GEMM operands to 16-bit integers, for mixed precision
//	strips       fusion of a convolution with its neighbouring layers, on strips of pixels in the cache
//	split        division of outputs among tasks, and of sums into K blocks
//	tensor       feature maps and shapes
//	isa          the choice of an instruction set
//	gen, simd    the generator of the assembly, and its output
//
// A dilated convolution runs one of these algorithms after space-to-batch (convolution_dilated.go). A
// vision transformer's tokens are feature maps of one row, so its fully connected layers are 1×1
// convolutions.
//
// Most tests of the internal packages are in this package. Run all of them with go test ./kernels/...
package kernels

//go:generate go run -tags generator ./internal/gen
