//go:build !amd64 || purego

package resize

func (*weighing) eightVectors([]byte, int, [][4]uint64, []byte, int) (done bool) { return false }
