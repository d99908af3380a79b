//go:build !amd64 || purego

package data

func prefetch([]byte) {}
