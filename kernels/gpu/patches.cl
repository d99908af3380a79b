// The patches of a correlation: the inputs under the kernel at each output pixel. patches.go describes the fields.

typedef struct {
  divisor channels, kernelWidth, outHeight, outWidth;
  int height, width, strideH, strideW, top, left;
  int fullHeight, fullWidth, firstRow, firstColumn, rowStep, columnStep;
} patches;

// patchValue returns element k of the patch of an output pixel, which is 0 outside of the image. pixel counts
// the pixels of all examples, and k counts kernel rows, kernel columns and channels, in that order.
INLINE float patchValue(Maps x, patches p, int pixel, int k) {
  const int outColumn = splitIndex(&pixel, p.outWidth), outRow = splitIndex(&pixel, p.outHeight), example = pixel;
  const int c = splitIndex(&k, p.channels), kernelColumn = splitIndex(&k, p.kernelWidth), kernelRow = k;
  const int top = outRow * p.strideH + p.top, left = outColumn * p.strideW + p.left;
  // A loop changes either the pixel or k. The compiler moves the other one's offset out of the loop.
  const uint pixelOffset = ((uint)(example * p.height + top) * p.width + left) * x.Pitch;
  const uint kOffset = (uint)(kernelRow * p.width + kernelColumn) * x.Pitch + c;
  const int inside = (uint)(top + kernelRow) < p.height && (uint)(left + kernelColumn) < p.width;
  return inside ? x.V[pixelOffset + kOffset] : 0.f;
}

// outputPixel returns where an output pixel lies in the feature maps that receive it.
INLINE int outputPixel(patches p, int pixel) {
  const int column = splitIndex(&pixel, p.outWidth), row = splitIndex(&pixel, p.outHeight);
  return (pixel * p.fullHeight + p.firstRow + row * p.rowStep) * p.fullWidth + p.firstColumn + column * p.columnStep;
}
