package platform

import (
	"bytes"
	"encoding/binary"
	"slices"
)

// NameList holds the names in a folder, which may be millions. It needs about 5 bytes more than each
// name, and does not copy the names while it grows.
type NameList struct {
	blocks [][]byte // names, each after its length; all start within nameBlock bytes
	count  int
}

const nameBlock = 1 << 16

// Add appends a name.
func (l *NameList) Add(name string) {
	if len(l.blocks) == 0 {
		l.blocks = append(l.blocks, nil) // most folders are small
	} else if len(l.blocks[len(l.blocks)-1])+binary.MaxVarintLen64+len(name) > nameBlock {
		l.blocks = append(l.blocks, make([]byte, 0, nameBlock))
	}
	last := &l.blocks[len(l.blocks)-1]
	*last = append(binary.AppendUvarint(*last, uint64(len(name))), name...)
	l.count++
}

// Sorted yields the names in bytewise order.
func (l NameList) Sorted(yield func(string) bool) {
	starts := make([]uint32, 0, l.count)
	for i, block := range l.blocks {
		for at := 0; at < len(block); {
			starts = append(starts, uint32(i*nameBlock+at))
			length, n := binary.Uvarint(block[at:])
			at += n + int(length)
		}
	}
	name := func(start uint32) []byte {
		rest := l.blocks[start/nameBlock][start%nameBlock:]
		length, n := binary.Uvarint(rest)
		return rest[n:][:length]
	}
	slices.SortFunc(starts, func(a, b uint32) int { return bytes.Compare(name(a), name(b)) })
	for _, start := range starts {
		if !yield(string(name(start))) {
			return
		}
	}
}
