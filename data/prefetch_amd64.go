//go:build !purego

package data

import "unsafe"

//go:noescape
func fetchLines(p *byte, lines int)

// prefetch loads v into the processor's cache and does not wait for it.
func prefetch(v []byte) {
	if len(v) > 0 {
		fetchLines(unsafe.SliceData(v), (len(v)+63)/64)
	}
}
