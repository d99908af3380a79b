// Per-channel affine transforms with a residual input and an activation. Normalisations and gates use these
// kernels too, with their own coefficients.

#include "activation.cl"
#include "columns.cl"

typedef struct {
  global float *mean, *scale, *shift, *inputGradSlope, *inputGradOffset;
  int spanStride;
} channelCoefficients;

// COEFFICIENT is one of the coefficients k for the column c. An absent array stands for zeros.
#define COEFFICIENT(k, name, c) ((k).name ? (k).name[(c).span * (k).spanStride + (c).channel] : 0.f)

// activationInputs computes d = x − mean and the activation's input u, for the first rows of a column.
INLINE void activationInputs(column c, channelCoefficients k, Maps x, Maps z, float *d, float *u) {
  const float mean = COEFFICIENT(k, mean, c), scale = COEFFICIENT(k, scale, c), shift = COEFFICIENT(k, shift, c);
  float residual[ROWS_PER_ITEM];
  loadRows(x, c, d);
  FOR_EACH_ROW(i) residual[i] = -0.f; // changes no sum
  if (z.V) loadRows(z, c, residual);
  FOR_EACH_ROW(i) {
    d[i] -= mean;
    u[i] = fma(d[i], scale, shift) + residual[i];
  }
}

INLINE void forward(int index, columnLayout layout, channelCoefficients k, FusedActivation a, Maps x, Maps z, Maps y) {
  const column c = columnAt(index, layout);
  if (c.numRows <= 0) return;
  float d[ROWS_PER_ITEM], u[ROWS_PER_ITEM];
  activationInputs(c, k, x, z, d, u);
  // The most common activations need no branch for each value.
  if (a.Kind == FUSED_RELU) {
    FOR_EACH_ROW(i) u[i] = relu(u[i]);
  } else if (a.Kind != FUSED_IDENTITY) {
    FOR_EACH_ROW(i) u[i] = activateFused(a, u[i]);
  }
  storeRows(y, c, u);
}

typedef struct {
  FusedActivation activation;
  Maps x, z, gy, gz, gx;
  int add;
} backwardOperands;

// backwardRows computes the backward pass for the first rows of a column. It leaves x − mean in d, and the
// gradient of the activation's input in g.
INLINE void backwardRows(column c, channelCoefficients k, backwardOperands o, float *d, float *g) {
  const float slope = COEFFICIENT(k, inputGradSlope, c), offset = COEFFICIENT(k, inputGradOffset, c);
  const float scale = COEFFICIENT(k, scale, c);
  float u[ROWS_PER_ITEM], gx[ROWS_PER_ITEM];
  loadRows(o.gy, c, g);
  activationInputs(c, k, o.x, o.z, d, u);
  if (o.activation.Kind == FUSED_RELU) {
    FOR_EACH_ROW(i) g[i] = reluBackward(u[i], g[i]);
  } else if (o.activation.Kind != FUSED_IDENTITY) {
    FOR_EACH_ROW(i) g[i] = activateFusedBackward(o.activation, u[i], g[i]);
  }
  if (o.gz.V) storeRows(o.gz, c, g);
  if (!o.gx.V) return;
  FOR_EACH_ROW(i) gx[i] = fma(g[i], scale, fma(d[i], slope, offset));
  if (o.add) addRows(o.gx, c, gx); // after gz is stored, because gx may be the same memory
  storeRows(o.gx, c, gx);
}

INLINE void backward(int index, columnLayout layout, channelCoefficients k, backwardOperands o) {
  const column c = columnAt(index, layout);
  float d[ROWS_PER_ITEM], g[ROWS_PER_ITEM];
  if (c.numRows > 0) backwardRows(c, k, o, d, g);
}
