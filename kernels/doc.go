// Package kernels computes the layers of convolutional networks on float32: convolution and
// fully connected layers in all three directions (forward, backward-data and
// backward-weights), pooling, activations, normalisation, dropout, the losses and the
// optimizer's update. Feature maps are NHWC (Maps). At the front of a network with few
// channels, the lanes of the vectors hold 16 images (Lanes). Weights and their gradients are
// in PyTorch's order.
//
// The kernels are deterministic. The same arguments give bit-identical results on
// every CPU and for any number of goroutines:
//
//   - Goroutines split outputs, never sums, and the lanes of a vector hold different
//     outputs.
//   - The order of a sum follows from the geometry of one example. A sum is an FMA chain
//     that starts at +0 and is cut after at most 256 products. These K blocks, which the
//     code calls pieces, are added in order. One uncut chain has several times the
//     rounding error (Higham, "Accuracy and Stability of Numerical Algorithms", 2002,
//     chapter 4).
//   - Each micro-batch has its own sum of the weights' gradients. The micro-batches are
//     added in the fixed tree of package tree.
//   - The algorithm of a layer (Convolution.Algorithm) also follows from the geometry of
//     one example.
//
// The micro-kernels and other inner loops are assembly for AVX-512, AVX2 and NEON, which
// internal/gen writes into internal/simd. loops_*.go, also generated, are their tables. A
// generic version in Go with an exact FMA is the reference for all of them. CONVOY_KERNELS
// selects an implementation by name, and the build tag purego leaves the assembly out. A
// matrix multiplication (GEMM) packs one operand into panels, and its micro-kernel keeps a
// tile of sums in registers, as in Goto and van de Geijn, "Anatomy of high-performance matrix
// multiplication", 2008. Convolution needs no im2col matrix when channels are innermost, as in
// Dukhan, "The Indirect Convolution Algorithm", 2019, and in oneDNN.
//
// The generated code has no masked instructions. Elements that do not fill a vector go through
// a padded tile or the generic loop, on all targets alike. Only the tiles of convolutions can end
// with 8 outputs instead of 16.
//
// Where to look:
//
//	convolution.go, groups.go   the plan of a convolution, and how it chooses an algorithm
//	direct, correlation         direct convolution (implicit GEMM), also 1×1
//	direct_both                 both gradients of a small 1×1 layer from one strip
//	depthwise                   a group for each channel, in a ring of rows that prefetches the next strip
//	winograd                    F(4×4,3×3) and F(2×2,5×5), in all three directions
//	share, pooled_convolution   for inference: shared weights, and a stem in strips
//	activation_sink             for inference: activations on outputs that are in the cache
//	sparse, sparse_weights      direct convolutions and their gradients skip the zeros after a ReLU;
//	sparse_rows                 their inner loops, and why the bits stay the same
//	inverted                    inverted residual blocks with fixed weights, in strips of rows
//	lanes                       16 images in the lanes of the vectors
//	linear                      fully connected layers, and updates by factors
//	normalisation, channelwise  normalisation, residual sum and activation in one pass;
//	columns, fused_activation   their inner loops and activations
//	strips, *_strips            these passes within direct and depthwise convolutions, on strips
//	                            that are in the cache; Winograd layers read and write stored maps
//	shared_moments              one measurement for the normalisations of a dense block
//	gate                        factors for each example: squeeze-and-excitation, stochastic depth
//	layer_norm                  normalisation of each pixel, whose sums have 16 parts on all targets
//	update                      what an optimizer does to each element
//	tile.go, tree_tile.go       the arguments of the GEMM micro-kernels
//	prefetch.go                 how these loops fetch the operands of later ones
//	pieces.go, partition.go     the K blocks of sums, and how outputs are divided
//	isa.go, vectors.go          the implementations, and how one is chosen
//
// The doc comment of an operation is the loop that it computes. Lengths that do not fit are a
// programmer's error: the functions panic with a message that has the numbers.
package kernels

//go:generate go run ./internal/gen
