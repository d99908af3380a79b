package external

import (
	"encoding/binary"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"convoy/internal/data/imagefile"
	"convoy/internal/test/datafiles"
	"convoy/job"
)

// pillow writes images in a folder, and beside each the values that it reads from it, channel by channel.
const pillow = `
import numpy as np
from PIL import Image, ImageFilter, ImageOps
noise = np.random.default_rng(1).integers(0, 256, (8, 12, 3), "u1")
photo = Image.fromarray(noise).resize((191, 127), Image.Resampling.BICUBIC).filter(ImageFilter.GaussianBlur(4))
def save(image, name, **options):
    image.save(name, **options)
    values = np.atleast_3d(np.asarray(ImageOps.exif_transpose(Image.open(name))))
    values.transpose(2, 0, 1).astype(">u2").tofile(name + ".want")
for orientation in range(1, 9):
    exif = Image.Exif()
    exif[274] = orientation
    save(photo, f"turned{orientation}.avif", exif=exif, subsampling="4:4:4")
save(photo, "subsampled.avif")
save(photo, "limited.avif", range="limited")
save(photo.convert("L"), "grey.avif")
save(photo, "lossless.jp2")
save(photo, "tiles.j2k", tile_size=(64, 64))
save(photo, "lossy.jp2", irreversible=True, quality_layers=[20])
save(photo.convert("L"), "grey.jp2")
save(Image.fromarray(np.asarray(photo)[..., 0].astype("u2") * 251 + 3), "deep.jp2")
`

// JPEG 2000 is equal to the bit. Decoders of AVIF differ in how they interpolate and convert colours.
func TestAgainstPillow(t *testing.T) {
	dir := t.TempDir()
	if said, err := datafiles.Python(t, dir, "-c", pillow).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, said)
	}
	wanted, err := filepath.Glob(filepath.Join(dir, "*.want"))
	if err != nil || len(wanted) != 16 {
		t.Fatal(wanted, err)
	}
	for _, program := range []Program{magick, magick6, heifDec, heifConvert} {
		t.Run(commands[program], func(t *testing.T) {
			p := only(t, program)
			for _, path := range wanted {
				name := strings.TrimSuffix(path, ".want")
				lossy := strings.HasSuffix(name, ".avif")
				if !lossy && program >= heifDec {
					continue
				}
				mean := meanDifference(t, p, name, path)
				if t.Logf("%s: %.2f", filepath.Base(name), mean); mean > 3 || mean > 0 && !lossy {
					t.Errorf("%s differs by %.2f on average", filepath.Base(name), mean)
				}
			}
		})
	}
}

func meanDifference(t *testing.T, p *Programs, name, wanted string) (mean float64) {
	file, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	c, err := p.Convert(t.Context(), file)
	if err != nil {
		t.Fatal(name, err)
	}
	s, err := imagefile.ReadSamples(c.File, job.Bands{})
	if err != nil {
		t.Fatal(name, err)
	}
	got := slices.Concat(s.Bands...)
	want, err := os.ReadFile(wanted)
	if err != nil || len(want) != 2*len(got) {
		t.Fatalf("%s: %d values, want %d: %v", name, len(got), len(want)/2, err)
	}
	for i, v := range got {
		mean += math.Abs(float64(v)-float64(binary.BigEndian.Uint16(want[2*i:]))) / float64(len(got))
	}
	return mean
}
