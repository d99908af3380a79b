//go:build !purego

package kernels

// machineImplementations returns NEON, which every arm64 machine has.
func machineImplementations() []*isa {
	return []*isa{{
		name: "neon", rows: 6, cols: 16,
		tileRows: neonTileRows, tileColumns: neonTileColumns, vectors: neonVectors,
		tileLongRows: neonTileLongRows, tileChannels: neonTileChannels, tileHalves: neonTileHalves, peak: neonPeak,
		moments: neonStripMoments,
	}}
}

var neonVectors = vectors{neonTransforms, neonElements, neonPooling, neonLinear, neonLRN, neonColumnLoops, neonPixelLoops, neonCopies, neonLanes, neonDepthwise}
