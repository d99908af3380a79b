// The activation functions and their derivatives for one value. They follow the generic Go code in the packages
// elementwise and norm operation by operation. This file has no kernel, and other files include it.

#include "activation constants"

// expAsPowerOfTwoAndExpm1 sets *scale and returns p, such that exp(x) = *scale·(1 + p) for −87 ≤ x ≤ 89.
INLINE float expAsPowerOfTwoAndExpm1(float x, float *scale) {
  const float shifted = fma(x, EXP_LOG2E, EXP_ROUNDING_BIAS), k = shifted - EXP_ROUNDING_BIAS;
  const float r = fma(k, -EXP_LN2_LOW, fma(k, -EXP_LN2_HIGH, x));
  float p = fma(EXP_COEFF6, r, EXP_COEFF5);
  p = fma(p, r, EXP_COEFF4);
  p = fma(p, r, EXP_COEFF3);
  p = fma(p, r, EXP_COEFF2);
  *scale = as_float(as_uint(shifted) << 23);
  return fma(r * r, p, r);
}

// exponential returns exp(x) for −87 ≤ x ≤ 88.
INLINE float exponential(float x) {
  float scale;
  const float p = expAsPowerOfTwoAndExpm1(x, &scale);
  return fma(p, scale, scale);
}

INLINE float sigmoid(float x) {
  float v = -x, scale;
  if (SIGMOID_EXP_MIN_ARG > v) v = SIGMOID_EXP_MIN_ARG;
  if (SIGMOID_EXP_MAX_ARG < v) v = SIGMOID_EXP_MAX_ARG;
  const float p = expAsPowerOfTwoAndExpm1(v, &scale);
  return 1.f / fma(1.f + p, scale, 1.f);
}

INLINE float hyperbolicTangent(float x) {
  float a = -fabs(x), scale;
  if (TANH_MIN_ARG > a) a = TANH_MIN_ARG;
  const float p = expAsPowerOfTwoAndExpm1(a + a, &scale), e = fma(scale, p, scale - 1.f);
  return copysign(e / (2.f + e), x);
}

INLINE float relu6(float u) { return 6.f < u ? 6.f : relu(u); }

// reluBackward returns g where v, the ReLU's input or output, is positive. Elsewhere it returns 0.
INLINE float reluBackward(float v, float g) { return v > 0.f ? g : 0.f; }

// activate computes a kernels.Activation.
INLINE float activate(uint activation, float x) {
  switch (activation) {
  case ACTIVATION_RELU: return relu(x);
  case ACTIVATION_SIGMOID: return sigmoid(x);
  case ACTIVATION_TANH: return hyperbolicTangent(x);
  case ACTIVATION_SCALED_TANH: return SCALED_TANH_AMPLITUDE * hyperbolicTangent(SCALED_TANH_INPUT_SCALE * x);
  }
  return x;
}

// activateBackward multiplies gy by the derivative of a kernels.Activation whose output is y.
INLINE float activateBackward(uint activation, float y, float gy) {
  switch (activation) {
  case ACTIVATION_RELU: return reluBackward(y, gy);
  case ACTIVATION_SIGMOID: return gy * (y * (1.f - y));
  case ACTIVATION_TANH: return gy * ((1.f - y) * (1.f + y));
  case ACTIVATION_SCALED_TANH: return gy * ((SCALED_TANH_AMPLITUDE - y) * (SCALED_TANH_AMPLITUDE + y) * SCALED_TANH_DERIVATIVE_SCALE);
  }
  return gy;
}

// normalCDF returns the standard normal distribution function at u, and sets *density.
INLINE float normalCDF(float u, float *density) {
  const float exponent = u * u * -.5f, t = 1.f / fma(fabs(u), NORMAL_TAIL_SCALE, 1.f);
  *density = exponent > NORMAL_DENSITY_MIN_EXPONENT ? exponential(exponent) * NORMAL_DENSITY_AT_ZERO : 0.f;
  float p = fma(NORMAL_TAIL_COEFF5, t, NORMAL_TAIL_COEFF4);
  p = fma(p, t, NORMAL_TAIL_COEFF3);
  p = fma(p, t, NORMAL_TAIL_COEFF2);
  p = fma(p, t, NORMAL_TAIL_COEFF1);
  const float tail = p * t * *density;
  return u > 0.f ? 1.f - tail : tail;
}

typedef struct {
  uint Kind;
  float Slope;
} FusedActivation;

// activationGate returns gate(u) and sets its *derivative, for a fused activation of the form u·gate(u). For the
// hard sigmoid, gate(u) is the activation itself.
INLINE float activationGate(uint kind, float u, float *derivative) {
  if (kind == FUSED_HARD_SIGMOID || kind == FUSED_HARD_SWISH) {
    *derivative = u > -3.f && u < 3.f ? HARD_SIGMOID_SLOPE : 0.f;
    return relu6(u + 3.f) * HARD_SIGMOID_SLOPE;
  }
  if (kind == FUSED_GELU) return normalCDF(u, derivative);
  const float gate = sigmoid(kind == FUSED_SILU ? u : u * fma(GELU_TANH_CUBIC, u * u, GELU_TANH_LINEAR));
  *derivative = gate * (1.f - gate);
  if (kind == FUSED_GELU_TANH) *derivative *= fma(GELU_TANH_CUBIC_TIMES_3, u * u, GELU_TANH_LINEAR);
  return gate;
}

// activateFused computes a kernels.FusedActivation.
INLINE float activateFused(FusedActivation a, float u) {
  switch (a.Kind) {
  case FUSED_IDENTITY: return u;
  case FUSED_RELU: return relu(u);
  case FUSED_RELU6: return relu6(u);
  case FUSED_LEAKY: return u > 0.f ? u : a.Slope * u;
  }
  float derivative;
  const float gate = activationGate(a.Kind, u, &derivative);
  return a.Kind == FUSED_HARD_SIGMOID ? gate : u * gate;
}

// activateFusedBackward multiplies g by the derivative of a kernels.FusedActivation whose input is u.
INLINE float activateFusedBackward(FusedActivation a, float u, float g) {
  switch (a.Kind) {
  case FUSED_IDENTITY: return g;
  case FUSED_RELU: return reluBackward(u, g);
  case FUSED_RELU6: return reluBackward(6.f - u, reluBackward(u, g));
  case FUSED_LEAKY: return u > 0.f ? g : a.Slope * g;
  }
  float derivative;
  const float gate = activationGate(a.Kind, u, &derivative);
  return g * (a.Kind == FUSED_HARD_SIGMOID ? derivative : fma(u, derivative, gate));
}
