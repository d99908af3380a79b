package formats_test

import (
	"bytes"
	"image"
	"image/color"
	"math"
	"testing"

	"convoy/internal/formats/overlay"
)

var grey = overlay.Photo{Pixels: bytes.Repeat([]byte{120}, 20*40), Channels: 1, Height: 20, Width: 40}

func TestTheMapLiesOverWhatWasSeen(t *testing.T) {
	out := overlay.Draw(grey, overlay.Map{Values: []float32{-5, 3, 0, 0}, Height: 2, Width: 2, Seen: image.Rect(10, 0, 30, 20)}, 80)
	if out.Rect != image.Rect(0, 0, 80, 40) {
		t.Fatalf("size %v", out.Rect)
	}
	unseen, cold, hot := color.RGBA{40, 40, 40, 255}, color.RGBA{72, 72, 74, 255}, color.RGBA{199, 201, 146, 255}
	for at, want := range map[image.Point]color.RGBA{{19, 0}: unseen, {20, 0}: cold, {59, 0}: hot, {60, 0}: unseen, {59, 39}: cold} {
		if got := out.RGBAAt(at.X, at.Y); got != want {
			t.Errorf("%v is %v, want %v", at, got, want)
		}
	}
}

func TestNothingGlowsWithoutEvidence(t *testing.T) {
	nan, inf := float32(math.NaN()), float32(math.Inf(1))
	want := overlay.Draw(grey, overlay.Map{Values: []float32{0, 0}, Height: 1, Width: 2, Seen: image.Rect(0, -10, 40, 30)}, 8)
	for _, values := range [][]float32{{-1, -2}, {-1, -1}, {nan, 1}, {inf, 1}} {
		if got := overlay.Draw(grey, overlay.Map{Values: values, Height: 1, Width: 2, Seen: image.Rect(0, -10, 40, 30)}, 8); !bytes.Equal(got.Pix, want.Pix) {
			t.Errorf("%v: %v", values, got.Pix)
		}
	}
}

func TestWithoutAMapThePhotoIsReduced(t *testing.T) {
	out := overlay.Draw(overlay.Photo{Pixels: []byte{0, 10, 20, 40, 100, 200}, Channels: 3, Height: 1, Width: 2}, overlay.Map{}, 1)
	if want := []byte{5, 30, 150, 255}; !bytes.Equal(out.Pix, want) {
		t.Errorf("%v, want %v", out.Pix, want)
	}
}
