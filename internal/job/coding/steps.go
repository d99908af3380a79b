package coding

import (
	"fmt"
	"strconv"
	"strings"

	"convoy/job"
)

// Steps says what a reader does to the stored numbers of such files before the window w, or is "" if it
// does nothing. Other programs return the stored numbers, so their users must do these steps.
func (d Files) Steps(w job.Intensity) string {
	var steps []string
	if d.Rescaled {
		steps = append(steps, d.rescaling())
	}
	if d.Inverted != "" && !w.AsStored {
		steps = append(steps, d.inversion(w))
	}
	if d.Masked != "" {
		steps = append(steps, d.masking())
	}
	return strings.Join(steps, ", then ")
}

func (d Files) rescaling() string {
	const call = "`v = pydicom.pixels.apply_modality_lut(d.pixel_array, d)`"
	if d.Slope == 0 {
		return "rescale the stored values with " + call
	}
	return fmt.Sprintf("rescale the stored values by the slope %s and the intercept %s with %s", number(d.Slope), number(d.Intercept), call)
}

func (d Files) inversion(w job.Intensity) string {
	files := "MONOCHROME1 and white-is-zero files"
	if d.DICOM {
		files = "MONOCHROME1 files"
	} else if d.TIFF {
		files = "white-is-zero files"
	}
	mirror := d.Mirror
	if w.Mirror != 0 {
		mirror = float64(w.Mirror)
	}
	if mirror == 0 {
		return "invert " + files + " with `v = lowest + highest - v`, for the lowest and the highest value that the file's bits can give"
	}
	return fmt.Sprintf("invert %s with `v = %s - v`", files, number(mirror))
}

func (d Files) masking() string {
	marker := "the file's nodata value"
	if d.DICOM {
		marker = "the file's PixelPaddingValue"
	}
	if d.Missing != 0 {
		marker += " " + number(float64(d.Missing))
	} else if d.DICOM {
		marker += ", or values up to its PixelPaddingRangeLimit,"
	}
	return "set the pixels that store " + marker + " to NaN"
}

func number(v float64) string {
	if plain := strconv.FormatFloat(v, 'f', -1, 64); len(plain) <= 12 {
		return plain
	}
	return strconv.FormatFloat(v, 'g', -1, 64)
}
