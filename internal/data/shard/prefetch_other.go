//go:build !amd64 || purego

package shard

// Prefetch does nothing on this processor.
func Prefetch([]byte) {}
