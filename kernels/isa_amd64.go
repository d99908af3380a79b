//go:build !purego

package kernels

import (
	"github.com/klauspost/cpuid/v2"
	"golang.org/x/sys/cpu"
)

// machineImplementations returns the amd64 implementations that this machine
// can run, the fastest first.
func machineImplementations() []*isa {
	var list []*isa
	x := &cpu.X86
	if x.HasAVX512F && x.HasAVX512BW && x.HasAVX512DQ && x.HasAVX512VL {
		list = append(list, &isa{
			name: "avx512", rows: 14, cols: 32,
			tileRows: avx512TileRows, tileColumns: avx512TileColumns, vectors: avx512Vectors,
			tileLongRows: avx512TileLongRows, tileChannels: avx512TileChannels, tileHalves: avx512TileHalves, peak: avx512Peak,
			moments: avx512StripMoments,
		})
		list[0].skipZeros(avx512Sparse, 48<<10, 68)
		by48, by64 := *list[0], *list[0]
		by48.rows, by48.cols = 9, 48
		by64.rows, by64.cols = 6, 64
		list[0].wider = []*isa{&by48, &by64}
	}
	if x.HasAVX2 && x.HasFMA {
		list = append(list, &isa{
			name: "avx2", rows: 6, cols: 16,
			tileRows: avx2TileRows, tileColumns: avx2TileColumns, vectors: avx2Vectors,
			tileLongRows: avx2TileLongRows, tileChannels: avx2TileChannels, tileHalves: avx2TileHalves, peak: avx2Peak,
			moments: avx2StripMoments, wholeRow: 24 << 10,
		})
		list[len(list)-1].skipZeros(avx2Sparse, 32<<10, 62)
	}
	return list
}

// skipZeros gives i its sparse micro-kernels. It enables them, by setting sparsePercent, only if
// a core runs one hardware thread and has at least cache bytes of L1 data cache. Otherwise,
// skipping zeros can take twice as long as the dense GEMM.
func (i *isa) skipZeros(loops sparseVectors, cache, percent int) {
	if !cpu.X86.HasBMI1 {
		return
	}
	if i.sparseVectors = loops; cpuid.CPU.Cache.L1D >= cache && cpuid.CPU.ThreadsPerCore == 1 {
		i.sparsePercent = percent
	}
}

var (
	avx512Vectors = vectors{avx512Transforms, avx512Elements, avx512Pooling, avx512Linear, avx512LRN, avx512ColumnLoops, avx512PixelLoops, avx512Copies, avx512Lanes, avx512Depthwise}
	avx2Vectors   = vectors{avx2Transforms, avx2Elements, avx2Pooling, avx2Linear, avx2LRN, avx2ColumnLoops, avx2PixelLoops, avx2Copies, avx2Lanes, avx2Depthwise}
)
