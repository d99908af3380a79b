package data_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"convoy/internal/data/external"
	"convoy/internal/data/imagefile"
	"convoy/internal/test/datafiles"
	"convoy/job"
)

// TestAgainstPydicom reads files that pydicom has written in each variant, and its own samples.
func TestAgainstPydicom(t *testing.T) {
	dir := datafiles.WrittenBy(t, "testdata/dicom_variants.py")
	for _, folder := range []string{"written", "samples"} {
		paths, _ := filepath.Glob(filepath.Join(dir, folder, "*.dcm"))
		counts := map[string]int{}
		for _, path := range paths {
			counts[compare(t, path, folder == "samples")]++
		}
		if t.Logf("%s: %d files: %v", folder, len(paths), counts); counts["equal"] < 10 {
			t.Errorf("%s has too few readable files", folder)
		}
	}
}

// samplesOf reads a file as the commands do: JPEG 2000 goes through the installed converter.
func samplesOf(t *testing.T, content []byte) (*imagefile.Samples, error) {
	if external.Needed(bytes.NewReader(content)) {
		converted, err := external.Installed().Convert(t.Context(), content)
		if err != nil {
			return nil, err
		}
		content = converted.File
	}
	return imagefile.ReadSamples(content, job.Bands{})
}

// compare returns what a file has shown. Only JPEG may differ: decoders round and interpolate differently.
func compare(t *testing.T, path string, mayRefuse bool) string {
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	name := filepath.Base(path)
	want, unread := os.ReadFile(path + ".want")
	s, err := samplesOf(t, content)
	switch {
	case errors.As(err, new(external.Missing)):
		return "no converter is installed"
	case err != nil && mayRefuse && strings.Contains(err.Error(), "which is not read"):
		return "refused by name"
	case err != nil && unread != nil:
		t.Logf("%s: %v", name, err)
		return "read by neither"
	case err != nil:
		t.Errorf("%s: %v", name, err)
		return "wrong"
	case unread != nil:
		t.Logf("%s: pydicom does not read it", name)
		return "not read by pydicom"
	}
	got := slices.Concat(s.Bands...)
	if len(want) != 4*len(got) {
		t.Fatalf("%s: %d values, want %d", name, len(got), len(want)/4)
	}
	differing, sum := 0, 0.0
	for i, v := range got {
		if w := math.Float32frombits(binary.LittleEndian.Uint32(want[4*i:])); !same(v, w) {
			differing, sum = differing+1, sum+math.Abs(float64(v-w))
		}
	}
	if mean := sum / float64(len(got)); differing > 0 && strings.Contains(string(content), "1.2.840.10008.1.2.4.5") && mean < 3 {
		t.Logf("%s: differs by %.2f on average", name, mean)
		return "JPEG, near"
	} else if differing > 0 {
		t.Errorf("%s: %d of %d values differ, by %.2f on average", name, differing, len(got), mean)
		return "wrong"
	}
	return "equal"
}
