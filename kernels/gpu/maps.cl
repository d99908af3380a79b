// Copies, sums and changes of the layout of feature maps.

INLINE void copyMaps(int pixel, divisor channels, Maps x, Maps y) {
  const int c = splitIndex(&pixel, channels);
  AT(y, pixel, c) = AT(x, pixel, c);
}

INLINE void addMaps(int pixel, divisor channels, Maps x, Maps sum) {
  const int c = splitIndex(&pixel, channels);
  AT(sum, pixel, c) += AT(x, pixel, c);
}

INLINE void clearMaps(int pixel, divisor channels, Maps y) {
  const int c = splitIndex(&pixel, channels);
  AT(y, pixel, c) = 0.f;
}

// convertLayout copies one value between planes in NCHW order and feature maps.
INLINE void convertLayout(int example, divisor channels, divisor pixels, global float *planes, Maps maps, int toMaps) {
  const int c = splitIndex(&example, channels), pixel = splitIndex(&example, pixels);
  global float *inPlane = planes + (example * channels.value + c) * pixels.value + pixel;
  global float *inMaps = &AT(maps, example * pixels.value + pixel, c);
  if (toMaps)
    *inMaps = *inPlane;
  else
    *inPlane = *inMaps;
}
