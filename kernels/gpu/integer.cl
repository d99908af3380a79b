// Quantisation of vectors to 16-bit integers, as package integer defines it.

#include "quantisation constants"

// The squares of a vector are summed in LANES interleaved FMA chains, as in the CPU's SIMD vectors.
#define LANES 16

// scalesOf returns the factor that turns the vector v into integers, and the value of the integer 1.
INLINE float2 scalesOf(global const float *v, int length, float squares) {
  if (squares > SQUARED_NORM_EPSILON && squares <= FLT_MAX) {
    const float norm = sqrt(squares + SQUARED_NORM_EPSILON);
    return (float2)(TARGET_NORM / norm, norm / TARGET_NORM);
  }
  double sum = 0;
  for (int i = 0; i < length; i++) sum += (double)v[i] * (double)v[i];
  const double root = sqrt(sum), norm = root < MIN_NORM ? MIN_NORM : root;
  return (float2)((float)(TARGET_NORM / norm), isinf(norm) ? NAN : (float)(norm / TARGET_NORM));
}

// quantiseRows quantises each row of x with LANES work-items.
INLINE void quantiseRows(int rows, int length, Maps x, global float *quantised, global float *units, local float *laneSums) {
  const int row = get_global_id(0) / LANES, lane = get_local_id(0) % LANES;
  global const float *v = &AT(x, min(row, rows - 1), 0);
  float sum = 0.f;
  for (int i = lane; i < length; i += LANES) sum = fma(v[i], v[i], sum);
  laneSums[get_local_id(0)] = sum;
  barrier(CLK_LOCAL_MEM_FENCE);
  if (row >= rows) return;

  float sums[LANES];
  UNROLL for (int i = 0; i < LANES; i++) sums[i] = laneSums[get_local_id(0) - lane + i];
  UNROLL for (int count = LANES / 2; count > 0; count /= 2) UNROLL for (int i = 0; i < count; i++) sums[i] += sums[count + i];
  const float2 scales = scalesOf(v, length, sums[0]);
  for (int i = lane; i < length; i += LANES) ((global short *)quantised)[row * length + i] = convert_short_sat_rte(v[i] * scales.x);
  if (lane == 0) units[row] = scales.y;
}
