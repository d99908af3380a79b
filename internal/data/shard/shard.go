// Package shard encodes, checks and reads shards: the files in which a data set's examples are
// stored and sent. A Split reads them from memory or through a Cache.
//
// There are two formats. Images of one size are stored as pixels (shard.go), and photos as
// downscaled, compressed files (photos.go). Downscaling depends on the input's size and crop_pct,
// but not on the fit or the filter, so changing those needs no new import.
package shard

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"
	"slices"

	"convoy/digest"
	"convoy/internal/data/dataset"
	"convoy/internal/data/photo"
)

// A shard of images of one size has this form. All numbers are little-endian.
//
//	8 bytes   "convoyS1"
//	uint32    split: 0 training, 1 test, 2 validation, 3 Numbers, 4 further draws
//	uint32    index of the first example in its split
//	uint32    count
//	uint32    channels, height, width
//	          count × channels × height × width bytes of pixels
//	          count × uint16 of labels
//
// A shard of a multi-label or regression set begins with "convoyS3", and each label is a uint32.
const (
	pixelsMagic  = "convoyS1"
	indexedMagic = "convoyS3"
	HeaderBytes  = len(pixelsMagic) + 6*4
)

// MaxBytes is the size of the largest shard.
const MaxBytes = 64 << 20

// Format is what all shards of a set have in common.
type Format struct {
	Set string // its name, for messages
	dataset.Shape
	Side    int  // to which photos are reduced; 0 for images of one size
	Indexed bool // a label is the index of a row in a table, and has four bytes
	Labels  int  // the number of values that a label can have
}

// Entry is data.Shard: what a manifest says about a shard.
type Entry struct {
	SHA256       string
	Bytes        int
	Split        string
	First, Count int
}

// A Shard is checked content. It is immutable.
type Shard struct {
	Entry
	Content []byte

	size    int // of an image that is not a photo
	indexed bool
	labels  []byte
	offsets []byte // nil unless it has photos
}

func (f Format) labelBytes() int {
	if f.Indexed {
		return 4
	}
	return 2
}

// overhead returns the bytes of a shard of count examples that are not their images.
func (f Format) overhead(count int) int {
	if f.Side > 0 {
		return photosHeader + offsetBytes*(count+1) + f.labelBytes()*count
	}
	return HeaderBytes + f.labelBytes()*count
}

// PerShard returns how many images of one size fit into a shard of target bytes.
func (f Format) PerShard(target int) int {
	return max(1, (target-HeaderBytes)/(f.Bytes()+f.labelBytes()))
}

// Cut divides a split of n examples into shards of target bytes, which have no digests yet. sizes
// has the bytes of each photo, or is nil.
func (f Format) Cut(split string, n int, sizes []int32, target int) (shards []Entry) {
	f = f.of(split)
	for i := 0; i < n; {
		count := min(f.PerShard(target), n-i)
		images := count * f.Bytes()
		if f.Side > 0 {
			count, images = f.fitting(sizes[i:], target)
		}
		shards, i = append(shards, Entry{Split: split, First: i, Count: count, Bytes: f.overhead(count) + images}), i+count
	}
	return shards
}

// CheckSize returns an error if a shard's examples cannot have its size.
func (f Format) CheckSize(e Entry) error {
	f = f.of(e.Split)
	if least := f.overhead(e.Count) + e.Count; f.Side > 0 && (e.Bytes < least || e.Bytes > MaxBytes) {
		return fmt.Errorf("%d bytes for %d photos: want %d to %d", e.Bytes, e.Count, least, MaxBytes)
	}
	if want := f.overhead(e.Count) + e.Count*f.Bytes(); f.Side == 0 && (e.Bytes != want || want > MaxBytes) {
		return fmt.Errorf("%d bytes for %d examples: want %d, and at most %d", e.Bytes, e.Count, want, MaxBytes)
	}
	return nil
}

// A Reader writes example i of a split into pixels, and returns its label.
type Reader func(i int, pixels []byte) (label int, err error)

// Encode makes a shard that Cut has planned with the same sizes. It does not compute its digest.
func (f Format) Encode(e Entry, sizes []int32, read Reader) (*Shard, error) {
	f = f.of(e.Split)
	s := f.divide(e, make([]byte, e.Bytes))
	copy(s.Content, f.header(e))
	if f.Side > 0 {
		s.layPhotos(f.overhead(e.Count), sizes[e.First:][:e.Count])
	}
	for i := range e.Count {
		label, err := read(e.First+i, s.Image(i))
		if err != nil {
			return nil, err
		}
		s.setLabel(i, label)
	}
	return s, f.checkLabels(s)
}

// Decode checks a shard's content against its entry. The result keeps b.
func (f Format) Decode(e Entry, b []byte) (*Shard, error) {
	f = f.of(e.Split)
	if len(b) != e.Bytes || f.CheckSize(e) != nil {
		return nil, fmt.Errorf("shard %.8s of %q has %d bytes, want %d: fetch it again", e.SHA256, f.Set, len(b), e.Bytes)
	}
	if sum := digest.Of(b); sum.String() != e.SHA256 {
		return nil, fmt.Errorf("shard %.8s of %q has content %.8s: it was damaged, fetch it again", e.SHA256, f.Set, sum)
	}
	if !bytes.HasPrefix(b, f.header(e)) {
		return nil, fmt.Errorf("shard %.8s of %q is not what its manifest says: import the data set again", e.SHA256, f.Set)
	}
	s := f.divide(e, b)
	if f.Side > 0 {
		if err := f.checkPhotos(s); err != nil {
			return nil, fmt.Errorf("shard %.8s of %q: %w: import the data set again", e.SHA256, f.Set, err)
		}
	}
	return s, f.checkLabels(s)
}

func (f Format) header(e Entry) []byte {
	split := slices.Index([]string{dataset.Train, dataset.Test, dataset.Val, Numbers, dataset.Draws}, e.Split)
	b, numbers := []byte(pixelsMagic), []int{split, e.First, e.Count, f.Channels, f.Height, f.Width}
	switch {
	case f.Side > 0 && f.Indexed:
		b, numbers = []byte(photosMagic), append(numbers, targetIndexed)
	case f.Side > 0:
		b, numbers = []byte(photosMagic), append(numbers, targetClass)
	case f.Indexed:
		b = []byte(indexedMagic)
	}
	for _, v := range numbers {
		b = binary.LittleEndian.AppendUint32(b, uint32(v))
	}
	return b
}

// divide finds the parts of a shard whose size was checked.
func (f Format) divide(e Entry, b []byte) *Shard {
	s := &Shard{Entry: e, Content: b, size: f.Bytes(), indexed: f.Indexed}
	labels := HeaderBytes + e.Count*s.size
	if f.Side > 0 {
		labels = photosHeader + offsetBytes*(e.Count+1)
		s.offsets = b[photosHeader:labels]
	}
	s.labels = b[labels:][:e.Count*f.labelBytes()]
	return s
}

func (f Format) checkLabels(s *Shard) error {
	for i := range s.Count {
		if label := s.Label(i); label < 0 || label >= f.Labels {
			return fmt.Errorf("%s example %d of %q has label %d: want 0 to %d", s.Split, s.First+i, f.Set, label, f.Labels-1)
		}
	}
	return nil
}

// offset returns where image i begins in a shard with these offsets, or with images of size bytes.
func offset(offsets []byte, size, i int) int {
	if offsets == nil {
		return HeaderBytes + i*size
	}
	return int(binary.LittleEndian.Uint32(offsets[offsetBytes*i:]))
}

func (s *Shard) offset(i int) int { return offset(s.offsets, s.size, i) }

// Image returns the pixels of the shard's example i, or its stored photo.
func (s *Shard) Image(i int) []byte { return s.Content[s.offset(i):s.offset(i+1)] }

// Reduced is Image without a photo's fitted form. It is equal for duplicates in all splits.
func (s *Shard) Reduced(i int) []byte {
	if s.offsets == nil {
		return s.Image(i)
	}
	reduced, _ := photo.Parts(s.Image(i))
	return reduced
}

// Label returns the label of the shard's example i.
func (s *Shard) Label(i int) int {
	if s.indexed {
		return int(int32(binary.LittleEndian.Uint32(s.labels[4*i:])))
	}
	return int(binary.LittleEndian.Uint16(s.labels[2*i:]))
}

// setLabel stores a label that does not fit as one that checkLabels rejects.
func (s *Shard) setLabel(i, label int) {
	if s.indexed {
		binary.LittleEndian.PutUint32(s.labels[4*i:], uint32(min(uint(label), math.MaxInt32)))
	} else {
		binary.LittleEndian.PutUint16(s.labels[2*i:], uint16(min(uint(label), dataset.MaxClasses)))
	}
}
