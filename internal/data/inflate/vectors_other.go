//go:build !amd64 || purego

package inflate

func (r *Reader) symbols(limit int) state { return r.symbolsGeneric(limit) }

func (*adler) addVectors([]byte) (done int) { return 0 }
