// The last steps of a weight gradient: adding the K blocks of each micro-batch, and then the micro-batches.

// sumKBlocks adds the K blocks of one micro-batch in order. A K block has a vector of size partial sums.
INLINE void sumKBlocks(int microBatch, divisor size, global const int *firstBlocks, global const float *partial, global float *sums) {
  const int i = splitIndex(&microBatch, size), end = firstBlocks[microBatch + 1];
  float sum = -0.f;
  for (int block = firstBlocks[microBatch]; block < end; block++) sum += partial[block * size.value + i];
  sums[microBatch * size.value + i] = sum;
}

// sumMicroBatches adds the micro-batches' vectors [tap][input][output] in the fixed tree, and writes the total
// in the order [output][input][tap].
INLINE void sumMicroBatches(int i, int taps, divisor inputs, divisor outputs, global const microBatch *microBatches, int numMicroBatches,
                            global const float *sums, global float *total) {
  const int size = taps * inputs.value * outputs.value;
  float stack[TREE_STACK_SIZE];
  for (int m = 0; m < numMicroBatches; m++) addToTree(stack, microBatches[m], sums[m * size + i]);
  const int output = splitIndex(&i, outputs), input = splitIndex(&i, inputs), tap = i;
  total[(output * inputs.value + input) * taps + tap] = stack[0];
}

// sumPixels adds one channel of gy over the pixels of one K block.
INLINE void sumPixels(int block, divisor channels, global const int *starts, Maps gy, global float *partial) {
  const int c = splitIndex(&block, channels), end = starts[block + 1];
  float sum = 0.f;
  for (int pixel = starts[block]; pixel < end; pixel++) sum += AT(gy, pixel, c);
  partial[block * channels.value + c] = sum;
}
