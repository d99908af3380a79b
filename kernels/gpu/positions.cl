// The class token and the position embedding of a vision transformer.

// positionsForward computes one channel of one token. Token 0 of each example is the class token.
INLINE void positionsForward(int example, divisor channels, divisor tokens, global const float *resizedEmbedding, Maps x, Maps y) {
  const int c = splitIndex(&example, channels), pixel = example, token = splitIndex(&example, tokens);
  const float embedding = resizedEmbedding[token * channels.value + c];
  AT(y, pixel, c) = token == 0 ? embedding : embedding + AT(x, pixel - example - 1, c);
}

// patchGradients copies the gradient of one channel of one patch from its token.
INLINE void patchGradients(int patch, divisor channels, divisor patches, Maps gy, Maps gx) {
  const int c = splitIndex(&patch, channels);
  AT(gx, patch, c) = AT(gy, patch + divide(patch, patches) + 1, c);
}

// tokenGradientSums adds gy over the examples of one micro-batch. sums is [micro-batch][token][channel].
INLINE void tokenGradientSums(int index, divisor channels, divisor tokens, global const microBatch *microBatches, Maps gy, global double *sums) {
  int i = index;
  const int c = splitIndex(&i, channels), token = splitIndex(&i, tokens);
  const microBatch m = microBatches[i];
  double sum = 0.;
  for (int example = m.first; example < m.end; example++) sum += (double)AT(gy, example * tokens.value + token, c);
  sums[index] = sum;
}

// embeddingGradients computes one channel of the gradient of one learned position. The position contributes
// to the tokens of the taps from firstTaps[position] up to firstTaps[position + 1].
INLINE void embeddingGradients(int position, divisor channels, int tokens, global const int *firstTaps, global const int *tapTokens,
                               global const double *tapWeights, int numMicroBatches, global const microBatch *microBatches,
                               global const double *sums, global float *gclass, global float *gembedding) {
  const int c = splitIndex(&position, channels);
  float stack[TREE_STACK_SIZE];
  for (int i = 0; i < numMicroBatches; i++) {
    double total = 0.;
    for (int tap = firstTaps[position]; tap < firstTaps[position + 1]; tap++)
      total += tapWeights[tap] * sums[(i * tokens + tapTokens[tap]) * channels.value + c];
    addToTree(stack, microBatches[i], (float)total);
  }
  gembedding[position * channels.value + c] = stack[0];
  if (position == 0) gclass[c] = stack[0];
}
