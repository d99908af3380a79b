// Package coding describes how image files store their values, and what a reader does to them before
// the intensity window. A model's card has this description of its training files. So an export can name
// the steps that it leaves to its user, and a prediction can notice files of another kind.
//
// The description never changes a pixel, and is in no digest. crop.go says how much a crop cuts off the photos.
// So it reaches the card as a fact in the cluster's log, which the leader records at submission.
package coding

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"convoy/job"
)

// File describes one image file. It has a fixed size, so that a cache can store it. The zero value is
// an ordinary 8-bit image.
type File struct {
	Deep       bool // it needs an intensity window
	DICOM      bool
	TIFF       bool
	Hounsfield bool   // its values have the unit of CT
	Bits       uint8  // that it declares to use; 0 if the format only rounds them up, as to 16
	Bands      uint32 // in the file, not only the chosen ones
	Pages      Pages  // what the chosen ones are

	// A value is Slope × stored + Intercept, or else the entry of a table. Slope is 0 without that step.
	Slope, Intercept float64
	Table            bool
	// Inverted means that the file shows high values as dark. The value then becomes Mirror − value.
	Inverted bool
	Mirror   float64
	// Missing is the stored number that marks pixels without data. Masks is false if there is none, or
	// if the window would make that number black anyway.
	Masks   bool
	Missing float32

	// FlatOutside means that the image has only one value, outside the window, as a saturated frame has.
	FlatOutside bool
	Look
}

// Look summarises the values of a deep image's first band. It leaves out the lowest and the highest
// value, which may be fill values.
type Look struct {
	Known            bool    // false if too few values are left
	Low, Level, High float32 // the 5th, 50th and 95th percentile
	// Flat is not 0 if the window leaves hardly any shades from Low to High. It is then a checksum of
	// the values, which tells such images apart.
	Flat uint32
}

// Within reports whether all bands share a window, and the level lies within a shade of it.
func (l Look) Within(w job.Intensity) bool {
	shade := 1 / w.Scale()
	return l.Known && len(w.Windows()) == 1 && l.Level >= w.Low-shade && l.Level <= w.High+shade
}

// These are the values of Files.Inverted.
const (
	All  = "all"
	Some = "some"
)

// Files describes the files of a data set. The zero value means 8-bit images, or that nothing is known.
// docs/reference/files.md explains the fields.
type Files struct {
	Plain      bool   `json:"eight_bits,omitempty"` // some files need no window
	DICOM      bool   `json:"dicom,omitempty"`      // all files
	TIFF       bool   `json:"tiff,omitempty"`       // all files
	Hounsfield bool   `json:"hounsfield,omitempty"` // all files
	Bits       [2]int `json:"bits,omitzero"`        // the fewest and the most; zeros unless all files declare them
	Bands      int    `json:"bands,omitempty"`      // 0 if the files differ

	// The numbers of each step are set only if all files with that step agree on them.
	Rescaled  bool       `json:"rescaled,omitempty"`
	Slope     float64    `json:"slope,omitempty"`
	Intercept float64    `json:"intercept,omitempty"`
	Inverted  string     `json:"inverted,omitempty"`
	Mirror    float64    `json:"mirror,omitempty"`
	Masked    string     `json:"masked,omitempty"` // like Inverted
	Missing   float32    `json:"missing,omitempty"`
	Levels    [2]float32 `json:"levels,omitzero"` // the lowest and the highest Look.Level
}

// Of describes n files. Those that all lacks are ordinary 8-bit images.
func Of(n int, all ...*File) (d Files) {
	if len(all) == 0 {
		return d
	}
	every := func(is func(*File) bool) bool { return count(all, is) == n }
	d.Plain = !every(func(f *File) bool { return f.Deep })
	d.DICOM = every(func(f *File) bool { return f.DICOM })
	d.TIFF = every(func(f *File) bool { return f.TIFF })
	d.Hounsfield = every(func(f *File) bool { return f.Hounsfield })
	if every(func(f *File) bool { return f.Bits > 0 }) {
		d.Bits = extremes(all, func(f *File) (int, bool) { return int(f.Bits), true })
	}
	if bands, has := common(all, func(f *File) (uint32, bool) { return f.Bands, true }); has == n {
		d.Bands = int(bands)
	}
	line, rescaled := common(all, func(f *File) ([2]float64, bool) { return [2]float64{f.Slope, f.Intercept}, f.Slope != 0 || f.Table })
	d.Rescaled = rescaled > 0
	if rescaled == n {
		d.Slope, d.Intercept = line[0], line[1]
	}
	mirror, inverted := common(all, func(f *File) (float64, bool) { return f.Mirror, f.Inverted })
	missing, masked := common(all, func(f *File) (float32, bool) { return f.Missing, f.Masks })
	d.Inverted, d.Mirror = share(inverted, n), mirror
	d.Masked, d.Missing = share(masked, n), missing
	d.Levels = extremes(all, func(f *File) (float32, bool) { return f.Level, f.Known })
	return d
}

func count(all []*File, is func(*File) bool) (n int) {
	for _, f := range all {
		if is(f) {
			n++
		}
	}
	return n
}

func share(n, all int) string {
	switch n {
	case 0:
		return ""
	case all:
		return All
	}
	return Some
}

// common counts the files that have a field. It returns the field's value, or zero if they disagree.
func common[T comparable](all []*File, field func(*File) (T, bool)) (value T, n int) {
	var zero T
	for _, f := range all {
		v, has := field(f)
		if !has {
			continue
		}
		if n++; n == 1 {
			value = v
		} else if v != value {
			value = zero
		}
	}
	return value, n
}

// extremes returns the lowest and the highest value of a field, or zeros if no file has it.
func extremes[T int | float32](all []*File, field func(*File) (T, bool)) (ends [2]T) {
	first := true
	for _, f := range all {
		if v, has := field(f); has && first {
			ends, first = [2]T{v, v}, false
		} else if has {
			ends = [2]T{min(ends[0], v), max(ends[1], v)}
		}
	}
	return ends
}

// Text returns what Parse reads, "" for the zero value.
func (d Files) Text() string {
	if d == (Files{}) {
		return ""
	}
	text, _ := json.Marshal(d) // readers give only finite numbers
	return string(text)
}

// Parse reads the result of Text.
func Parse(text string) (d Files, _ error) {
	if text == "" {
		return d, nil
	}
	if err := json.Unmarshal([]byte(text), &d); err != nil {
		return Files{}, errors.New("is not the JSON object that describes image files")
	}
	return d, d.Check(job.Values{})
}

// Check returns an error if Of cannot give d for files that are read with v.
func (d Files) Check(v job.Values) error {
	const maxBits = 64
	shares := []string{"", All, Some}
	switch {
	case d.Bits[0] < 0 || d.Bits[0] > d.Bits[1] || d.Bits[1] > maxBits:
		return fmt.Errorf("has the bits %v, want two ascending numbers up to %d", d.Bits, maxBits)
	case d.Bands != 0 && d.Bands < max(1, slices.Max(v.Bands[:])):
		return fmt.Errorf("has %d bands, want at least as many as are read", d.Bands)
	case !slices.Contains(shares, d.Inverted) || !slices.Contains(shares, d.Masked):
		return fmt.Errorf("has inverted %.20q and masked %.20q, want %s or %s", d.Inverted, d.Masked, All, Some)
	case d.Levels[0] > d.Levels[1]:
		return fmt.Errorf("has the levels %v, want two ascending numbers", d.Levels)
	}
	return nil
}
