//go:build !amd64 || purego

package photo

func toRGBVectors(_, _, _, _, _, _ []byte) (done int) { return 0 }
