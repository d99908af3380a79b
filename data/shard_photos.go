package data

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"convoy/data/internal/photo"
)

// A shard of photos has this form. All numbers are little-endian.
//
//	8 bytes   "convoyS2"
//	uint32    split: 0 training, 1 test, 2 validation
//	uint32    index of the first example in its split
//	uint32    count
//	uint32    channels, height, width of the manifest
//	uint32    type of the targets: 0 is single-label, 1 is multi-label
//	          (count + 1) × uint32: where each photo begins in the shard, and where the last ends
//	          the targets, up to the first photo: count × uint16 of labels, uint32 if multi-label
//	          the photos, as package photo stores them
const (
	photosMagic   = "convoyS2"
	photosHeader  = shardHeader + 4
	offsetBytes   = 4
	targetClass   = 0
	targetSeveral = 1
)

// photosStart returns where the first of count photos begins in their shard.
func (m Manifest) photosStart(count int) int {
	return photosHeader + offsetBytes*(count+1) + m.labelBytes()*count
}

// photoParts returns a shard of photos as a part. b must have photosStart bytes or more.
func photoParts(b []byte, m Manifest, s Shard) part {
	labels := photosHeader + offsetBytes*(s.Count+1)
	return part{first: s.First, pixels: b, offsets: b[photosHeader:labels], labels: b[labels:m.photosStart(s.Count)], wide: m.several()}
}

// offset returns where photo i begins in its shard.
func offset(offsets []byte, i int) int {
	return int(binary.LittleEndian.Uint32(offsets[offsetBytes*i:]))
}

// checkPhotos checks all that a shard says about its photos before they are decoded.
func (p *part) checkPhotos(m Manifest, s Shard) error {
	if offset(p.offsets, 0) != m.photosStart(s.Count) || offset(p.offsets, s.Count) != len(p.pixels) {
		return errors.New("its photos do not fill it")
	}
	side := m.Photos.Side
	for i := range s.Count {
		if end := offset(p.offsets, i+1); end <= offset(p.offsets, i) || end > len(p.pixels) {
			return fmt.Errorf("photo %d is not inside it", i)
		}
		channels, height, width, err := photo.Shape(p.image(i, 0))
		if err != nil {
			return fmt.Errorf("photo %d: %w", i, err)
		}
		// Rounding the longer side may lower its bound by a pixel.
		if channels > m.Channels || min(height, width) > photo.SideOf(height, width, side)+1 {
			return fmt.Errorf("photo %d has %d×%d×%d pixels, more than its set allows", i, channels, height, width)
		}
	}
	return nil
}

// cutPhotos divides a split of photos of these sizes into shards of target bytes.
func (m Manifest) cutPhotos(split string, sizes []int32, target int) (shards []Shard) {
	for i, size := range sizes {
		more := int(size) + m.photosStart(1) - m.photosStart(0)
		if i == 0 || shards[len(shards)-1].Bytes+more > target {
			shards = append(shards, Shard{Split: split, First: i, Bytes: m.photosStart(0)})
		}
		last := &shards[len(shards)-1]
		last.Count, last.Bytes = last.Count+1, last.Bytes+more
	}
	return slices.Clip(shards)
}

// layPhotos writes the offsets of photos of these sizes into an empty shard.
func (p *part) layPhotos(m Manifest, sizes []int32) {
	at := uint32(m.photosStart(len(sizes)))
	for i, size := range sizes {
		binary.LittleEndian.PutUint32(p.offsets[offsetBytes*i:], at)
		at += uint32(size)
	}
	binary.LittleEndian.PutUint32(p.offsets[offsetBytes*len(sizes):], at)
}
