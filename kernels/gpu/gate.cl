// The totals of a gate's sums over the pixels of an example. They are float32, unlike those of a normalisation.

#include "column_sums.cl"

// totals adds the columns of one example and channel: first within each block, and then the blocks. It divides
// the total by count. ofProducts selects which of the two sums it adds.
INLINE void totals(int index, columnLayout layout, global const columnSums *sums, int ofProducts, float count, global float *result) {
  const int channels = layout.channels.value, blocks = layout.blocksPerSpan.value, pixelsPerRow = layout.pixelsPerRow.value;
  int example = index;
  const int c = splitIndex(&example, layout.channels);
  sums += example * blocks * pixelsPerRow * channels + c;
  float total = -0.f; // changes no sum
  for (int block = 0; block < blocks; block++) {
    float ofBlock = -0.f;
    for (int i = 0; i < pixelsPerRow; i++) {
      const columnSums s = sums[(block * pixelsPerRow + i) * channels];
      ofBlock += ofProducts ? s.productSum : s.sum;
    }
    total += ofBlock;
  }
  result[index] = total / count;
}
