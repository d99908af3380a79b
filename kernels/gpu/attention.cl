// The softmax of self-attention and its gradient. Their matrices are [example][key][query], so neighbouring
// work-items take neighbouring queries.
//
// KEY_LANES work-items share a query and divide its keys. Only the sums must run over the keys in order, so the
// first of these work-items computes them.

#include "activation.cl"
#include "attention constants"

// A Column is the part of a query's scores that one work-item computes: every KEY_LANES-th of the keys, from
// lane on. Work-items beyond the last query have no keys, but must reach the barriers.
typedef struct {
  int offset, stride, keys, lane, queryInGroup;
} Column;

INLINE Column columnOf(int queries, divisor tokens) {
  const int queryInGroup = get_local_id(0) % QUERIES_PER_GROUP;
  int example = get_group_id(0) * QUERIES_PER_GROUP + queryInGroup;
  const int exists = example < queries, query = splitIndex(&example, tokens);
  const int offset = exists ? example * tokens.value * tokens.value + query : 0;
  return (Column){offset, tokens.value, exists ? tokens.value : 0, get_local_id(0) / QUERIES_PER_GROUP, queryInGroup};
}

#define AT_KEY(matrix, column, key) (matrix)[(column).offset + (key) * (column).stride]
#define FOR_EACH_KEY_OF_LANE(key, column) _Pragma("unroll 4") for (int key = (column).lane; key < (column).keys; key += KEY_LANES)
// The loads of an ordered sum do not depend on each other, so unrolling lets them overlap.
#define FOR_ALL_KEYS(key, column) _Pragma("unroll 16") for (int key = 0; key < (column).keys; key++)

INLINE float larger(float largest, float v) { return v > largest ? v : largest; }

// largestScore returns the maximum of the query's scores. Its order changes no weight: with a NaN, all weights
// are NaN anyway, and zeros of both signs have the same exponential.
INLINE float largestScore(Column c, global const float *scores, local float *exchange) {
  float largest = -INFINITY;
  FOR_EACH_KEY_OF_LANE(key, c) largest = larger(largest, AT_KEY(scores, c, key));
  exchange[get_local_id(0)] = largest;
  barrier(CLK_LOCAL_MEM_FENCE);
  UNROLL for (int lane = 0; lane < KEY_LANES; lane++) largest = larger(largest, exchange[lane * QUERIES_PER_GROUP + c.queryInGroup]);
  return largest;
}

// softmax replaces the scores by softmax(scale * scores). exchange has a float for each work-item of the group.
INLINE void softmax(int queries, divisor tokens, float scale, global float *scores, local float *exchange) {
  const Column c = columnOf(queries, tokens);
  const float largest = largestScore(c, scores, exchange);
  FOR_EACH_KEY_OF_LANE(key, c) {
    const float u = (AT_KEY(scores, c, key) - largest) * scale;
    AT_KEY(scores, c, key) = exponential(MIN_EXPONENT > u ? MIN_EXPONENT : u);
  }
  barrier(CLK_LOCAL_MEM_FENCE | CLK_GLOBAL_MEM_FENCE);
  if (c.lane == 0) {
    float sum = 0.f;
    FOR_ALL_KEYS(key, c) sum += AT_KEY(scores, c, key);
    exchange[c.queryInGroup] = 1.f / sum;
  }
  barrier(CLK_LOCAL_MEM_FENCE | CLK_GLOBAL_MEM_FENCE);
  const float inverse = exchange[c.queryInGroup];
  FOR_EACH_KEY_OF_LANE(key, c) AT_KEY(scores, c, key) *= inverse;
}

// softmaxGradient replaces the gradients of the attention weights by those of the scores. means has a float
// for each query of the group.
INLINE void softmaxGradient(int queries, divisor tokens, float scale, global const float *weights, global float *gradients, local float *means) {
  const Column c = columnOf(queries, tokens);
  if (c.lane == 0) {
    float mean = 0.f;
    FOR_ALL_KEYS(key, c) mean = fma(AT_KEY(weights, c, key), AT_KEY(gradients, c, key), mean);
    means[c.queryInGroup] = mean;
  }
  barrier(CLK_LOCAL_MEM_FENCE | CLK_GLOBAL_MEM_FENCE);
  const float mean = means[c.queryInGroup];
  FOR_EACH_KEY_OF_LANE(key, c) AT_KEY(gradients, c, key) = (AT_KEY(gradients, c, key) - mean) * AT_KEY(weights, c, key) * scale;
}
