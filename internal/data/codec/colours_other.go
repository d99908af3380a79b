//go:build !amd64 || purego

package codec

func toRGBVectors(_, _, _, _, _, _ []byte) (done int) { return 0 }
