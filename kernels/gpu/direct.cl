// Packing of the weights for direct and depthwise convolutions.

typedef struct {
  int first, output, input, kernelRow, kernelColumn;
} weightStrides;

// packWeights copies one weight of a correlation into the order [kernel row][kernel column][input][output].
INLINE void packWeights(int i, divisor kernelWidth, divisor inputs, divisor outputs, weightStrides strides, global const float *w, global float *packed) {
  int rest = i;
  const int output = splitIndex(&rest, outputs), input = splitIndex(&rest, inputs), column = splitIndex(&rest, kernelWidth), row = rest;
  packed[i] = w[strides.first + output * strides.output + input * strides.input + row * strides.kernelRow + column * strides.kernelColumn];
}

INLINE void scaleRows(int i, divisor rowLength, global const float *w, global const float *scale, global float *scaled) {
  scaled[i] = scale[divide(i, rowLength)] * w[i];
}
