//go:build !purego

package floats

// These functions handle the whole blocks of 16 floats at the start of v, and return the
// number of floats done. They use SSE2, which every amd64 processor has.

// orBlocks returns the bitwise OR of all pairs of floats.
//
//go:noescape
func orBlocks(v []float32) (all uint64, done int)

//go:noescape
func roundBlocks(v []float32) (done int)

//go:noescape
func packBlocks(b []byte, v []float32) (done int)

//go:noescape
func unpackBlocks(v []float32, b []byte) (done int)

//go:noescape
func sumBlocks(dst, a, b []float32) (done int)
