package data

import (
	"bytes"
	"fmt"
	"slices"

	"convoy/data/imagefile"
	"convoy/data/internal/formats"
	"convoy/data/internal/photo"
	"convoy/data/internal/resize"
	"convoy/job"
)

// PrepareFile converts an image file to the input of a network for colour images, without a data
// set: 3 × height × width floats. in needs a size, a Fit, and a normalisation other than
// job.NormalizeAuto and job.NormalizeSet. Transparent pixels are put on white.
func PrepareFile(file []byte, in job.Input) ([]float32, error) {
	const channels = 3
	if min(in.Height, in.Width) < 1 || in.Fit == "" || slices.Contains([]string{"", job.NormalizeAuto, job.NormalizeSet}, in.Normalize) {
		return nil, fmt.Errorf("prepare an image for %+v: give a size, a fit, and a normalisation that needs neither a model nor a data set", in)
	}
	p, err := NewPreparation(Manifest{Train: 1, Channels: channels, Height: in.Height, Width: in.Width, PixelSums: make([]PixelSums, channels)}, in, job.Augment{}, 0)
	if err != nil {
		return nil, err
	}
	var read resize.Planes
	if err := photo.Read(&read, file, channels, imagefile.White); err != nil {
		return nil, err
	}
	input := make([]float32, p.Len())
	p.Photo(Photo{Pixels: read.Pixels, Height: read.Height, Width: read.Width}, input)
	return input, nil
}

// Reduce returns an image file's photo as a set holds it whose Manifest.Photos has this side, with
// three channels.
func Reduce(file []byte, side int, on imagefile.Background) (Photo, error) {
	h, err := imagefile.ReadHeader(bytes.NewReader(file), int64(len(file)))
	if err != nil {
		return Photo{}, err
	}
	stored, err := photo.Encode(file, formats.SideOf(h.Height, h.Width, side), on)
	if err != nil {
		return Photo{}, err
	}
	var read resize.Planes
	err = photo.Decode(&read, stored, 3)
	return Photo{Pixels: read.Pixels, Height: read.Height, Width: read.Width}, err
}
