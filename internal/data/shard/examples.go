package shard

import (
	"bytes"
	"encoding/binary"
	"errors"

	"convoy/digest"
	"convoy/internal/data/dataset"
	"convoy/internal/data/photo"
)

// An Example is the offset, label and digest of one example of a shard.
type Example struct {
	Offset, Size int // of its stored image in the shard, in bytes
	Label        int
	Sum          digest.Sum // of its stored image
	// ImageHash identifies the image in every split. A validation or test photo may be stored together with a
	// copy that is resized to the network's input. Sum covers that copy, and ImageHash does not.
	ImageHash uint64
}

var errNoShard = errors.New("it is not a shard")

// Examples lists the examples of a shard. It needs no manifest, since the header has the layout.
func Examples(content []byte) ([]Example, error) {
	f, e, ok := describedBy(content)
	if !ok || f.CheckSize(e) != nil {
		return nil, errNoShard
	}
	s, all := f.divide(e, content), make([]Example, e.Count)
	for i := range all {
		first, end := s.offset(i), s.offset(i+1)
		if first >= end || end > len(content) {
			return nil, errNoShard
		}
		image := content[first:end]
		if f.Side > 0 {
			image, _ = photo.Parts(image)
		}
		all[i] = Example{first, end - first, s.Label(i), digest.Of(content[first:end]), digest.Bytes(image)}
	}
	return all, nil
}

// describedBy returns as much of a format and an entry as divide needs.
func describedBy(content []byte) (f Format, e Entry, ok bool) {
	if len(content) < photosHeader {
		return f, e, false
	}
	number := func(i int) int { return int(binary.LittleEndian.Uint32(content[len(pixelsMagic)+4*i:])) }
	f.Shape, e = dataset.Shape{Channels: number(3), Height: number(4), Width: number(5)}, Entry{Bytes: len(content), Count: number(2)}
	switch {
	case bytes.HasPrefix(content, []byte(photosMagic)):
		f.Side, f.Indexed = 1, number(6) == targetIndexed
	case bytes.HasPrefix(content, []byte(indexedMagic)):
		f.Indexed = true
	case !bytes.HasPrefix(content, []byte(pixelsMagic)):
		return f, e, false
	}
	pixels := float64(f.Channels) * float64(f.Height) * float64(f.Width) // cannot overflow
	return f, e, 0 < e.Count && e.Count < len(content) && (f.Side > 0 || pixels <= MaxBytes)
}
