package core

import (
	"context"
	"fmt"
	"image"
	"sync"

	"convoy/internal/data/dataset"
	"convoy/internal/data/photo"
	"convoy/internal/data/preprocess"
	"convoy/internal/data/resize"
	"convoy/internal/data/shard"
	"convoy/internal/job/coding"
	"convoy/internal/lists"
	"convoy/internal/numeric/threads"
	"convoy/job"
)

// Photos is a split whose images have their own sizes. Its Example gives the
// centre of a photo at the manifest's size.
type Photos interface {
	Split
	// Photo decodes example i at its own size into p and returns its label. It
	// reuses the memory of p.
	Photo(i int, p *Photo) (label int)
}

// Photo is a decoded photo with the manifest's channels. The zero value is ready
// for use.
type Photo struct {
	Pixels        []byte // channels × Height × Width, channel by channel, row by row
	Height, Width int
}

func (p Photo) planes(channels int) resize.Planes {
	return resize.Planes{Pixels: p.Pixels, Channels: channels, Height: p.Height, Width: p.Width}
}

// HasPhotos reports whether the images have their own sizes.
func (m Manifest) HasPhotos() bool { return m.Photos != job.Reduction{} }

// SideFor returns the shorter side that photos need for an input with a size: what its crop_pct
// needs, and at least 8/7 of its longer side, so that random crops are rarely enlarged. The
// fit and the filter do not matter, so one import serves them all.
func SideFor(in job.Input) int {
	height, width := in.Scaled(job.Data{})
	return min(maxSide, max(height, width, (max(in.Height, in.Width)*8+6)/7))
}

// photoSplit decodes the photos of a split.
type photoSplit struct {
	stored *shard.Split
	dataset.Shape
	fitted string // Manifest.Fitted
}

func (s photoSplit) Len() int { return s.stored.Len() }

// sampledSizes returns the stored sizes of a fixed sample of at most 64 training photos. It returns nil if
// all images have the manifest's size, or if they would have to be downloaded. s may be nil.
func (s *Set) sampledSizes() (sizes []image.Point) {
	if s == nil || s.life != nil && (s.cache == nil || s.remote) {
		return nil
	}
	photos, ok := s.Train.(photoSplit)
	if !ok {
		return nil
	}
	var stored []byte
	all := int64(photos.Len())
	n := min(all, coding.MaxAspectRatioSamples)
	for k := range n {
		first, end := k*all/n, (k+1)*all/n
		stored, _ = photos.stored.Record(int(first+k%(end-first)), stored) // shapes may alternate
		if _, height, width, err := photo.Shape(stored); err == nil {      // training reports a damaged photo
			sizes = append(sizes, image.Pt(width, height))
		}
	}
	return sizes
}

// AspectRatios returns width ÷ height for the photos of sampledSizes. s may be nil.
func (s *Set) AspectRatios() (ratios []float32) {
	for _, size := range s.sampledSizes() {
		ratios = append(ratios, float32(size.X)/float32(size.Y))
	}
	return ratios
}

// Downscaled reports whether most photos of sampledSizes fill the side to which the set reduces them. Their files
// then almost always have more pixels.
func (s *Set) Downscaled() bool {
	sizes := s.sampledSizes()
	filling := lists.Where(sizes, func(size image.Point) bool { return min(size.X, size.Y) >= s.Manifest.Photos.Side })
	return 2*len(filling) > len(sizes)
}

// photoWork is the memory for decoding one photo.
type photoWork struct {
	stored []byte
	whole  resize.Planes
	centre resize.Planes
	scaler resize.Scaler
}

var photoWorks = sync.Pool{New: func() any { return new(photoWork) }}

func (s photoSplit) Photo(i int, p *Photo) int {
	label, _ := s.read(i, "", p)
	return label
}

// read is Photo. If the example has a form that is fitted as fit says, it decodes that one, and reports it.
func (s photoSplit) read(i int, fit string, p *Photo) (label int, fitted bool) {
	w := photoWorks.Get().(*photoWork)
	defer photoWorks.Put(w)
	whole := resize.Planes{Pixels: p.Pixels}
	w.stored, label = s.stored.Record(i, w.stored)
	stored, second := photo.Parts(w.stored)
	if fitted = second != nil && fit == s.fitted && fit != ""; fitted {
		stored = second
	}
	s.decode(i, stored, &whole)
	*p = Photo{whole.Pixels, whole.Height, whole.Width}
	return label, fitted
}

func (s photoSplit) Example(i int, pixels []byte) (label int) {
	w := photoWorks.Get().(*photoWork)
	defer photoWorks.Put(w)
	w.stored, label = s.stored.Record(i, w.stored)
	s.decode(i, w.stored, &w.whole)
	preprocess.Centre(&w.scaler, resize.Planes{Pixels: pixels, Channels: s.Channels, Height: s.Height, Width: s.Width}, w.whole)
	return label
}

// reduced is shard.Split.Record without the fitted form.
func (s photoSplit) reduced(i int, buffer []byte) (stored []byte, label int) {
	stored, label = s.stored.Record(i, buffer)
	reduced, _ := photo.Parts(stored)
	return append(buffer[:0], reduced...), label
}

// decode panics if the photo is invalid although its shard has the right digest. No import
// writes such a shard, and fetching it again would not help.
func (s photoSplit) decode(i int, stored []byte, into *resize.Planes) {
	if len(stored) == 0 {
		into.Reshape(s.Channels, s.Height, s.Width)
	} else if err := photo.Decode(into, stored, s.Channels); err != nil {
		panic(fmt.Sprintf("data: example %d: %v: import the data set again", i, err))
	}
}

// summedPhotos is the largest number of photos in a manifest's sums of pixels. More would hardly
// change the mean and the deviation, and each must be decoded.
const summedPhotos = 256

// sumsOfPhotos returns the sums of the centres of summedPhotos that are spread evenly over the
// training examples. Each is a task, since a small set has fewer shards than a machine has cores.
func (s sharder) sumsOfPhotos(ctx context.Context, m Manifest) ([][]PixelSums, error) {
	n, all := int64(m.summed()), int64(m.Train)
	sums := make([][]PixelSums, n)
	return sums, threads.For(ctx, len(sums), len(sums), func(k int) error {
		w := photoWorks.Get().(*photoWork)
		defer photoWorks.Put(w)
		i := int((int64(k+1)*all - 1) / n) // the last of the k-th of n equal parts
		w.stored = resize.Sized(w.stored, int(s.files.Train.Sizes[i]))
		if _, err := s.read[Train](i, w.stored); err != nil {
			return err
		}
		if err := photo.Decode(&w.whole, w.stored, m.Channels); err != nil {
			return err
		}
		w.centre.Reshape(m.Channels, m.Height, m.Width)
		preprocess.Centre(&w.scaler, w.centre, w.whole)
		sums[k] = make([]PixelSums, m.Channels)
		addPixels(sums[k], w.centre.Pixels, m.Height*m.Width)
		return nil
	})
}
