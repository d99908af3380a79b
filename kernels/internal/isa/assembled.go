//go:build !purego

package isa

// assemblyEnabled is true if the build includes the assembly of package simd. The build tag purego makes
// it false.
const assemblyEnabled = true
