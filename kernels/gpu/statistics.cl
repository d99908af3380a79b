// The statistics of a standardised fully connected layer's inputs.

// inputStatistics sums one feature, and its squared deviations, over all examples.
INLINE void inputStatistics(int c, int numMicroBatches, global const microBatch *microBatches, global const float *mean,
                            global const float *variance, Maps x, global float *sums, global float *squares) {
  float sumStack[TREE_STACK_SIZE], squareStack[TREE_STACK_SIZE];
  for (int i = 0; i < numMicroBatches; i++) {
    const microBatch m = microBatches[i];
    float sum = 0.f, square = 0.f;
    for (int example = m.first; example < m.end; example++) {
      const float v = AT(x, example, c), deviation = v - mean[c];
      sum += v;
      square += mean[c] != 0.f ? deviation * deviation : variance[c];
    }
    addToTree(sumStack, m, sum);
    addToTree(squareStack, m, square);
  }
  sums[c] = sumStack[0];
  squares[c] = squareStack[0];
}
