package formats_test

import (
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"convoy/data"
)

// greyPixel is an image file of 12 bytes.
const greyPixel = "P5 1 1 255\nx"

// writeExamples writes a file with greyPixel at offset 1, and returns its path.
func writeExamples(t *testing.T, index string) string {
	t.Helper()
	images := "\n" + greyPixel
	path := filepath.Join(t.TempDir(), "a.convoy-examples")
	if err := os.WriteFile(path, binary.LittleEndian.AppendUint64([]byte(images+index), uint64(len(images))), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestExamplesKeepTheirClasses(t *testing.T) {
	elsewhere := filepath.Join(t.TempDir(), "pixel")
	if err := os.WriteFile(elsewhere, []byte(greyPixel), 0o600); err != nil {
		t.Fatal(err)
	}
	path := writeExamples(t, fmt.Sprintf(`{"count": 3, "classes": 3, "class_names": ["z", "unused", "a"]}
		{"name": "inside", "split": "train", "labels": [2], "offset": 1, "size": 12}
		{"name": "outside", "split": "train", "labels": [0], "path": %q}
		{"name": "held out", "split": "test", "labels": [0], "offset": 1, "size": 12}`, elsewhere))
	set, err := data.Open("a", path)
	if err != nil {
		t.Fatal(err)
	}
	if got, want := set.Manifest.ClassNames, []string{"z", "unused", "a"}; !slices.Equal(got, want) {
		t.Errorf("classes %q, want %q", got, want)
	}
	if got, err := set.Files(data.Train); !slices.Equal(got, []string{"outside", "inside"}) {
		t.Errorf("training examples %q, %v, want them in the order of their labels", got, err)
	}
	if _, err := data.Open("a", filepath.Dir(path)); err == nil {
		t.Error("the file is read although only its folder is named")
	}
}

func TestExamplesWithDamagedIndex(t *testing.T) {
	const header = `{"count": 1, "classes": 2}`
	const drawn, draw1 = `{"count": 4, "exact": true, "draws": 3} {"split": "train"} {"split": "test"}`, `{"split": "train", "draw": 1}`
	for _, c := range []struct{ index, want string }{
		{header, "example 0: EOF"},
		{header + `{"split": "other"}`, "unknown split"},
		{header + `{"split": "train", "labels": [2]}`, "label 2"},
		{header + `{"split": "train", "labels": [1, 0]}`, "ascending"},
		{header + `{"split": "train", "offset": 2, "size": 12}`, "outside the file"},
		{`{"classes": 2, "class_names": ["a"]}`, "1 names for 2 classes"},
		{`{"classes": 70000}`, "70000 classes"},
		{`{"exact": true, "draws": 257}`, "257 draws"},
		{`{"draws": 2}`, "not exact"},
		{header + draw1, "1 lines of further draws, want 0"},
		{drawn + draw1 + draw1, "example 0 has draw 1 twice"},
		{drawn + draw1 + `{"split": "train", "draw": 3}`, "draw 3, want 1 to 2"},
		{drawn + draw1 + `{"split": "train"}`, "draw 0, want 1 to 2"},
		{drawn + draw1 + `{"split": "train", "draw": 2, "item": 1}`, "only training examples have draws"},
		{drawn + draw1 + `{"split": "train", "draw": 2, "path": "/a.png"}`, "not in the file"},
		{`{"count": 1, "train_all": true} {"split": "val"}`, "all examples should train"},
		{`{"newer": true}`, "unknown field"},
		{header + `{"split": "train"} {}`, "details of example 0"},
		{header + `{"split": "train"} {"columns": ["a", "b"]} {"cells": ["1"]}`, "1 cells for 2 columns"},
	} {
		if _, err := data.Open("a", writeExamples(t, c.index)); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: error %v, want %q", c.index, err, c.want)
		}
	}
}
