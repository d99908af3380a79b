//go:build long

package main

import (
	"bytes"
	"errors"
	"image"
	"image/jpeg"
	"os"
	"path/filepath"
	"testing"
)

func TestCropsKeepTheirClasses(t *testing.T) {
	photos, dir := t.TempDir(), t.TempDir()
	var photo bytes.Buffer
	err := jpeg.Encode(&photo, image.NewGray(image.Rect(0, 0, 40, 20)), nil)
	for _, class := range []string{"train/cat", "test/dog"} {
		err = errors.Join(err, os.MkdirAll(filepath.Join(photos, class), 0o700), os.WriteFile(filepath.Join(photos, class, "a.jpg"), photo.Bytes(), 0o600))
	}
	if err := errors.Join(err, writeCrops(dir, photos, 6)); err != nil {
		t.Fatal(err)
	}
	cats, _ := filepath.Glob(filepath.Join(dir, "cat", "*.jpg"))
	if len(cats) != 3 {
		t.Fatalf("cats %v, want 3", cats)
	}
	content, err := os.ReadFile(cats[0])
	size, failed := jpeg.DecodeConfig(bytes.NewReader(content))
	if size.Width != 30 || size.Height != 15 {
		t.Errorf("%d × %d (%v), want 30 × 15", size.Width, size.Height, errors.Join(err, failed))
	}
}
