//go:build !purego

package shard

import "unsafe"

//go:noescape
func fetchLines(p *byte, lines int)

// Prefetch loads v into the processor's cache and does not wait for it.
func Prefetch(v []byte) {
	if len(v) > 0 {
		fetchLines(unsafe.SliceData(v), (len(v)+63)/64)
	}
}
