// Access to feature maps by columns, which columns.go explains. This file has no kernel.

#include "column constants"

#define FOR_EACH_ROW(i) UNROLL for (int i = 0; i < ROWS_PER_ITEM; i++)

typedef struct {
  int firstPixel, endPixel, meanSamples[4];
} pixelSpan;

typedef struct {
  global pixelSpan *spans;
  divisor channels, pixelsPerRow, blocksPerSpan;
  int rowsPerBlock, numColumns;
} columnLayout;

// A column is one channel of numRows pixels, which are pixelStep apart. It is empty if numRows is not positive.
typedef struct {
  int span, channel, firstPixel, pixelStep, numRows;
} column;

INLINE column columnAt(int index, columnLayout l) {
  column c;
  c.channel = splitIndex(&index, l.channels);
  const int pixelInRow = splitIndex(&index, l.pixelsPerRow), block = splitIndex(&index, l.blocksPerSpan);
  c.span = index;
  c.pixelStep = l.pixelsPerRow.value;
  c.firstPixel = l.spans[c.span].firstPixel + block * l.rowsPerBlock * c.pixelStep + pixelInRow;
  const int pixelsLeft = max(l.spans[c.span].endPixel - c.firstPixel, 0);
  c.numRows = min(l.rowsPerBlock, divide(pixelsLeft + c.pixelStep - 1, l.pixelsPerRow));
  return c;
}

// loadRows loads the first ROWS_PER_ITEM values of a column that is not empty. It repeats the last value of a
// shorter column, so that no branch separates the loads.
INLINE void loadRows(Maps m, column c, float *values) {
  FOR_EACH_ROW(i) values[i] = AT(m, c.firstPixel + min(i, c.numRows - 1) * c.pixelStep, c.channel);
}

// addRows adds the values that loadRows would load to sums.
INLINE void addRows(Maps m, column c, float *sums) {
  float values[ROWS_PER_ITEM];
  loadRows(m, c, values);
  FOR_EACH_ROW(i) sums[i] += values[i];
}

// storeRows stores the first values of a column, at most ROWS_PER_ITEM.
INLINE void storeRows(Maps m, column c, const float *values) {
  FOR_EACH_ROW(i) {
    if (i < c.numRows) AT(m, c.firstPixel + i * c.pixelStep, c.channel) = values[i];
  }
}
