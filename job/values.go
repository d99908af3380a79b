package job

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
)

// Values says how the numbers in image files become pixels of 8 bits. The zero value reads only
// files that have such pixels.
type Values struct {
	Bands     Bands     `json:"bands,omitzero"`
	Intensity Intensity `json:"intensity,omitzero"`
}

// ParseValues reads data.intensity and data.bands. Either may be "".
func ParseValues(intensity, bands string) (v Values, err error) {
	if v.Intensity, err = parseIntensity(intensity); err != nil {
		return Values{}, fmt.Errorf("intensity %w", err)
	}
	if v.Bands, err = parseBands(bands); err != nil {
		return Values{}, fmt.Errorf("bands %w", err)
	}
	return v, nil
}

// Or returns v with the parts that it lacks from other.
func (v Values) Or(other Values) Values {
	if v.Bands == (Bands{}) {
		v.Bands = other.Bands
	}
	if v.Intensity == (Intensity{}) {
		v.Intensity = other.Intensity
	}
	return v
}

// Check returns an error if ParseValues cannot give v.
func (v Values) Check() error {
	parsed, err := ParseValues(v.Intensity.String(), v.Bands.String())
	if err == nil && parsed != v {
		err = fmt.Errorf("intensity or bands %#v: the parts exclude each other", v)
	}
	return err
}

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
}

// IntensityFull is the text for Intensity.Full.
const IntensityFull = "full"

// Scale returns 255 ÷ (High − Low).
func (w Intensity) Scale() float32 { return float32(255 / (float64(w.High) - float64(w.Low))) }

// String returns the value as a job file writes it, "" for the zero value.
func (w Intensity) String() string {
	switch {
	case w.Full:
		return IntensityFull
	case w == Intensity{}:
		return ""
	}
	return shortest(w.Low) + ":" + shortest(w.High)
}

// shortest avoids the exponent for numbers of a usual size.
func shortest(v float32) string {
	if plain := strconv.FormatFloat(float64(v), 'f', -1, 32); len(plain) <= 12 {
		return plain
	}
	return strconv.FormatFloat(float64(v), 'g', -1, 32)
}

func parseIntensity(text string) (Intensity, error) {
	if text == "" || text == IntensityFull {
		return Intensity{Full: text != ""}, nil
	}
	first, second, _ := strings.Cut(text, ":")
	low, errLow := strconv.ParseFloat(strings.TrimSpace(first), 32)
	high, errHigh := strconv.ParseFloat(strings.TrimSpace(second), 32)
	w := Intensity{Low: float32(low) + 0, High: float32(high) + 0} // −0 becomes 0
	if errLow != nil || errHigh != nil || !(w.Scale() > 0 && w.Scale() <= math.MaxFloat32) {
		return Intensity{}, fmt.Errorf("%q: want the value for black and a higher one for white, such as 0:4095, or %s", clip(text), IntensityFull)
	}
	return w, nil
}

// Bands lists the bands of an image file that become its channels, counted from 1 and followed by
// zeros. One band gives a grey image. With two, the third channel is black.
type Bands [3]int

// maxBands is the most that a TIFF file can have.
const maxBands = 1<<16 - 1

// List returns the bands without the zeros.
func (b Bands) List() []int {
	return slices.DeleteFunc(b[:], func(band int) bool { return band == 0 })
}

// String returns the value as a job file writes it, "" for the zero value.
func (b Bands) String() string {
	return strings.ReplaceAll(strings.Trim(fmt.Sprint(b.List()), "[]"), " ", ",")
}

// MarshalJSON writes List.
func (b Bands) MarshalJSON() ([]byte, error) { return json.Marshal(b.List()) }

// UnmarshalJSON reads what MarshalJSON writes.
func (b *Bands) UnmarshalJSON(text []byte) error {
	var list []int
	if err := json.Unmarshal(text, &list); err != nil {
		return err
	}
	*b = Bands{}
	if copy(b[:], list) < len(list) {
		return errors.New("more than three bands")
	}
	return nil
}

func parseBands(text string) (b Bands, _ error) {
	if text == "" {
		return b, nil
	}
	for i, word := range strings.Split(text, ",") {
		band, err := strconv.Atoi(strings.TrimSpace(word))
		if err != nil || band < 1 || band > maxBands || i == len(b) {
			return Bands{}, fmt.Errorf("%q: want one to three numbers from 1, such as 4,3,2", clip(text))
		}
		b[i] = band
	}
	return b, nil
}

func checkIntensity(f *File) error {
	if _, err := parseIntensity(f.Data.Layout.Intensity); err != nil {
		return fmt.Errorf("data.intensity %w", err)
	}
	return nil
}

// bandsKey takes a number or a list, like a key of columns.
func bandsKey(meaning string) key {
	k := columnsKey("data.bands", func(f *File) *string { return &f.Data.Layout.Bands }, meaning)
	k.kind, k.check = "number or list", func(f *File) error {
		if _, err := parseBands(f.Data.Layout.Bands); err != nil {
			return fmt.Errorf("data.bands %w", err)
		}
		return nil
	}
	return k
}
