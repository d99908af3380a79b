package preprocess

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"

	"convoy/job"
)

// pixelValues maps the 256 values of a pixel to floats. planes holds the
// floats' bytes separately, in little-endian order.
type pixelValues struct {
	of     [256]float32
	planes [4][256]byte
}

func newPixelValues(of [256]float32) pixelValues {
	v := pixelValues{of: of}
	for i, f := range of {
		for k := range v.planes {
			v.planes[k][i] = byte(math.Float32bits(f) >> (8 * k))
		}
	}
	return v
}

// lookUp sets out[i] = v.of[src[i]].
func lookUp(out []float32, src []byte, v *pixelValues) {
	out = out[:len(src)]
	done := lookUpBlocks(out, src, v)
	src, out = src[done:], out[done:]
	for ; len(src) >= 8; src, out = src[8:], out[8:] {
		b, eight := binary.LittleEndian.Uint64(src), (*[8]float32)(out)
		eight[0], eight[1] = v.of[byte(b)], v.of[byte(b>>8)]
		eight[2], eight[3] = v.of[byte(b>>16)], v.of[byte(b>>24)]
		eight[4], eight[5] = v.of[byte(b>>32)], v.of[byte(b>>40)]
		eight[6], eight[7] = v.of[byte(b>>48)], v.of[byte(b>>56)]
	}
	for i, b := range src {
		out[i] = v.of[b]
	}
}

// valuesOf returns the floats for the pixel values of each channel of the network's input.
func valuesOf(in job.Input, mean, deviation []float64) []pixelValues {
	values := make([]pixelValues, len(mean))
	for c := range values {
		var of [256]float32
		for v := range of {
			x := float64(v) / 255
			switch in.Normalize {
			case job.NormalizeUnit:
				// Divide as ToTensor does. Multiplying by 1/255 would change
				// the last bit.
				of[v] = float32(v) / 255
			case job.NormalizeRange:
				low, high := float64(in.Low), float64(in.High)
				of[v] = float32(low + float64(x*(high-low)))
			default:
				of[v] = float32((x - mean[c]) / deviation[c])
			}
		}
		values[c] = newPixelValues(of)
	}
	return values
}

// Moments describes a normalisation as (pixel ÷ 255 − mean) ÷ deviation, for each channel in the
// order of the network's input. in.Normalize must not be job.NormalizeAuto. Only job.NormalizeSet
// calls ofSet, for the moments of the training examples.
func Moments(in job.Input, channels int, ofSet func() (mean, deviation []float64, err error)) (mean, deviation []float64, err error) {
	all := func(v float64) []float64 { return slices.Repeat([]float64{v}, channels) }
	switch in.Normalize {
	case job.NormalizeUnit:
		return all(0), all(1), nil
	case job.NormalizeRange:
		low, high := float64(in.Low), float64(in.High)
		return all(low / (low - high)), all(1 / (high - low)), nil
	case job.NormalizeCustom:
		return ownMoments(in.Mean, channels), ownMoments(in.Std, channels), nil
	case job.NormalizeImageNet:
		mean, deviation, err = ImageNetMoments(channels)
	case job.NormalizeSet:
		mean, deviation, err = ofSet()
	default:
		panic(fmt.Sprintf("data: normalise by %q", in.Normalize))
	}
	if in.Order == job.OrderBGR {
		slices.Reverse(mean)
		slices.Reverse(deviation)
	}
	return mean, deviation, err
}

// ownMoments returns a job's three numbers, or their mean for each channel of an image without
// colours.
func ownMoments(given [3]float32, channels int) []float64 {
	v := []float64{job.Decimal(given[0]), job.Decimal(given[1]), job.Decimal(given[2])}
	if channels == len(v) {
		return v
	}
	return slices.Repeat([]float64{(v[0] + v[1] + v[2]) / 3}, channels)
}

// ImageNetMoments returns the mean and the deviation of each channel that torchvision's
// pretrained networks expect. Grey images get the means over the colours.
func ImageNetMoments(channels int) (mean, deviation []float64, err error) {
	switch channels {
	case 1:
		return []float64{0.449}, []float64{0.226}, nil
	case 3:
		return []float64{0.485, 0.456, 0.406}, []float64{0.229, 0.224, 0.225}, nil
	}
	return nil, nil, fmt.Errorf("input.normalize %s needs images of 1 or 3 channels, not %d: set it to %s", job.NormalizeImageNet, channels, job.NormalizeSet)
}
