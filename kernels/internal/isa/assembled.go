//go:build !purego

package isa

// assembled says that package simd has the loops of this architecture, if there are any.
const assembled = true
