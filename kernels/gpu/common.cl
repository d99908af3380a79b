// Every program begins with this file.

// A product and a sum are rounded separately, unless the code calls fma.
#pragma OPENCL FP_CONTRACT OFF
#pragma OPENCL EXTENSION cl_khr_fp64 : enable

// All functions are inlined into the kernel, so that their structs and small arrays live in registers.
#define INLINE static inline __attribute__((always_inline))
#define UNROLL _Pragma("unroll")

// Maps are feature maps in NHWC order, as in package kernels. V is null if the maps are absent.
typedef struct {
  global float *V;
  int Pitch;
} Maps;

// AT is channel c of a pixel of the feature maps m.
#define AT(m, pixel, c) (m).V[(pixel) * (m).Pitch + (c)]

// A divisor divides by multiplying, because GPUs have no instruction for the division of integers.
typedef struct {
  int value;
  uint multiplier, shift;
} divisor;

// divide returns n / d. n must not be negative.
INLINE int divide(int n, divisor d) { return (mul_hi((uint)n, d.multiplier) + n) >> d.shift; }

// splitIndex returns *n % d, and leaves *n / d in *n. It takes an index apart, innermost dimension first.
INLINE int splitIndex(int *n, divisor d) {
  const int quotient = divide(*n, d), remainder = *n - quotient * d.value;
  *n = quotient;
  return remainder;
}

// relu keeps -0 and NaN, as the CPU's kernels do.
INLINE float relu(float v) { return 0.f > v ? 0.f : v; }

// A microBatch is a non-empty micro-batch: the examples from first up to end, and its place in the fixed
// summation tree.
typedef struct {
  int first, end, depth, additions;
} microBatch;

// TREE_STACK_SIZE floats hold the waiting sums of a tree with up to 2^(TREE_STACK_SIZE - 1) micro-batches.
#define TREE_STACK_SIZE 24

// addToTree adds a micro-batch's sum to the summation tree. After the last micro-batch, the total is stack[0].
INLINE void addToTree(float *stack, microBatch m, float sum) {
  for (int i = 1; i <= m.additions; i++) sum = stack[m.depth - i] + sum;
  stack[m.depth - m.additions] = sum;
}
