package data

import (
	"fmt"
	"slices"

	"convoy/data/imagefile"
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
	read, err := DecodePhoto(file, imagefile.White)
	if err != nil {
		return nil, err
	}
	input := make([]float32, p.Len())
	p.Photo(read, input)
	return input, nil
}

// DecodePhoto returns an image file's whole photo, upright and with three channels.
func DecodePhoto(file []byte, on imagefile.Background) (Photo, error) {
	var read resize.Planes
	err := photo.Read(&read, file, 3, on)
	return Photo{Pixels: read.Pixels, Height: read.Height, Width: read.Width}, err
}
