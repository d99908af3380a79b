package similar

import (
	"math/bits"

	"github.com/zeebo/xxh3"
)

// FirstEqual returns for each hash the index of its first occurrence. Every set that is opened
// pays for it, so it uses the hashes' own bits as the places in a table instead of a map.
func FirstEqual(hashes []xxh3.Uint128) []int32 {
	first := make([]int32, len(hashes))
	table := make([]int32, 2<<bits.Len(uint(len(hashes)))) // 1 + an index, or 0
	mask := uint64(len(table) - 1)
	for i, h := range hashes {
		at := h.Lo & mask
		for table[at] != 0 && hashes[table[at]-1] != h {
			at = (at + 1) & mask
		}
		if table[at] == 0 {
			table[at] = int32(i + 1)
		}
		first[i] = table[at] - 1
	}
	return first
}

func hashesOf(prints []Print) []xxh3.Uint128 {
	hashes := make([]xxh3.Uint128, len(prints))
	for i := range prints {
		hashes[i] = prints[i].hash()
	}
	return hashes
}
