package packs

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"testing"

	"convoy/digest"
)

// An index with a right checksum is rejected, or is what Bytes writes.
func FuzzIndex(f *testing.F) {
	whole := Index{[]byte("head"), []byte("tail"), []Example{{digest.Sum{1}, 2, 3, 4, digest.Sum{5}}}}.Bytes()
	if x, ok := Parse(whole); !ok || x.Size() != 11 {
		f.Fatalf("index %+v, %v", x, ok)
	}
	f.Add(whole[:len(whole)-4])
	f.Add(whole[:40])
	f.Add([]byte(magic + "\xff\xff\xff\xff\xff\xff\xff\xff"))
	f.Fuzz(func(t *testing.T, b []byte) {
		b = binary.LittleEndian.AppendUint32(b[:len(b):len(b)], crc32.Checksum(b, castagnoli))
		if x, ok := Parse(b); ok && !bytes.Equal(x.Bytes(), b) {
			t.Errorf("%x is read as %+v", b, x)
		}
	})
}
