package imagefile

import (
	"bytes"
	"compress/zlib"
	"image"
	"image/jpeg"
	"image/png"
	"io"
	"testing"

	"convoy/internal/test/datafiles"
	"convoy/internal/test/skip"
	"convoy/internal/test/testenv"
)

// The reservations that keep a process within its memory limit rely on Header.Memory.
func TestMemoryCoversDecoding(t *testing.T) {
	skip.Under(t, skip.Race, "sync.Pool drops buffers")
	const side, buffers = 400, 150 << 10
	at := image.Rect(0, 0, side, side)
	strip := func(samples, bits uint32, tags tiffTags) datafiles.TIFFPage {
		var packed bytes.Buffer
		z := zlib.NewWriter(&packed)
		if _, err := z.Write(make([]byte, side*side*samples*bits/8)); err != nil || z.Close() != nil {
			t.Fatal(err)
		}
		tags[tagHeight], tags[tagSamples], tags[tagBits], tags[tagCompression] = uint32(side), samples, bits, uint32(packedZip)
		return datafiles.TIFFPage{Width: side, Pixels: packed.Bytes(), Tags: tags}
	}
	page := strip(1, 8, tiffTags{})
	for name, file := range map[string][]byte{
		"PNG":            made(t, png.Encode, image.NewNRGBA(at)),
		"deep PNG":       made(t, png.Encode, image.NewNRGBA64(at)),
		"JPEG":           made(t, func(w io.Writer, m image.Image) error { return jpeg.Encode(w, m, nil) }, image.NewNRGBA(at)),
		"PPM":            append([]byte("P6 400 400 100\n"), make([]byte, 3*side*side)...),
		"RGB TIFF":       datafiles.TIFF(strip(3, 8, tiffTags{tagColours: uint32(asRGB)})),
		"pages":          datafiles.TIFF(page, page, page),
		"eight bands":    datafiles.TIFF(strip(8, 8, tiffTags{})),
		"many deep ones": datafiles.TIFF(strip(13, 16, tiffTags{})),
	} {
		h, err := ReadHeader(bytes.NewReader(file), int64(len(file)))
		if err != nil {
			t.Fatal(name, err)
		}
		for _, bands := range []string{"3,2,1", "2,1", ""} {
			if bands == "" && h.ManyBands {
				continue
			}
			o := withValues(t, "0:1000", bands)
			if bands == "" && name == "deep PNG" { // a blank one is converted twice, to see whether the window suits it
				continue
			}
			if spent := testenv.AllocatedBytes(func() { _, err = Decode(file, o) }); err != nil || int64(spent) > h.Memory()+buffers {
				t.Errorf("%s with the bands %q: %v after %d bytes, and %d are reserved", name, bands, err, spent, h.Memory())
			}
		}
	}
}

func TestMemoryOfProgressiveJPEG(t *testing.T) {
	for frame, pixel := range map[string]int64{
		"\xc0\x00\x11\x08\x00\x64\x00\x64\x03\x01\x11\x00\x02\x11\x00\x03\x11\x00": plainPixel,
		"\xc2\x00\x11\x08\x00\x64\x00\x64\x03\x01\x11\x00\x02\x11\x00\x03\x11\x00": 3*4 + 3 + 3,
		"\xc2\x00\x11\x08\x00\x64\x00\x64\x03\x01\x21\x00\x02\x11\x00\x03\x11\x00": 2*4 + 2 + 3,
	} {
		file := []byte("\xff\xd8\xff" + frame + "\xff\xda\x00\x02")
		if h, err := ReadHeader(bytes.NewReader(file), int64(len(file))); err != nil || h.Memory() != 100*100*pixel {
			t.Errorf("%q: %d bytes, %v", frame, h.Memory(), err)
		}
	}
}
