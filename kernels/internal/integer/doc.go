// Package integer rounds the operands of matrix products to 16-bit integers, for the micro-kernels of
// gemm.Integers. One instruction multiplies twice as many of those as of float32. This is dynamic
// quantisation: each operand has its own scales, and nothing is calibrated.
//
// How it rounds: a product is made of dot products of two vectors, a row of A and a column of B. Each
// vector is scaled to the Euclidean length radius and rounded to integers. By the Cauchy–Schwarz
// inequality a dot product then fits 32 bits. So sums are exact in any order, and need no K blocks.
//
// The memory of a float32 holds a pair of integers. The pairs of a vector are followed by its unit, the
// float32 that 1 stands for. A vector with an infinity or a NaN has the unit NaN, and so are its products.
//
// # Why 16-bit integers
//
// The instructions for bfloat16 round differently from one CPU to the next. With int8, the features
// of pretrained networks change too much. Mixed precision is a setting of the recipe, because it
// rounds more than float32 and is faster only on some processors.
//
// This package also says which shapes take integers. Each algorithm rounds its operands while they
// are in the cache, so feature maps stay in float32 and other layers are not affected.
package integer
