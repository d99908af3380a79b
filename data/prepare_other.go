//go:build !amd64 || purego

package data

func lookUpBlocks([]float32, []byte, *pixelValues) int { return 0 }

func prefetch([]byte) {}
