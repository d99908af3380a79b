// Local response normalisation with the exponent 0.75. A work-item computes one channel of one pixel. The
// sums leave out the channels that do not exist, whose zeros change no sum that starts at +0.

// An lrnWindow holds the constants of the denominator. Its sum of squares includes `before` channels
// before the normalised one, and `after` channels after it.
typedef struct {
  int before, after;
  float alphaOverSize, k;
} lrnWindow;

// baseOfDenominator returns K + Alpha/Size * (the sum of squares around channel c).
INLINE float baseOfDenominator(lrnWindow w, Maps x, int pixel, int c, int channels) {
  float sum = 0.f;
  for (int j = max(c - w.before, 0); j < min(c + w.after + 1, channels); j++) sum = fma(AT(x, pixel, j), AT(x, pixel, j), sum);
  return fma(w.alphaOverSize, sum, w.k);
}

INLINE float powerOfThreeQuarters(float d) {
  const float root = sqrt(d);
  return root * sqrt(root);
}

INLINE void lrnForward(int pixel, divisor channels, lrnWindow w, Maps x, Maps y) {
  const int c = splitIndex(&pixel, channels);
  AT(y, pixel, c) = AT(x, pixel, c) / powerOfThreeQuarters(baseOfDenominator(w, x, pixel, c, channels.value));
}

// lrnGradientTerms writes the gradient through the numerator to gx. It writes to crossChannelTerms what the
// channel contributes to the gradients of the channels in its denominator.
INLINE void lrnGradientTerms(int pixel, divisor channels, lrnWindow w, Maps x, Maps gy, Maps crossChannelTerms, Maps gx) {
  const int c = splitIndex(&pixel, channels);
  const float d = baseOfDenominator(w, x, pixel, c, channels.value), power = powerOfThreeQuarters(d), g = AT(gy, pixel, c);
  AT(crossChannelTerms, pixel, c) = g * (AT(x, pixel, c) / power) / d;
  AT(gx, pixel, c) = g / power;
}

// lrnAddCrossChannelTerms completes gx. The channels whose windows contain c form the mirrored window.
INLINE void lrnAddCrossChannelTerms(int pixel, divisor channels, lrnWindow w, float scale, Maps x, Maps crossChannelTerms, Maps gx) {
  const int c = splitIndex(&pixel, channels);
  float sum = 0.f;
  for (int j = max(c - w.after, 0); j < min(c + w.before + 1, channels.value); j++) sum += AT(crossChannelTerms, pixel, j);
  AT(gx, pixel, c) = fma(scale * AT(x, pixel, c), sum, AT(gx, pixel, c));
}
