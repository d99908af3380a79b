package job

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
)

// Intensity is the window for images with more than 8 bits a channel, or with signed or
// floating-point numbers. It never changes other images.
type Intensity struct {
	// Low becomes black, and High white. A value v becomes (v − Low) × Scale in float32, rounded to
	// the nearest even and limited to 0 to 255.
	Low  float32 `json:"low"`
	High float32 `json:"high"`
	// Full takes both from each file's type of numbers instead: 0 and 65535 for 16 bits, and 0 and 1
	// for floating point.
	Full bool `json:"full,omitempty"`
	// PerBand replaces Low and High by a window for each of two or three bands, followed by zeros.
	PerBand [3]Window `json:"per_band,omitzero"`

	// These are for files that show high values as dark: DICOM's MONOCHROME1 and TIFF's WhiteIsZero. Their
	// values are inverted within their type's range. With Mirror, a value v becomes Mirror − v instead.
	// With AsStored it stays as it is.
	Mirror   float32 `json:"mirror,omitempty"`
	AsStored bool    `json:"as_stored,omitempty"`
}

// Window has the values that become black and white in one band.
type Window struct {
	Low  float32 `json:"low"`
	High float32 `json:"high"`
}

// Scale returns 255 ÷ (High − Low).
func (w Window) Scale() float32 { return float32(255 / (float64(w.High) - float64(w.Low))) }

func (w Window) String() string { return shortest(w.Low) + ":" + shortest(w.High) }

// IntensityFull is the text for Intensity.Full.
const IntensityFull = "full"

// These texts follow the windows for Intensity.Mirror and Intensity.AsStored.
const (
	invertedIs = "inverted="
	asStored   = "no"
)

// Scale returns 255 ÷ (High − Low).
func (w Intensity) Scale() float32 { return Window{w.Low, w.High}.Scale() }

// Windows returns one window for all bands, or one for each. It returns none for Full and for the zero value.
func (w Intensity) Windows() []Window {
	return slices.DeleteFunc(append([]Window{{w.Low, w.High}}, w.PerBand[:]...), func(band Window) bool { return band == Window{} })
}

// Fixed reports whether w has windows that are the same for all files.
func (w Intensity) Fixed() bool { return w.Of(0) != Window{} }

// Of returns the window of a band, counted from 0 among the chosen ones. It is zero if there is none.
func (w Intensity) Of(band int) Window {
	if w.PerBand[0] != (Window{}) {
		return w.PerBand[band]
	}
	return Window{w.Low, w.High}
}

// With returns w with one window for all bands, or with one for each of up to three.
func (w Intensity) With(windows ...Window) Intensity {
	w = Intensity{Mirror: w.Mirror, AsStored: w.AsStored}
	if len(windows) == 1 {
		w.Low, w.High = windows[0].Low, windows[0].High
	} else {
		copy(w.PerBand[:], windows)
	}
	return w
}

// String returns the value as a job file writes it, "" for the zero value.
func (w Intensity) String() string {
	var parts []string
	if w.Full {
		parts = append(parts, IntensityFull)
	}
	for _, band := range w.Windows() {
		parts = append(parts, band.String())
	}
	if w.AsStored {
		parts = append(parts, invertedIs+asStored)
	} else if w.Mirror != 0 {
		parts = append(parts, invertedIs+shortest(w.Mirror))
	}
	return strings.Join(parts, ",")
}

// shortest avoids the exponent for numbers of a usual size.
func shortest(v float32) string {
	if plain := strconv.FormatFloat(float64(v), 'f', -1, 32); len(plain) <= 12 {
		return plain
	}
	return strconv.FormatFloat(float64(v), 'g', -1, 32)
}

func parseIntensity(text string) (w Intensity, _ error) {
	if text == "" {
		return w, nil
	}
	parts := strings.Split(text, ",")
	if how, found := strings.CutPrefix(strings.TrimSpace(parts[len(parts)-1]), invertedIs); found && len(parts) > 1 {
		mirror, err := strconv.ParseFloat(how, 32)
		if w.AsStored = how == asStored; !w.AsStored && (err != nil || !(mirror > 0 && mirror <= math.MaxFloat32)) {
			return Intensity{}, fmt.Errorf("%q: want %s%s, or the highest value that the inverted files can have, as in %[2]s4095", clip(text), invertedIs, asStored)
		}
		w.Mirror, parts = float32(mirror), parts[:len(parts)-1]
	}
	if w.Full = slices.Equal(parts, []string{IntensityFull}); w.Full {
		return w, nil
	}
	if len(parts) > len(w.PerBand) {
		return Intensity{}, fmt.Errorf("%q: want one window for all bands, or one for each of up to three", clip(text))
	}
	windows := make([]Window, len(parts))
	for i, part := range parts {
		first, second, _ := strings.Cut(part, ":")
		low, errLow := strconv.ParseFloat(strings.TrimSpace(first), 32)
		high, errHigh := strconv.ParseFloat(strings.TrimSpace(second), 32)
		windows[i] = Window{float32(low) + 0, float32(high) + 0} // −0 becomes 0
		if scale := windows[i].Scale(); errLow != nil || errHigh != nil || !(scale > 0 && scale <= math.MaxFloat32) {
			return Intensity{}, fmt.Errorf("%q: want the value for black and a higher one for white, such as 0:4095, or %s", clip(text), IntensityFull)
		}
	}
	return w.With(windows...), nil
}
