package shard

import (
	"bytes"
	"encoding/binary"
	"slices"
	"testing"

	"convoy/digest"
	"convoy/internal/data/dataset"
	"convoy/internal/data/photo"
	"convoy/internal/data/resize"
	"convoy/internal/test/datafiles"
)

// FuzzShard: whatever a shard's bytes and its manifest's numbers, it is refused, or
// has as many pixels and labels as the manifest says.
func FuzzShard(f *testing.F) {
	format := Format{Shape: dataset.Shape{Channels: 1, Height: 2, Width: 3}}
	whole := append(format.header(Entry{Split: dataset.Train, Count: 3}), make([]byte, 3*(format.Bytes()+2))...)
	f.Add(whole, 0, 3, 2)
	f.Add(whole[:len(whole)-2], 0, 3, 2)
	f.Add(whole, 0, -1, 0)
	f.Fuzz(func(t *testing.T, b []byte, first, count, classes int) {
		format.Labels = classes
		s, err := format.Decode(Entry{SHA256: digest.Of(b).String(), Bytes: len(b), Split: dataset.Train, First: first, Count: count}, b)
		if err == nil && (s.offset(count)+len(s.labels) != len(b) || len(s.labels) != 2*count) {
			t.Errorf("%d bytes and %d labels of %d examples", len(b), len(s.labels), count)
		}
	})
}

// FuzzPhotoShard: whatever the bytes of a shard, it is refused, or its photos are inside it.
func FuzzPhotoShard(f *testing.F) {
	format := Format{Shape: dataset.Shape{Channels: 3, Height: 14, Width: 14}, Side: 16, Labels: 2}
	var photos [][]byte
	var sizes []int32
	for _, m := range []resize.Planes{{Channels: 3, Height: 32, Width: 48}, {Channels: 3, Height: 5, Width: 7}, {Channels: 1, Height: 20, Width: 20}} {
		m.Pixels = datafiles.Noise(m.Channels * m.Height * m.Width)
		stored := photo.EncodePixels(m, format.Side)
		photos, sizes = append(photos, stored), append(sizes, int32(len(stored)))
	}
	e := format.Cut(dataset.Train, len(sizes), sizes, MaxBytes)[0]
	made, err := format.Encode(e, sizes, func(i int, pixels []byte) (int, error) { return copy(pixels, photos[i]) % 2, nil })
	if err != nil {
		f.Fatal(err)
	}
	whole := made.Content
	f.Add(whole)
	f.Add(whole[:len(whole)-1])
	for i := range e.Count + 1 {
		for _, at := range []uint32{0, uint32(format.overhead(e.Count)) + 1, 1 << 31} {
			b := slices.Clone(whole)
			binary.LittleEndian.PutUint32(b[photosHeader+offsetBytes*i:], at)
			f.Add(b)
		}
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		e.SHA256, e.Bytes = digest.Of(b).String(), len(b)
		s, err := format.Decode(e, b)
		filled := format.overhead(e.Count)
		for i := 0; i < e.Count && err == nil; i++ {
			filled += len(s.Image(i))
		}
		if err == nil && filled != len(b) || err != nil && bytes.Equal(b, whole) {
			t.Errorf("%d of %d bytes are used: %v", filled, len(b), err)
		}
	})
}
