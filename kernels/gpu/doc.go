// Package gpu computes the layers of package kernels on a GPU, with bit-identical results. Package kernels
// is the reference: it documents each operation and the order of its sums. The functions and plans here
// have the same names and arguments, with a Stream in place of the thread pool.
//
// The kernels are OpenCL C, in the files *.cl. Each has a Go file of the same name that launches them.
// Each GPU maker's driver compiles OpenCL C, its fma is exactly rounded by the specification, and PoCL runs
// the same kernels on a CPU for tests. This package does not link OpenCL. It calls a Driver, which package
// opencl implements.
//
// Start with Stream (stream.go), which owns GPU memory, and launch.go, which passes Go values to kernels.
//
// # Device slices
//
// A slice in GPU memory is an ordinary Go slice whose addresses the CPU cannot access, like a device
// pointer in CUDA. So callers take channel windows of feature maps, and tensors of a parameter vector,
// in the same way as on the CPU. Only Upload and Download move values.
//
// # Determinism
//
//   - Go chooses the algorithm and the K blocks with the code that the CPU's kernels use, and hands them
//     to the GPU as tables. Work-items divide the outputs among themselves, or the K blocks of a sum.
//   - Kernels are compiled without contraction, and with correctly rounded division and square root. They
//     call no other inexact function of OpenCL. Package opencl refuses devices that flush subnormal
//     numbers or lack float64.
//   - Which variant of a kernel runs depends only on the shape of one example. So a comparison with the
//     CPU on a small batch runs the same compiled code as a large batch.
//
// Shapes are arguments of the kernels, not compile-time constants. So all networks share a few dozen
// compiled kernels.
//
// # Tests
//
// The tests compare each kernel with the CPU's, on the device that TEST_DEVICE names (see package gputest).
package gpu
