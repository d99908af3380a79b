//go:build !amd64 || purego

package preprocess

func lookUpBlocks([]float32, []byte, *pixelValues) int { return 0 }
