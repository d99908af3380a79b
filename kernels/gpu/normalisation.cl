// The float64 arithmetic of batch and group normalisation, which turns the sums of columns into coefficients,
// gradients and statistics. It follows unit.go and normalisation.go of package norm operation by operation.

#include "column_sums.cl"

typedef struct {
  double sum, productSum, variance, invStdDev;
} channelStats;

// SUMS_PER_LOAD is the number of columns whose sums a work-item loads before it adds them.
#define SUMS_PER_LOAD 16

// addColumns adds the sums of all columns of one span and channel in order, and writes the totals to stats.
INLINE void addColumns(columnLayout layout, global const columnSums *sums, int span, int channel, global channelStats *stats) {
  const int channels = layout.channels.value, n = layout.blocksPerSpan.value * layout.pixelsPerRow.value;
  sums += span * n * channels + channel;
  double sum = 0, productSum = 0;
  for (int first = 0; first < n; first += SUMS_PER_LOAD) {
    columnSums loaded[SUMS_PER_LOAD];
    UNROLL for (int i = 0; i < SUMS_PER_LOAD; i++) loaded[i] = sums[min(first + i, n - 1) * channels];
    UNROLL for (int i = 0; i < SUMS_PER_LOAD; i++) {
      if (first + i < n) {
        sum += (double)loaded[i].sum;
        productSum += (double)loaded[i].productSum;
      }
    }
  }
  stats->sum = sum;
  stats->productSum = productSum;
}

INLINE int numPixels(global const pixelSpan *span) { return span->endPixel - span->firstPixel; }

INLINE double inverseStdDev(double variance, float epsilon) { return 1 / sqrt(variance + (double)epsilon); }

// forwardCoefficients computes the statistics and the coefficients of one span, for a group of channels that
// share their statistics. scale is null for ones.
INLINE void forwardCoefficients(int index, columnLayout layout, global const columnSums *sums, int groupSize, Maps x, float epsilon,
                                global const float *scale, global const float *shift, global channelStats *stats, channelCoefficients k) {
  int span = index * groupSize;
  const int first = splitIndex(&span, layout.channels), end = first + groupSize, ofSpan = span * layout.channels.value;
  const double perPixel = 1 / (double)numPixels(layout.spans + span), perChannel = 1 / (double)groupSize;
  stats += ofSpan;
  double mean = 0, variance = 0;
  for (int c = first; c < end; c++) {
    const float estimate = estimatedMean(x, layout.spans + span, c);
    addColumns(layout, sums, span, c, stats + c);
    mean += (double)estimate + stats[c].sum * perPixel;
  }
  mean *= perChannel;
  for (int c = first; c < end; c++) {
    const double missed = mean - (double)estimatedMean(x, layout.spans + span, c);
    variance += (stats[c].productSum - 2 * missed * stats[c].sum) * perPixel + missed * missed;
  }
  variance *= perChannel;
  if (variance <= 0) variance = 0;
  const double inverse = inverseStdDev(variance, epsilon);
  for (int c = first; c < end; c++) {
    stats[c].variance = variance;
    stats[c].invStdDev = inverse;
    k.mean[ofSpan + c] = (float)mean;
    k.scale[ofSpan + c] = (float)(scale ? inverse * (double)scale[c] : inverse);
    k.shift[ofSpan + c] = shift[c];
  }
}

// inputGradCoefficients computes the totals of the backward pass and the coefficients of the input gradient, for
// one span and group of channels.
INLINE void inputGradCoefficients(int index, columnLayout layout, global const columnSums *sums, int groupSize,
                                  global channelStats *stats, channelCoefficients k) {
  int span = index * groupSize;
  const int first = splitIndex(&span, layout.channels), end = first + groupSize, ofSpan = span * layout.channels.value;
  const double share = -1 / (double)(groupSize * numPixels(layout.spans + span));
  stats += ofSpan;
  double offset = 0, slope = 0;
  for (int c = first; c < end; c++) {
    const double scale = k.scale[ofSpan + c];
    addColumns(layout, sums, span, c, stats + c);
    offset += scale * stats[c].sum;
    slope += scale * stats[c].productSum;
  }
  for (int c = first; c < end; c++) {
    k.inputGradOffset[ofSpan + c] = (float)(share * offset);
    k.inputGradSlope[ofSpan + c] = (float)(share * slope * stats[c].invStdDev * stats[c].invStdDev);
  }
}

// totalsWithGivenVariance computes the totals of a backward pass with frozen statistics, for one span and channel.
INLINE void totalsWithGivenVariance(int index, columnLayout layout, global const columnSums *sums, global const float *variance,
                                    float epsilon, global channelStats *stats) {
  int span = index;
  const int c = splitIndex(&span, layout.channels);
  addColumns(layout, sums, span, c, stats + index);
  stats[index].invStdDev = inverseStdDev(variance[c], epsilon);
}

// gradients adds the gradients of one channel's scale and shift over the batch. Either output may be null.
INLINE void gradients(int c, int channels, global const microBatch *microBatches, int numMicroBatches, int spansAreExamples,
                      global const channelStats *stats, global float *gscale, global float *gshift) {
  float scaleStack[TREE_STACK_SIZE], shiftStack[TREE_STACK_SIZE];
  for (int i = 0; i < numMicroBatches; i++) {
    const microBatch m = microBatches[i];
    const int firstSpan = spansAreExamples ? m.first : i, endSpan = spansAreExamples ? m.end : i + 1;
    double scaleSum = 0, shiftSum = 0;
    for (int span = firstSpan; span < endSpan; span++) {
      global const channelStats *s = stats + span * channels + c;
      scaleSum += s->productSum * s->invStdDev;
      shiftSum += s->sum;
    }
    addToTree(scaleStack, m, (float)scaleSum);
    addToTree(shiftStack, m, (float)shiftSum);
  }
  if (gscale) gscale[c] = scaleStack[0];
  if (gshift) gshift[c] = shiftStack[0];
}

// statistics adds one channel's mean and unbiased variance over the micro-batches, weighted by their examples.
INLINE void statistics(int c, int channels, int pixelsPerExample, global const microBatch *microBatches, int numMicroBatches,
                       global const float *meanBySpan, global const channelStats *stats, global const float *fallbackVariance,
                       global float *mean, global float *variance) {
  float meanStack[TREE_STACK_SIZE], varianceStack[TREE_STACK_SIZE];
  for (int i = 0; i < numMicroBatches; i++) {
    const microBatch m = microBatches[i];
    const double examples = m.end - m.first, values = examples * pixelsPerExample;
    addToTree(meanStack, m, (float)(examples * (double)meanBySpan[i * channels + c]));
    addToTree(varianceStack, m, values == 1 ? fallbackVariance[c] : (float)(examples * values / (values - 1) * stats[i * channels + c].variance));
  }
  mean[c] = meanStack[0];
  variance[c] = varianceStack[0];
}
