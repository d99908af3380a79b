// The tiled matrix product behind convolutions and fully connected layers. gemm.go describes its arguments.
//
// A work-group of 16×16 work-items computes a tile of TILE_M×TILE_N outputs. It walks through the sum in steps
// of K_STEP products. In each step, it loads the next operands into registers while it multiplies the current
// ones from local memory. That memory has two sides, so a step needs only one barrier.

#include "patches.cl"

// The values of A_LAYOUT and B_LAYOUT are those of the Go type layout.
#define K_INNERMOST 0
#define K_OUTERMOST 1
#define PATCH_PER_ROW 2
#define PATCH_PER_K 3

#define GROUP_SIZE 256
#define ROWS (TILE_M / 16)    // rows of outputs of one work-item
#define COLUMNS (TILE_N / 16) // columns of outputs of one work-item
#define A_LOADS (TILE_M * K_STEP / GROUP_SIZE)
#define B_LOADS (TILE_N * K_STEP / GROUP_SIZE)
#define A_ALONG_K (A_LAYOUT == K_INNERMOST || A_LAYOUT == PATCH_PER_ROW)
#define B_ALONG_K (B_LAYOUT == K_INNERMOST)

#if INTEGERS
typedef short stored;
typedef int number;
typedef int4 number4;
#define MULTIPLY_ADD(a, b, sum) ((a) * (b) + (sum))
#else
typedef float stored;
typedef float number;
typedef float4 number4;
#define MULTIPLY_ADD fma
#endif

typedef struct {
  global float *values;
  int stride, planeStride;
} matrix;

typedef struct {
  global int *starts, *firstBlockBySum;
  int numSums;
} kBlocks;

typedef struct {
  global float *bias;
  int accumulates, appliesReLU;
  global float *rowUnits, *columnUnits;
} epilogue;

// loadPosition returns the row of A, or the column of B, and the k of one of a work-item's loads. Neighbouring
// work-items load neighbouring addresses.
INLINE int2 loadPosition(int load, int alongK, int tileSize) {
  const int i = get_local_id(0) + load * GROUP_SIZE;
  return alongK ? (int2)(i / K_STEP, i % K_STEP) : (int2)(i % tileSize, i / tileSize);
}

INLINE number element(matrix m, patches p, int layout, int outer, int k) {
  global const stored *values = (global const stored *)m.values;
  switch (layout) {
  case K_INNERMOST: return values[outer * m.stride + k];
  case K_OUTERMOST: return values[k * m.stride + outer];
  case PATCH_PER_ROW: return patchValue((Maps){m.values, m.stride}, p, outer, k);
  default: return patchValue((Maps){m.values, m.stride}, p, k, outer);
  }
}

// localOffset returns where a work-item finds the operand of its i-th row or column in local memory, which it
// reads in vectors of four. lane is the work-item's row or column in the 16×16 grid.
INLINE int localOffset(int lane, int i) { return i / 4 * 64 + lane * 4 + i % 4; }

// A work-item's rows are those at its local offsets. Its columns are 16 apart instead, so that neighbouring
// work-items write neighbouring outputs.
INLINE int tileColumn(int lane, int j) { return j * 16 + lane; }
INLINE int localOffsetOfColumn(int column) { return localOffset(column % 16, column / 16); }

INLINE int outputRowStart(matrix c, patches p, int row) {
  return (A_LAYOUT == PATCH_PER_ROW ? outputPixel(p, row) : row) * c.stride;
}

// FETCH_STEP loads the operands of the step that begins at k. Beyond the end of the K block it gives -0 and +0,
// whose product changes no sum.
#define FETCH_STEP                                                                                    \
  UNROLL for (int i = 0; i < A_LOADS; i++) {                                                          \
    const int2 at = loadPosition(i, A_ALONG_K, TILE_M);                                               \
    nextA[i] = k + at.y < blockEnd ? element(a, p, A_LAYOUT, min(firstRow + at.x, m - 1), k + at.y) : (number)-0.f; \
  }                                                                                                   \
  UNROLL for (int i = 0; i < B_LOADS; i++) {                                                          \
    const int2 at = loadPosition(i, B_ALONG_K, TILE_N);                                               \
    nextB[i] = k + at.y < blockEnd ? element(b, p, B_LAYOUT, min(firstColumn + at.x, n - 1), k + at.y) : (number)0.f; \
  }

INLINE void multiply(int m, int n, matrix a, matrix b, matrix c, patches p, kBlocks blocks, epilogue e, local float *aMemory, local float *bMemory) {
  local number(*aTile)[K_STEP][TILE_M + TILE_PADDING] = (local number(*)[K_STEP][TILE_M + TILE_PADDING])aMemory;
  local number(*bTile)[K_STEP][TILE_N + TILE_PADDING] = (local number(*)[K_STEP][TILE_N + TILE_PADDING])bMemory;
  // The 32 work-items of a warp cover 4×8 positions, which minimises their reads of local memory.
  const int item = get_local_id(0), rowLane = item / 8 % 4 + item / 64 * 4, columnLane = item % 8 + item / 32 % 2 * 8;
  const int columnTiles = (n + TILE_N - 1) / TILE_N, rowTiles = (m + TILE_M - 1) / TILE_M, group = get_group_id(0);
  const int firstColumn = group % columnTiles * TILE_N, firstRow = group / columnTiles % rowTiles * TILE_M;
  const int output = group / columnTiles / rowTiles, plane = output / blocks.numSums, sumIndex = output % blocks.numSums;
  a.values += plane * a.planeStride, b.values += plane * b.planeStride, c.values += output * c.planeStride;

  // sum is the FMA chain of the current K block, and total collects the finished K blocks.
  number sum[ROWS][COLUMNS];
  float total[ROWS][COLUMNS];
  UNROLL for (int j = 0; j < COLUMNS; j++) {
    const float start = e.bias ? e.bias[min(firstColumn + tileColumn(columnLane, j), n - 1)] : -0.f;
    UNROLL for (int i = 0; i < ROWS; i++) sum[i][j] = 0, total[i][j] = start;
  }
  if (!INTEGERS && A_ALONG_K && e.accumulates) {
    UNROLL for (int i = 0; i < ROWS; i++) {
      const int row = firstRow + localOffset(rowLane, i), rowStart = outputRowStart(c, p, min(row, m - 1));
      UNROLL for (int j = 0; j < COLUMNS; j++) {
        const int column = firstColumn + tileColumn(columnLane, j);
        if (row < m && column < n) total[i][j] = c.values[rowStart + column];
      }
    }
  }

  int block = blocks.firstBlockBySum ? blocks.firstBlockBySum[sumIndex] : sumIndex;
  const int end = blocks.starts[blocks.firstBlockBySum ? blocks.firstBlockBySum[sumIndex + 1] : sumIndex + 1];
  int k = blocks.starts[block], blockEnd = blocks.starts[block + 1];
  number nextA[A_LOADS], nextB[B_LOADS];
  FETCH_STEP
  for (int side = 0; k < end; side ^= 1) {
    UNROLL for (int i = 0; i < A_LOADS; i++) {
      const int2 at = loadPosition(i, A_ALONG_K, TILE_M);
      aTile[side][at.y][at.x] = nextA[i];
    }
    UNROLL for (int i = 0; i < B_LOADS; i++) {
      const int2 at = loadPosition(i, B_ALONG_K, TILE_N);
      bTile[side][at.y][localOffsetOfColumn(at.x)] = nextB[i];
    }
    barrier(CLK_LOCAL_MEM_FENCE);
    const int endsBlock = k + K_STEP >= blockEnd;
    k = min(k + K_STEP, blockEnd);
    if (endsBlock && k < end) blockEnd = blocks.starts[++block + 1];
    FETCH_STEP
    UNROLL for (int step = 0; step < K_STEP; step++) {
      number aValues[ROWS], bValues[COLUMNS];
      UNROLL for (int i = 0; i < ROWS; i += 4) {
        const number4 v = *(local const number4 *)&aTile[side][step][localOffset(rowLane, i)];
        aValues[i] = v.x, aValues[i + 1] = v.y, aValues[i + 2] = v.z, aValues[i + 3] = v.w;
      }
      UNROLL for (int j = 0; j < COLUMNS; j += 4) {
        const number4 v = *(local const number4 *)&bTile[side][step][localOffset(columnLane, j)];
        bValues[j] = v.x, bValues[j + 1] = v.y, bValues[j + 2] = v.z, bValues[j + 3] = v.w;
      }
      UNROLL for (int i = 0; i < ROWS; i++) UNROLL for (int j = 0; j < COLUMNS; j++) sum[i][j] = MULTIPLY_ADD(aValues[i], bValues[j], sum[i][j]);
    }
    if (!INTEGERS && endsBlock) {
      UNROLL for (int i = 0; i < ROWS; i++) UNROLL for (int j = 0; j < COLUMNS; j++) total[i][j] += sum[i][j], sum[i][j] = 0;
    }
  }

  UNROLL for (int i = 0; i < ROWS; i++) {
    const int row = firstRow + localOffset(rowLane, i), rowStart = outputRowStart(c, p, min(row, m - 1));
    UNROLL for (int j = 0; j < COLUMNS; j++) {
      const int column = firstColumn + tileColumn(columnLane, j);
      if (row >= m || column >= n) continue;
      // For integers, total is still the bias. Adding 0 turns a bias of -0 into +0, as on the CPU.
      const float v = INTEGERS ? fma((float)sum[i][j] * e.rowUnits[row], e.columnUnits[column], total[i][j] + 0.f) : total[i][j];
      c.values[rowStart + column] = e.appliesReLU ? relu(v) : v;
    }
  }
}
