// Operations that compute each value independently, and have no per-channel coefficients.

#include "activation.cl"
#include "columns.cl"

INLINE void activationForward(int index, columnLayout layout, uint activation, Maps x, Maps y) {
  const column c = columnAt(index, layout);
  if (c.numRows <= 0) return;
  float values[ROWS_PER_ITEM];
  loadRows(x, c, values);
  FOR_EACH_ROW(i) values[i] = activate(activation, values[i]);
  storeRows(y, c, values);
}

INLINE void activationBackward(int index, columnLayout layout, uint activation, Maps y, Maps gy, Maps gx) {
  const column c = columnAt(index, layout);
  if (c.numRows <= 0) return;
  float outputs[ROWS_PER_ITEM], g[ROWS_PER_ITEM];
  loadRows(y, c, outputs);
  loadRows(gy, c, g);
  FOR_EACH_ROW(i) g[i] = activateBackward(activation, outputs[i], g[i]);
  storeRows(gx, c, g);
}

INLINE void dropout(int i, float scale, global const uchar *keep, global const float *x, global float *y) {
  const float scaled = x[i] * scale;
  y[i] = keep[i] ? scaled : 0.f;
}

INLINE void divideValues(int i, global const float *x, global float *y, float n) { y[i] = x[i] / n; }
