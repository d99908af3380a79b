//go:build !amd64 || purego

package prepare

func lookUpBlocks([]float32, []byte, *pixelValues) int { return 0 }
