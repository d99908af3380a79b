// Package similar finds duplicates and near-duplicates: images that are equal, or were
// re-encoded, resized, mirrored or turned by right angles. Its time is nearly linear in the number of
// images, however many of them are alike.
//
// An image is reduced to a Print of thumbnails. [Find] puts features of the prints that no turn changes into a
// k-d tree (tree.go), and takes each image's nearest neighbours as its candidates. A comparison of the
// thumbnails (alike.go, plain.go), and then of the pixels (confirm.go), confirms each match.
//
// [Recognise] and [RecogniseCopies] find the images of an earlier run, of which only the prints are left. Recognise and
// [Watchlist] use locality-sensitive hashing with random hyperplanes (index.go; Charikar, 2002).
//
// Results are the same on every machine. Splits follow from them, so a change needs a new job.DataRules.
package similar

import (
	"bytes"
	"encoding/binary"
	"sync"

	"github.com/zeebo/xxh3"

	"convoy/internal/data/resize"
)

// These are the sides of a print's thumbnails, in pixels.
const (
	fineSide   = 16
	coarseSide = 8
	colourSide = 4
	// reducedSide is the size to which larger images are reduced first.
	reducedSide = 64
)

// These are the places of a print's parts. It begins with the hash of the pixels.
const (
	heightAt = 16
	widthAt  = heightAt + 4
	spreadAt = widthAt + 4 // the largest difference between two values of a channel
	fineAt   = spreadAt + 1
	coarseAt = fineAt + fineSide*fineSide
	colourAt = coarseAt + coarseSide*coarseSide // red less green, and blue less green, halved
	printEnd = colourAt + 2*colourSide*colourSide
)

// Print is an image's fingerprint, by which its duplicates are found. It is plain bytes, so that
// readers can keep it in place of the pixels. Runs store prints, so their form must not change.
type Print [printEnd]byte

// Size returns the image's size in pixels.
func (p *Print) Size() (height, width int) {
	return int(binary.LittleEndian.Uint32(p[heightAt:])), int(binary.LittleEndian.Uint32(p[widthAt:]))
}

func (p *Print) area() int {
	height, width := p.Size()
	return height * width
}

// Blank reports whether the image has one colour, but for the noise of compression.
func (p *Print) Blank() bool { return p[spreadAt] <= 4 }

func (p *Print) hash() xxh3.Uint128 {
	return xxh3.Uint128{Hi: binary.BigEndian.Uint64(p[:]), Lo: binary.BigEndian.Uint64(p[8:])}
}

// printer is the memory for making a print. Each scaler keeps the weights of its last sizes.
type printer struct {
	reduce, fine, coarse, colour resize.Scaler
	reduced, grey, colours       resize.Planes
}

var printers = sync.Pool{New: func() any { return new(printer) }}

// PrintOf returns an image's print. A grey image has the same one in RGB. It is safe for
// concurrent use.
func PrintOf(m resize.Planes) (p Print) {
	if m.Channels == 3 && bytes.Equal(m.Plane(0), m.Plane(1)) && bytes.Equal(m.Plane(0), m.Plane(2)) {
		m.Channels, m.Pixels = 1, m.Plane(0)
	}
	hash := xxh3.Hash128Seed(m.Pixels, uint64(m.Height)<<32|uint64(m.Width)).Bytes()
	copy(p[:], hash[:])
	binary.LittleEndian.PutUint32(p[heightAt:], uint32(m.Height))
	binary.LittleEndian.PutUint32(p[widthAt:], uint32(m.Width))
	for c := 0; c < m.Channels && p[spreadAt] < 255; c++ {
		p[spreadAt] = max(p[spreadAt], spreadOf(m.Plane(c)))
	}
	w := printers.Get().(*printer)
	defer printers.Put(w)
	if max(m.Height, m.Width) > reducedSide {
		w.reduced.Reshape(m.Channels, min(m.Height, reducedSide), min(m.Width, reducedSide))
		scale(&w.reduce, w.reduced, m)
		m = w.reduced
	}
	grey := w.greyOf(m)
	scale(&w.fine, resize.Planes{Pixels: p[fineAt:coarseAt], Channels: 1, Height: fineSide, Width: fineSide}, grey)
	scale(&w.coarse, resize.Planes{Pixels: p[coarseAt:colourAt], Channels: 1, Height: coarseSide, Width: coarseSide}, grey)
	if m.Channels == 3 {
		w.colours.Reshape(3, colourSide, colourSide)
		scale(&w.colour, w.colours, m)
		red, blue := w.colours.Plane(0), w.colours.Plane(2)
		for i, green := range w.colours.Plane(1) {
			p[colourAt+i], p[colourAt+len(red)+i] = byte((int(red[i])-int(green))/2), byte((int(blue[i])-int(green))/2)
		}
	}
	return p
}

// spreadOf returns the difference between the largest and the smallest value.
func spreadOf(pixels []byte) byte {
	low, high := 255, 0
	for _, v := range pixels {
		if uint(int(v)-low) > uint(high-low) || high < low { // rarely, so the branch is cheaper than min and max
			if low, high = min(low, int(v)), max(high, int(v)); high-low == 255 {
				break
			}
		}
	}
	return byte(high - low)
}

func scale(s *resize.Scaler, dst, src resize.Planes) {
	s.Box(dst, src, resize.Box{Height: src.Height, Width: src.Width}, resize.Bilinear)
}

// greyOf returns JPEG's luma of an RGB image, since compression changes it least. For other images
// it returns the channels' mean.
func (w *printer) greyOf(m resize.Planes) resize.Planes {
	if m.Channels == 1 {
		return m
	}
	w.grey.Reshape(1, m.Height, m.Width)
	area := len(w.grey.Pixels)
	if m.Channels == 3 {
		grey, red, green, blue := w.grey.Pixels, m.Plane(0)[:area], m.Plane(1)[:area], m.Plane(2)[:area]
		for i := range grey {
			grey[i] = byte((77*int(red[i]) + 150*int(green[i]) + 29*int(blue[i]) + 128) >> 8)
		}
		return w.grey
	}
	for i := range w.grey.Pixels {
		sum := 0
		for c := range m.Channels {
			sum += int(m.Pixels[c*area+i])
		}
		w.grey.Pixels[i] = byte(sum / m.Channels)
	}
	return w.grey
}
