//go:build !amd64 || purego

package pngfile

func unfilterVectors(_ byte, _, _, _ []byte, _ int) (done bool) { return false }

func gatherVectors(_, _ []byte, _, _ int) (done int) { return 0 }
