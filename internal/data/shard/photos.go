package shard

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"

	"convoy/internal/data/photo"
)

// A shard of photos has this form. All numbers are little-endian.
//
//	8 bytes   "convoyS2"
//	uint32    split: 0 training, 1 test, 2 validation, 4 further draws
//	uint32    index of the first example in its split
//	uint32    count
//	uint32    channels, height, width of the manifest
//	uint32    type of the targets: 0 is a class, 1 the index of a row
//	          (count + 1) × uint32: where each photo begins in the shard, and where the last ends
//	          the targets, up to the first photo: count × uint16 of labels, uint32 of indices
//	          the photos, as package photo stores them
const (
	photosMagic   = "convoyS2"
	photosHeader  = HeaderBytes + 4
	offsetBytes   = 4
	targetClass   = 0
	targetIndexed = 1
)

// checkPhotos checks all that a shard says about its photos before they are decoded.
func (f Format) checkPhotos(s *Shard) error {
	if s.offset(0) != f.overhead(s.Count) || s.offset(s.Count) != len(s.Content) {
		return errors.New("its photos do not fill it")
	}
	for i := range s.Count {
		if end := s.offset(i + 1); end <= s.offset(i) || end > len(s.Content) {
			return fmt.Errorf("photo %d is not inside it", i)
		}
		channels, height, width, err := photo.Shape(s.Image(i))
		if err = cmp.Or(err, photo.CheckFitted(s.Image(i), f.Channels, f.Height, f.Width)); err != nil {
			return fmt.Errorf("photo %d: %w", i, err)
		}
		// Rounding the longer side may lower its bound by a pixel.
		if channels > f.Channels || min(height, width) > photo.SideOf(height, width, f.Side)+1 {
			return fmt.Errorf("photo %d has %d×%d×%d pixels, more than its set allows", i, channels, height, width)
		}
	}
	return nil
}

// fitting returns how many of the first photos fit into a shard of target bytes, at least one, and
// their bytes.
func (f Format) fitting(sizes []int32, target int) (count, bytes int) {
	for count == 0 || count < len(sizes) && f.overhead(count+1)+bytes+int(sizes[count]) <= target {
		count, bytes = count+1, bytes+int(sizes[count])
	}
	return count, bytes
}

// layPhotos writes the offsets of photos of these sizes into an empty shard. The first begins at a byte.
func (s *Shard) layPhotos(at int, sizes []int32) {
	offsets := binary.LittleEndian.AppendUint32(s.offsets[:0], uint32(at))
	for _, size := range sizes {
		at += int(size)
		offsets = binary.LittleEndian.AppendUint32(offsets, uint32(at))
	}
}
