package datafiles

import (
	"fmt"
	"math/rand/v2"
)

// NoisyPhotos returns the first n of an endless series of files of 12 kB in two classes. Their names sort
// in no order.
func NoisyPhotos(n int) map[string][]byte {
	files := map[string][]byte{}
	for i := range n {
		pixels := make([]byte, 3*64*64)
		_, _ = rand.NewChaCha8([32]byte{byte(i), byte(i >> 8)}).Read(pixels) // never fails
		files[fmt.Sprintf("c%d/%x.ppm", i%2, pixels[:4])] = append([]byte("P6 64 64 255\n"), pixels...)
	}
	return files
}
