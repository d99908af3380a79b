package job

import (
	"encoding/json"
	"errors"
	"fmt"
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
