// Layer normalisation. The CPU sums the channels of a pixel in LANES partial sums, so LANES neighbouring
// work-items share a pixel.

#include "layernorm constants"

// A Lane is a work-item's pixel and its partial sum. Work-items beyond the last pixel have no channels, but
// must reach the barriers.
typedef struct {
  int pixel, index, channels;
} Lane;

INLINE Lane laneOf(int pixels, int channels) {
  const int pixel = get_global_id(0) / LANES;
  return (Lane){pixel, get_local_id(0) % LANES, pixel < pixels ? channels : 0};
}

// sumOfLanes returns the total of the pixel's partial sums to each of its work-items. exchange has a float
// for each work-item of the group.
INLINE float sumOfLanes(float partialSum, local float *exchange) {
  exchange[get_local_id(0)] = partialSum;
  barrier(CLK_LOCAL_MEM_FENCE);
  float sums[LANES];
  UNROLL for (int i = 0; i < LANES; i++) sums[i] = exchange[get_local_id(0) / LANES * LANES + i];
  barrier(CLK_LOCAL_MEM_FENCE);
  UNROLL for (int width = LANES / 2; width > 0; width /= 2) {
    UNROLL for (int i = 0; i < LANES / 2; i++) if (i < width) sums[i] += sums[width + i];
  }
  return sums[0];
}

// pixelMeans are the means over the channels of a pixel. Only the backward pass has the last two, which are
// those of gy * scale, and of its product with the standardised input.
typedef struct {
  float mean, inverseStdDev, meanGradient, meanProduct;
} pixelMeans;

INLINE pixelMeans measurePixel(Lane lane, int channels, float epsilon, Maps x, local float *exchange) {
  float sum = 0.f, squares = 0.f;
  for (int c = lane.index; c < lane.channels; c += LANES) sum += AT(x, lane.pixel, c);
  const float mean = sumOfLanes(sum, exchange) / (float)channels;
  for (int c = lane.index; c < lane.channels; c += LANES) {
    const float deviation = AT(x, lane.pixel, c) - mean;
    squares = fma(deviation, deviation, squares);
  }
  const float variance = sumOfLanes(squares, exchange) / (float)channels;
  return (pixelMeans){mean, 1.f / sqrt(variance + epsilon), 0.f, 0.f};
}

INLINE float standardised(float v, pixelMeans m) { return (v - m.mean) * m.inverseStdDev; }

INLINE void layerNormForward(int pixels, int channels, float epsilon, global const float *scale, global const float *shift, Maps x, Maps y,
                             local float *exchange) {
  const Lane lane = laneOf(pixels, channels);
  const pixelMeans m = measurePixel(lane, channels, epsilon, x, exchange);
  for (int c = lane.index; c < lane.channels; c += LANES) AT(y, lane.pixel, c) = fma(standardised(AT(x, lane.pixel, c), m), scale[c], shift[c]);
}

// layerNormMeans is the first step of the backward pass. It writes the means of each pixel.
INLINE void layerNormMeans(int pixels, int channels, float epsilon, global const float *scale, Maps x, Maps gy, global pixelMeans *means,
                           local float *exchange) {
  const Lane lane = laneOf(pixels, channels);
  pixelMeans m = measurePixel(lane, channels, epsilon, x, exchange);
  float gradients = 0.f, products = 0.f;
  int c = lane.index;
  for (; c < lane.channels; c += LANES) {
    const float scaled = AT(gy, lane.pixel, c) * scale[c];
    gradients += scaled;
    products = fma(scaled, standardised(AT(x, lane.pixel, c), m), products);
  }
  // The CPU pads the last vector with zeros, whose products can change the sign of a sum that is zero.
  if (c - lane.index < lane.channels) products = fma(0.f, standardised(0.f, m), products);
  m.meanGradient = sumOfLanes(gradients, exchange) / (float)channels;
  m.meanProduct = sumOfLanes(products, exchange) / (float)channels;
  if (lane.index == 0 && lane.pixel < pixels) means[lane.pixel] = m;
}

// A pixelBlock holds the pixels from first up to end, which belong to one micro-batch.
typedef struct {
  int first, end;
} pixelBlock;

// layerNormBackward computes gx for one channel of a block of pixels. It writes the block's gradients of
// scale and shift to blockSums, which is [block][2][channel].
INLINE void layerNormBackward(int block, divisor channels, global const pixelBlock *blocks, global const float *scale,
                              global const pixelMeans *means, Maps x, Maps gy, Maps gx, global float *blockSums) {
  const int c = splitIndex(&block, channels);
  const pixelBlock b = blocks[block];
  const float factor = scale[c];
  float gscale = 0.f, gshift = 0.f;
  for (int pixel = b.first; pixel < b.end; pixel++) {
    const pixelMeans m = means[pixel];
    const float g = AT(gy, pixel, c), h = standardised(AT(x, pixel, c), m);
    gscale = fma(g, h, gscale);
    gshift += g;
    AT(gx, pixel, c) = fma(-h, m.meanProduct, g * factor - m.meanGradient) * m.inverseStdDev;
  }
  blockSums[2 * block * channels.value + c] = gscale;
  blockSums[(2 * block + 1) * channels.value + c] = gshift;
}

// layerNormGradients adds one column of blockSums: in float64 within a micro-batch, and then in the tree.
// An example has the given number of pixels.
INLINE void layerNormGradients(int column, int channels, int pixels, int pixelsPerBlock, int numMicroBatches, global const microBatch *microBatches,
                               global const float *blockSums, global float *gscale, global float *gshift) {
  float stack[TREE_STACK_SIZE];
  int block = 0;
  for (int i = 0; i < numMicroBatches; i++) {
    const microBatch m = microBatches[i];
    double total = 0.;
    for (int pixel = m.first * pixels; pixel < m.end * pixels; pixel += pixelsPerBlock) total += (double)blockSums[2 * block++ * channels + column];
    addToTree(stack, m, (float)total);
  }
  if (column < channels)
    gscale[column] = stack[0];
  else
    gshift[column - channels] = stack[0];
}
