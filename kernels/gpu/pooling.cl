// Max pooling and average pooling. The forward pass has a work-item for some channels of each output pixel.
// The backward pass has one for some channels of each input pixel, and gathers from the covering windows.

#include "pooling constants"

// A poolingAxis describes the rows or the columns of a pooling.
typedef struct {
  divisor inputs, outputs, stride;
  int window, pad;
} poolingAxis;

// A poolingShape describes one example. itemsPerPixel work-items divide the channels of a pixel.
typedef struct {
  poolingAxis rows, columns;
  int channels;
  divisor itemsPerPixel;
} poolingShape;

// An argmaxBuffer holds a position within the window for each output, in one byte or, if wide, in four.
typedef struct {
  global uchar *bytes;
  int wide;
} argmaxBuffer;

// A Place is the pixel and the channels of a work-item. pixel counts the pixels of all examples.
typedef struct {
  int pixel, example, row, column, firstChannel;
} Place;

INLINE Place placeOf(int index, poolingShape s, divisor height, divisor width) {
  Place p;
  p.firstChannel = splitIndex(&index, s.itemsPerPixel);
  p.pixel = index;
  p.column = splitIndex(&index, width);
  p.row = splitIndex(&index, height);
  p.example = index;
  return p;
}

// FOR_EACH_CHANNEL loops over the channels c of the Place p, and numbers them with i. They lie far apart,
// so that neighbouring work-items access neighbouring channels.
#define FOR_EACH_CHANNEL(i, c, p, s)                                                                   \
  UNROLL for (int i = 0, c = (p).firstChannel; i < CHANNELS_PER_ITEM; i++, c += (s).itemsPerPixel.value) \
    if (c < (s).channels)

// windowStart returns the input position at which an output's window begins. It is negative in the padding.
INLINE int windowStart(poolingAxis a, int output) { return output * a.stride.value - a.pad; }

// A Range holds the positions from first up to end.
typedef struct {
  int first, end;
} Range;

// inputsOf returns the input positions of an output's window, without the padding.
INLINE Range inputsOf(poolingAxis a, int output) {
  const int start = windowStart(a, output);
  return (Range){max(start, 0), min(start + a.window, a.inputs.value)};
}

// outputsOf returns the outputs whose windows cover an input position.
INLINE Range outputsOf(poolingAxis a, int input) {
  const int padded = input + a.pad;
  return (Range){divide(max(padded - a.window + a.stride.value, 0), a.stride), min(divide(padded, a.stride) + 1, a.outputs.value)};
}

INLINE int inputPixel(poolingShape s, int example, int row, int column) {
  return (example * s.rows.inputs.value + row) * s.columns.inputs.value + column;
}

INLINE int outputPixel(poolingShape s, int example, int row, int column) {
  return (example * s.rows.outputs.value + row) * s.columns.outputs.value + column;
}

// positionInWindow numbers the input pixel (ih, iw) within the window of the output pixel (oh, ow).
INLINE int positionInWindow(poolingShape s, int oh, int ow, int ih, int iw) {
  return (ih - windowStart(s.rows, oh)) * s.columns.window + iw - windowStart(s.columns, ow);
}

INLINE int countedPositions(poolingAxis a, int output, int countsPadding) {
  const Range inputs = inputsOf(a, output);
  return countsPadding ? min(a.window, a.inputs.value + a.pad - windowStart(a, output)) : inputs.end - inputs.first;
}

// averageDivisor is Pool2D.Count.
INLINE float averageDivisor(poolingShape s, int oh, int ow, int countsPadding) {
  return (float)(countedPositions(s.rows, oh, countsPadding) * countedPositions(s.columns, ow, countsPadding));
}

// A BlockedSum adds its terms in K blocks, and then the blocks in order. All zeros are an empty sum.
typedef struct {
  float finishedBlocks, block;
  int termsInBlock;
} BlockedSum;

INLINE float totalOf(BlockedSum sum) { return sum.finishedBlocks + sum.block; }

INLINE BlockedSum withTerm(BlockedSum sum, float term) {
  if (sum.termsInBlock == MAX_K_BLOCK_SIZE) sum = (BlockedSum){totalOf(sum), 0.f, 0};
  return (BlockedSum){sum.finishedBlocks, sum.block + term, sum.termsInBlock + 1};
}

INLINE void storeInputGradient(poolingShape s, Place p, const BlockedSum *sums, Maps gx, int add) {
  FOR_EACH_CHANNEL(i, c, p, s) AT(gx, p.pixel, c) = add ? totalOf(sums[i]) + AT(gx, p.pixel, c) : totalOf(sums[i]);
}

// NO_GRADIENT has all bits set in both sizes of an argmax, and so equals no position.
#define NO_GRADIENT (-1)

INLINE void maxPoolForward(int index, poolingShape s, int afterReLU, Maps x, Maps y, argmaxBuffer argmax) {
  const Place p = placeOf(index, s, s.rows.outputs, s.columns.outputs);
  const Range rows = inputsOf(s.rows, p.row), columns = inputsOf(s.columns, p.column);
  float largest[CHANNELS_PER_ITEM];
  int positions[CHANNELS_PER_ITEM];
  FOR_EACH_CHANNEL(i, c, p, s) {
    largest[i] = -INFINITY;
    positions[i] = positionInWindow(s, p.row, p.column, rows.first, columns.first);
  }
  for (int ih = rows.first; ih < rows.end; ih++)
    for (int iw = columns.first; iw < columns.end; iw++) FOR_EACH_CHANNEL(i, c, p, s) {
        const float v = AT(x, inputPixel(s, p.example, ih, iw), c);
        if (v > largest[i] || v != v) {
          largest[i] = v;
          positions[i] = positionInWindow(s, p.row, p.column, ih, iw);
        }
      }
  FOR_EACH_CHANNEL(i, c, p, s) {
    AT(y, p.pixel, c) = largest[i];
    const int position = afterReLU && !(largest[i] > 0.f) ? NO_GRADIENT : positions[i];
    if (argmax.bytes && argmax.wide)
      ((global int *)argmax.bytes)[p.pixel * s.channels + c] = position;
    else if (argmax.bytes)
      argmax.bytes[p.pixel * s.channels + c] = (uchar)position;
  }
}

INLINE void maxPoolBackward(int index, poolingShape s, Maps gy, argmaxBuffer argmax, Maps gx, int add) {
  const Place p = placeOf(index, s, s.rows.inputs, s.columns.inputs);
  const Range rows = outputsOf(s.rows, p.row), columns = outputsOf(s.columns, p.column);
  BlockedSum sums[CHANNELS_PER_ITEM] = {{0.f, 0.f, 0}};
  for (int oh = rows.first; oh < rows.end; oh++)
    for (int ow = columns.first; ow < columns.end; ow++) {
      const int output = outputPixel(s, p.example, oh, ow), position = positionInWindow(s, oh, ow, p.row, p.column);
      FOR_EACH_CHANNEL(i, c, p, s) {
        // The gradient is loaded even if it is not needed, so that the two loads overlap.
        const float g = AT(gy, output, c);
        const int at = output * s.channels + c;
        if (position == (argmax.wide ? ((global int *)argmax.bytes)[at] : argmax.bytes[at])) sums[i] = withTerm(sums[i], g);
      }
    }
  storeInputGradient(s, p, sums, gx, add);
}

INLINE void avgPoolForward(int index, poolingShape s, int countsPadding, Maps x, Maps y) {
  const Place p = placeOf(index, s, s.rows.outputs, s.columns.outputs);
  const Range rows = inputsOf(s.rows, p.row), columns = inputsOf(s.columns, p.column);
  BlockedSum sums[CHANNELS_PER_ITEM] = {{0.f, 0.f, 0}};
  for (int ih = rows.first; ih < rows.end; ih++)
    for (int iw = columns.first; iw < columns.end; iw++)
      FOR_EACH_CHANNEL(i, c, p, s) sums[i] = withTerm(sums[i], AT(x, inputPixel(s, p.example, ih, iw), c));
  FOR_EACH_CHANNEL(i, c, p, s) AT(y, p.pixel, c) = totalOf(sums[i]) / averageDivisor(s, p.row, p.column, countsPadding);
}

INLINE void avgPoolBackward(int index, poolingShape s, int countsPadding, Maps gy, Maps gx, int add) {
  const Place p = placeOf(index, s, s.rows.inputs, s.columns.inputs);
  const Range rows = outputsOf(s.rows, p.row), columns = outputsOf(s.columns, p.column);
  BlockedSum sums[CHANNELS_PER_ITEM] = {{0.f, 0.f, 0}};
  for (int oh = rows.first; oh < rows.end; oh++)
    for (int ow = columns.first; ow < columns.end; ow++) {
      const float count = averageDivisor(s, oh, ow, countsPadding);
      FOR_EACH_CHANNEL(i, c, p, s) sums[i] = withTerm(sums[i], AT(gy, outputPixel(s, p.example, oh, ow), c) / count);
    }
  storeInputGradient(s, p, sums, gx, add);
}
