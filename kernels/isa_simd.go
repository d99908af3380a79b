//go:build !purego && (amd64 || arm64)

package kernels

import "unsafe"

// typed gives a loop of package simd the type of its argument. Both types of function take one
// pointer, so the result is the same function value, and a call passes through no wrapper.
func typed[T any](loop func(unsafe.Pointer)) func(*T) { return *(*func(*T))(unsafe.Pointer(&loop)) }
