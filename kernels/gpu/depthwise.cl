// Depthwise convolutions. A work-item computes one channel of one output, or of one K block of one weight.

#include "patches.cl"

// correlate computes the forward pass, or one stride phase of backward-data. w is [tap][channel].
INLINE void correlate(int pixel, divisor channels, patches p, global const int *starts, int numBlocks, Maps x, global const float *w,
                      global const float *bias, int accumulates, int appliesReLU, Maps y) {
  const int c = splitIndex(&pixel, channels);
  global float *out = &AT(y, outputPixel(p, pixel), c);
  float total = accumulates ? *out : bias ? bias[c] : -0.f;
  x.V += c;
  for (int block = 0; block < numBlocks; block++) {
    float sum = 0.f;
    for (int tap = starts[block], end = starts[block + 1]; tap < end; tap++) sum = fma(patchValue(x, p, pixel, tap), w[tap * channels.value + c], sum);
    total += sum;
  }
  *out = appliesReLU ? relu(total) : total;
}

// sumWeightGradient computes one element of the partial weight gradients [K block][tap][channel].
INLINE void sumWeightGradient(int i, divisor taps, divisor channels, patches p, global const int *starts, Maps x, Maps gy, global float *partial) {
  int block = i;
  const int c = splitIndex(&block, channels), tap = splitIndex(&block, taps), end = starts[block + 1];
  float sum = 0.f;
  x.V += c;
  for (int pixel = starts[block]; pixel < end; pixel++) sum = fma(patchValue(x, p, pixel, tap), AT(gy, pixel, c), sum);
  partial[i] = sum;
}
