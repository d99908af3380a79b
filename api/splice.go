package api

import (
	"bytes"
	"slices"
)

// NewSplice returns the shortest Splice that turns before into after.
func NewSplice(before, after []byte) *Splice {
	start, common := 0, min(len(before), len(after))
	for start < common && before[start] == after[start] {
		start++
	}
	suffix := 0
	for start+suffix < common && before[len(before)-1-suffix] == after[len(after)-1-suffix] {
		suffix++
	}
	return &Splice{Start: uint64(start), End: uint64(len(before) - suffix), Replacement: bytes.Clone(after[start : len(after)-suffix])}
}

// Apply returns the changed text, or nil if s is nil or does not fit the text.
func (s *Splice) Apply(text []byte) []byte {
	if s == nil || s.Start > s.End || s.End > uint64(len(text)) {
		return nil
	}
	return slices.Concat(text[:s.Start], s.Replacement, text[s.End:])
}
