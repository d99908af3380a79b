// Package integer quantises the operands of matrix products to 16-bit integers, for the micro-kernels of
// gemm.ActiveInt16Kernels. One instruction multiplies twice as many 16-bit integers as float32 values.
// The quantisation is dynamic: each vector gets its own scale, and nothing is calibrated.
//
// A matrix product consists of dot products of two vectors, a row of A and a column of B. Each vector is
// scaled to the Euclidean norm targetInt16VectorNorm, and rounded to integers. By the Cauchy–Schwarz
// inequality, a dot product then fits 32 bits. So sums are exact in any order, and need no K blocks.
//
// The memory of one float32 holds a pair of integers. The pairs of a vector are followed by its unit:
// the dequantisation scale, which is the float32 value of the integer 1. A vector with an infinity or a
// NaN has the unit NaN, so its products are NaN too.
//
// Start with QuantiseRows and QuantiseColumns in integer.go. The tests are in package kernels:
// go test ./kernels -run 'Integer|Mixed|VNNI'
//
// # Why 16-bit integers
//
// The instructions for bfloat16 round differently from one CPU to the next. With int8, the features
// of pretrained networks change too much. Mixed precision is a setting of the recipe, because it
// rounds more than float32 and is faster only on some processors.
//
// This package also decides which shapes use integers (ShouldQuantise). Each algorithm quantises its
// operands while they are in the cache, so feature maps stay in float32 and other layers are not
// affected.
package integer
