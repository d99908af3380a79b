//go:build !amd64 || purego

package floats

// Without assembly, the callers' loops handle all floats.

func orBlocks([]float32) (all uint64, done int) { return 0, 0 }
func roundBlocks([]float32) (done int)          { return 0 }
func packBlocks([]byte, []float32) (done int)   { return 0 }
func unpackBlocks([]float32, []byte) (done int) { return 0 }
func sumBlocks(_, _, _ []float32) (done int)    { return 0 }
