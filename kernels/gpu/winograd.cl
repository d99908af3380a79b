// The transforms of Winograd's algorithm, with the interpolation points 0, ±A1, ±B1 and ∞. A work-item
// transforms one channel of one tile or filter, from IN×IN values to OUT×OUT. The transformed values lie in 36
// planes, one for each point.

#include "winograd constants"

#define SQUARE(n) UNROLL for (int i = 0; i < n; i++) UNROLL for (int j = 0; j < n; j++)

INLINE void inputTransform(const float *d, float *out) {
  out[0] = fma(d[0], A2_TIMES_B2, fma(d[2], MINUS_A2_MINUS_B2, d[4]));
  out[5] = fma(d[1], A2_TIMES_B2, fma(d[3], MINUS_A2_MINUS_B2, d[5]));
  float even = fma(d[2], MINUS_B2, d[4]), odd = fma(d[1], MINUS_B2, d[3]) * A1;
  out[1] = even + odd, out[2] = even - odd;
  even = fma(d[2], MINUS_A2, d[4]), odd = fma(d[1], MINUS_A2, d[3]) * B1;
  out[3] = even + odd, out[4] = even - odd;
}

INLINE void outputTransform(const float *d, float *out) {
  const float evenA = d[1] + d[2], oddA = d[1] - d[2], evenB = d[3] + d[4], oddB = d[3] - d[4];
  out[0] = (d[0] + evenA) + evenB;
  out[1] = fma(oddB, B1, oddA * A1);
  out[2] = fma(evenB, B2, evenA * A2);
  out[3] = fma(oddB, B3, oddA * A3);
  out[4] = fma(evenB, B4, evenA * A4);
  out[OUT - 1] += d[5];
}

// filterAtPoint evaluates a filter at a point and at its negative. g0 to g4 are the point's coefficients.
INLINE void filterAtPoint(const float *d, float g0, float g1, float g2, float g3, float g4, float *out) {
  float even = d[0] * g0, odd = d[1] * g1;
  if (IN > 2) even = fma(d[2], g2, even);
  if (IN > 3) odd = fma(d[3], g3, odd);
  if (IN > 4) even = fma(d[4], g4, even);
  out[0] = even + odd, out[1] = even - odd;
}

INLINE void filterTransform(const float *d, float *out) {
  out[0] = d[0] * FILTER_AT_ZERO;
  filterAtPoint(d, FILTER_A0, FILTER_A1, FILTER_A2, FILTER_A3, FILTER_A4, out + 1);
  filterAtPoint(d, FILTER_B0, FILTER_B1, FILTER_B2, FILTER_B3, FILTER_B4, out + 3);
  out[5] = d[IN - 1];
}

INLINE void transform1D(const float *d, float *out) {
  if (IN == OUT)
    inputTransform(d, out);
  else if (IN > OUT)
    outputTransform(d, out);
  else
    filterTransform(d, out);
}

// transform transforms each column of v, and then each row.
INLINE void transform(float v[6][6]) {
  float d[6], out[6];
  UNROLL for (int j = 0; j < IN; j++) {
    UNROLL for (int i = 0; i < IN; i++) d[i] = v[i][j];
    transform1D(d, out);
    UNROLL for (int i = 0; i < OUT; i++) v[i][j] = out[i];
  }
  UNROLL for (int i = 0; i < OUT; i++) {
    transform1D(v[i], out);
    UNROLL for (int j = 0; j < OUT; j++) v[i][j] = out[j];
  }
}

typedef struct {
  divisor channels, rows, columns;
  int size, height, width, top, left;
} tiling;

// A tile is one channel of the pixels that begin at (top, left) of an example.
typedef struct {
  int example, top, left, channel, isInLastRow, isInLastColumn;
} tile;

INLINE tile tileAt(tiling t, int i) {
  const int channel = splitIndex(&i, t.channels), column = splitIndex(&i, t.columns), row = splitIndex(&i, t.rows);
  return (tile){i, row * t.size + t.top, column * t.size + t.left, channel, row == t.rows.value - 1, column == t.columns.value - 1};
}

// valueIn returns the address of a tile's value, or null if it lies outside of the image.
INLINE global float *valueIn(Maps m, tiling t, tile at, int i, int j) {
  const int row = at.top + i, column = at.left + j;
  return (uint)row < t.height && (uint)column < t.width ? &AT(m, (at.example * t.height + row) * t.width + column, at.channel) : 0;
}

typedef struct {
  int skipsLastRow, skipsLastColumn;
  float value;
} skippedProducts;

INLINE void transformTile(int index, int planeSize, tiling t, skippedProducts skipped, Maps x, global float *points) {
  const tile at = tileAt(t, index);
  float v[6][6];
  SQUARE(IN) {
    global const float *value = valueIn(x, t, at, i, j);
    v[i][j] = value ? *value : 0.f;
  }
  transform(v);
  SQUARE(6) {
    const int isSkipped = i == 5 && skipped.skipsLastRow ? at.isInLastRow : j == 5 && skipped.skipsLastColumn && at.isInLastColumn;
    points[(i * 6 + j) * planeSize + index] = isSkipped ? skipped.value : v[i][j];
  }
}

INLINE void restoreTile(int index, int planeSize, tiling t, global const float *points, global const float *bias, int accumulates, int appliesReLU, Maps y) {
  const tile at = tileAt(t, index);
  float v[6][6];
  SQUARE(6) v[i][j] = points[(i * 6 + j) * planeSize + index];
  transform(v);
  const float start = bias ? bias[at.channel] : -0.f;
  SQUARE(OUT) {
    global float *value = valueIn(y, t, at, i, j);
    if (!value) continue;
    const float sum = (accumulates ? *value : start) + v[i][j];
    *value = appliesReLU ? relu(sum) : sum;
  }
}

// transformFilter computes the points [36][input][output] of a pass from the layer's weights. Backward-data
// exchanges the layer's inputs and outputs, and rotates the filters by 180°.
INLINE void transformFilter(int index, int inputs, divisor outputs, int isBackward, global const float *w, global float *points) {
  int input = index;
  const int output = splitIndex(&input, outputs);
  w += (isBackward ? index : output * inputs + input) * IN * IN;
  float v[6][6];
  SQUARE(IN) v[i][j] = w[isBackward ? IN * IN - 1 - (i * IN + j) : i * IN + j];
  transform(v);
  SQUARE(6) points[(i * 6 + j) * inputs * outputs.value + index] = v[i][j];
}

// restoreFilter computes the weight gradients [micro-batch][tap][pair] from the points [36][micro-batch][pair].
// A pair is an input channel with an output channel.
INLINE void restoreFilter(int index, int planeSize, divisor pairs, global const float *points, global float *sums) {
  float v[6][6];
  SQUARE(6) v[i][j] = points[(i * 6 + j) * planeSize + index];
  transform(v);
  const int pair = splitIndex(&index, pairs), microBatch = index;
  SQUARE(OUT) sums[(microBatch * OUT * OUT + i * OUT + j) * pairs.value + pair] = v[i][j];
}
