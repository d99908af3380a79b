package data_test

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"testing"

	"convoy/digest"
	"convoy/internal/data/store"
)

// An index with a right checksum is rejected, or is what Bytes writes.
func FuzzPacksIndex(f *testing.F) {
	whole := store.PackIndex{Head: []byte("head"), Tail: []byte("tail"), Examples: []store.PackedExample{{Pack: digest.Sum{1}, Offset: 2, Size: 3, Label: 4, Sum: digest.Sum{5}}}}.Bytes()
	if x, ok := store.ParsePackIndex(whole); !ok || x.Size() != 11 {
		f.Fatalf("index %+v, %v", x, ok)
	}
	f.Add(whole[:len(whole)-4])
	f.Add(whole[:40])
	f.Add([]byte("convoyI1\xff\xff\xff\xff\xff\xff\xff\xff"))
	f.Fuzz(func(t *testing.T, b []byte) {
		b = binary.LittleEndian.AppendUint32(b[:len(b):len(b)], crc32.Checksum(b, crc32.MakeTable(crc32.Castagnoli)))
		if x, ok := store.ParsePackIndex(b); ok && !bytes.Equal(x.Bytes(), b) {
			t.Errorf("%x is read as %+v", b, x)
		}
	})
}
