package imagefile

import (
	"image"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Pillow wrote the files, whose first image is red. stereo.mpo is preview.mpo with another type of image.
func TestUnreadParts(t *testing.T) {
	for name, want := range map[string]Loss{
		"frames.gif": LostFrames, "frames.png": LostFrames, "frames.webp": LostFrames,
		"pages.tif": LostPages, "pyramid.tif": 0, "bands.tif": LostBands, "stereo.mpo": LostPages, "preview.mpo": 0,
	} {
		file, err := os.ReadFile(filepath.Join("testdata", name))
		if err != nil {
			t.Fatal(err)
		}
		if p, err := Decode(file, Options{}); err != nil || p.Lost != want || p.Pixels[0] < 250 {
			t.Errorf("%s: %+v, %v", name, p, err)
		}
		for n := range file {
			Unread(file[:n]) // must not panic
		}
	}
	for name := range stored {
		if lost := Unread(file64(t, name)); lost != 0 {
			t.Errorf("%s: %v", name, lost)
		}
	}
	for _, one := range []string{"P1 1 1 1\n", "P2 1 1 9 5\n", "P4 1 1 x", "P6 1 1 255 P6 "} {
		if Unread([]byte(one)) != 0 || Unread([]byte(one+one)) != LostPages {
			t.Errorf("%q is not one image", one)
		}
	}
	for header, want := range map[string]string{"DEPTH 5": "has 5 bands", "DEPTH 4\nTUPLTYPE CMYK": "CMYK"} {
		if _, err := Decode([]byte("P7\nWIDTH 1\nHEIGHT 1\nMAXVAL 255\n"+header+"\nENDHDR\nabcde"), Options{Background: White}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v", header, err)
		}
	}
}

func TestLossesToTheBackground(t *testing.T) {
	for name, c := range map[string]struct {
		pixels       []byte
		white, black Loss
	}{
		"cut-out":      {[]byte{200, 0, 0, 255, 0, 90, 0, 0}, 0, 0},
		"white ink":    {[]byte{255, 255, 255, 255, 0, 0, 0, 0}, LostOnWhite, 0},
		"black ink":    {[]byte{0, 0, 0, 200, 0, 0, 0, 50}, 0, LostOnBlack},
		"infrared":     {[]byte{200, 0, 0, 90, 0, 90, 0, 160}, LostInBlend, LostInBlend},
		"unused alpha": {[]byte{200, 0, 0, 0, 0, 90, 0, 0}, LostUnderAlpha, LostUnderAlpha},
	} {
		for on, want := range map[Background]Loss{White: c.white, Black: c.black} {
			if p, err := Of(&image.NRGBA{Pix: c.pixels, Stride: 8, Rect: image.Rect(0, 0, 2, 1)}, Options{Background: on}); err != nil || p.Lost != want {
				t.Errorf("%s on %s: %+v, %v", name, on, p, err)
			}
		}
	}
}
