// The per-channel sums of normalisations and gates. This file computes the float32 sums of each column.

#include "channelwise.cl"

typedef struct {
  float sum, productSum;
} columnSums;

#define ROWS_PER_ROUND (ITEMS_PER_COLUMN * ROWS_PER_ITEM)

// estimatedMean returns the average of a span's sample pixels.
INLINE float estimatedMean(Maps x, global const pixelSpan *span, int channel) {
  global const int *pixels = span->meanSamples;
  return ((AT(x, pixels[0], channel) + AT(x, pixels[1], channel)) + (AT(x, pixels[2], channel) + AT(x, pixels[3], channel))) / 4.f;
}

// A columnWorker is the part of one work-item in the sums of a column. The work-group proceeds in rounds. In
// each, the work-items of a column compute the terms of ROWS_PER_ROUND rows, and the first adds them.
typedef struct {
  int columnIndex, rank;
  // rows begins with the work-item's rows of the current round, and extends to the end of the column.
  column rows;
  columnSums sums;
} columnWorker;

INLINE void skipRows(column *c, int n) {
  c->firstPixel += n * c->pixelStep;
  c->numRows -= n;
}

INLINE columnWorker newColumnWorker(columnLayout layout) {
  columnWorker w;
  w.columnIndex = get_group_id(0) * COLUMNS_PER_GROUP + get_local_id(0) % COLUMNS_PER_GROUP;
  w.rank = get_local_id(0) / COLUMNS_PER_GROUP;
  w.rows = columnAt(min(w.columnIndex, layout.numColumns - 1), layout);
  if (w.columnIndex >= layout.numColumns) w.rows.numRows = 0;
  skipRows(&w.rows, w.rank * ROWS_PER_ITEM);
  w.sums.sum = w.sums.productSum = 0.f;
  return w;
}

// finishRound adds the round's values v, and the products v·d, to the column's sums. The whole work-group must
// call it. terms has room for two floats for each row and column of a round.
INLINE void finishRound(columnWorker *w, const float *v, const float *d, local float *terms) {
  local float2 *ofColumn = (local float2 *)terms + get_local_id(0) % COLUMNS_PER_GROUP;
  FOR_EACH_ROW(i) {
    // Beyond the column's end, the value and the product are −0, which changes no sum.
    ofColumn[(w->rank * ROWS_PER_ITEM + i) * COLUMNS_PER_GROUP] = i < w->rows.numRows ? (float2)(v[i], d[i]) : (float2)(-0.f, 0.f);
  }
  barrier(CLK_LOCAL_MEM_FENCE);
  for (int first = 0; w->rank == 0 && first < min(w->rows.numRows, ROWS_PER_ROUND); first += ROWS_PER_ITEM) {
    FOR_EACH_ROW(i) {
      const float2 term = ofColumn[(first + i) * COLUMNS_PER_GROUP];
      w->sums.sum += term.x;
      w->sums.productSum = fma(term.x, term.y, w->sums.productSum);
    }
  }
  barrier(CLK_LOCAL_MEM_FENCE);
  skipRows(&w->rows, ROWS_PER_ROUND);
}

INLINE void storeColumnSums(columnWorker w, columnLayout layout, global columnSums *sums) {
  if (w.rank == 0 && w.columnIndex < layout.numColumns) sums[w.columnIndex] = w.sums;
}

// sumMoments sums d and d². d is x minus the estimated mean if centred is true, and otherwise x.
INLINE void sumMoments(columnLayout layout, global columnSums *sums, local float *terms, Maps x, int centred) {
  columnWorker w = newColumnWorker(layout);
  const float mean = centred ? estimatedMean(x, layout.spans + w.rows.span, w.rows.channel) : 0.f;
  for (int row = 0; row < layout.rowsPerBlock; row += ROWS_PER_ROUND) {
    float d[ROWS_PER_ITEM] = {0};
    if (w.rows.numRows > 0) loadRows(x, w.rows, d);
    FOR_EACH_ROW(i) d[i] -= mean;
    finishRound(&w, d, d, terms);
  }
  storeColumnSums(w, layout, sums);
}

// sumGradients computes a backward pass, and sums g and g·(x − mean). g is the gradient of the activation's input.
INLINE void sumGradients(columnLayout layout, global columnSums *sums, local float *terms, channelCoefficients k, backwardOperands o) {
  columnWorker w = newColumnWorker(layout);
  for (int row = 0; row < layout.rowsPerBlock; row += ROWS_PER_ROUND) {
    float d[ROWS_PER_ITEM] = {0}, g[ROWS_PER_ITEM] = {0};
    if (w.rows.numRows > 0) backwardRows(w.rows, k, o, d, g);
    finishRound(&w, g, d, terms);
  }
  storeColumnSums(w, layout, sums);
}
