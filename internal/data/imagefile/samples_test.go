package imagefile

import (
	"bytes"
	"encoding/binary"
	"errors"
	"image"
	"image/color"
	"image/png"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"convoy/internal/numeric/floats"
	"convoy/internal/test/datafiles"
	"convoy/internal/test/testenv"
	"convoy/job"
)

// tiffOf returns a file with one strip of little-endian values. The tags replace those of one row of
// 16-bit grey.
func tiffOf(t testing.TB, values any, tags map[uint16]uint32) []byte {
	strip, err := binary.Append(nil, binary.LittleEndian, values)
	if err != nil {
		t.Fatal(err)
	}
	all := map[uint16]uint32{tagWidth: uint32(len(strip) / 2), tagHeight: 1, tagBits: 16, tagStripOffsets: 8, tagStripLengths: uint32(len(strip))}
	for tag, v := range tags {
		all[tag] = v
	}
	le := binary.LittleEndian
	file := le.AppendUint16(append(le.AppendUint32([]byte("II*\x00"), uint32(8+len(strip))), strip...), uint16(len(all)))
	for tag := range uint16(math.MaxUint16) {
		if v, has := all[tag]; has {
			file = le.AppendUint32(le.AppendUint32(le.AppendUint16(le.AppendUint16(file, tag), 4), 1), v)
		}
	}
	return le.AppendUint32(file, 0)
}

// bigTIFF has the 16-bit values 7 and 300.
func bigTIFF(t testing.TB) []byte {
	type entry struct {
		Tag, Type    uint16
		Count, Value uint64
	}
	entries := []entry{{tagWidth, 3, 1, 2}, {tagHeight, 3, 1, 1}, {tagBits, 3, 1, 16}, {tagStripOffsets, 16, 1, 16}}
	file, err := binary.Append([]byte("II+\x00\x08\x00\x00\x00\x14\x00\x00\x00\x00\x00\x00\x00\x07\x00\x2c\x01\x04\x00\x00\x00\x00\x00\x00\x00"), binary.LittleEndian, entries)
	if err != nil {
		t.Fatal(err)
	}
	return file
}

func withValues(t testing.TB, intensity, bands string) Options {
	v, err := job.ParseValues(intensity, bands)
	if err != nil {
		t.Fatal(err)
	}
	return Options{Background: White, Values: v}
}

type windowed struct {
	file             []byte
	intensity, bands string
	want             []byte
	lost             Loss
}

func windowedFiles(t testing.TB) map[string]windowed {
	type tags = map[uint16]uint32
	grey := &image.Gray16{Pix: []byte{0, 100, 1, 99, 2, 98}, Stride: 6, Rect: image.Rect(0, 0, 3, 1)}
	clear := image.NewNRGBA64(image.Rect(0, 0, 2, 1))
	clear.SetNRGBA64(0, 0, color.NRGBA64{10, 20, 30, 0xffff})
	nan, five := float32(math.NaN()), tags{tagWidth: 1, tagSamples: 5}
	return map[string]windowed{
		"PNG":                {made(t, png.Encode, grey), "100:610", "", []byte{0, 128, 255}, 0},
		"PNG with opacity":   {made(t, png.Encode, clear), "0:255", "", []byte{10, 255, 20, 255, 30, 255}, 0},
		"opacity as a band":  {made(t, png.Encode, clear), "full", "4", []byte{255, 0}, 0},
		"PGM":                {[]byte("P5 2 1 4095\n\x00\x10\x0f\xff"), "0:255", "", []byte{16, 255}, 0},
		"PGM as text":        {[]byte("P2 3 1 1020\n0 8 1020"), "full", "", []byte{0, 2, 255}, 0},
		"8 bits stay":        {[]byte("P2 2 1 255\n7 9"), "0:10", "", []byte{7, 9}, 0},
		"bands of 8 bits":    {[]byte("P3 1 1 255\n7 8 9"), "0:10", "3,1", []byte{9, 7, 0}, 0},
		"halves go to even":  {tiffOf(t, []uint16{1, 3, 5, 600}, nil), "0:510", "", []byte{0, 2, 2, 255}, 0},
		"signed":             {tiffOf(t, []int16{-1000, -990, 0}, tags{tagSampleFormat: 2}), "-1000:-745", "", []byte{0, 10, 255}, 0},
		"white is zero":      {tiffOf(t, []uint16{0, 0xffff}, tags{tagColours: whiteIsZero}), "full", "", []byte{255, 0}, 0},
		"BigTIFF":            {bigTIFF(t), "0:255", "", []byte{7, 255}, 0},
		"packed":             {tiffOf(t, []byte{0x00, 0x1f, 0xff}, tags{tagWidth: 2, tagBits: 12}), "0:255", "", []byte{1, 255}, 0},
		"predictor":          {tiffOf(t, []uint16{255, 2, 0xffff}, tags{tagPredictor: 2}), "250:505", "", []byte{5, 7, 6}, 0},
		"turned":             {tiffOf(t, []uint16{1, 2}, tags{orientationTag: 8}), "0:255", "", []byte{2, 1}, 0},
		"floats":             {tiffOf(t, []float32{nan, 0.2, float32(math.Inf(1))}, tags{tagWidth: 3, tagBits: 32, tagSampleFormat: 3}), "full", "", []byte{0, 51, 255}, 0},
		"chosen bands":       {tiffOf(t, []uint16{1, 2, 3, 4, 5}, five), "0:255", "5,1,3", []byte{5, 1, 3}, 0},
		"a window for each":  {tiffOf(t, []uint16{1, 2, 3, 4, 5}, five), "0:255,0:5", "5,1", []byte{5, 51, 0}, 0},
		"inverted in 8 bits": {tiffOf(t, []uint16{0, 5}, tags{tagColours: whiteIsZero}), "0:255,inverted=255", "", []byte{255, 250}, 0},
		"not inverted":       {tiffOf(t, []uint16{0, 5}, tags{tagColours: whiteIsZero}), "0:255,inverted=no", "", []byte{0, 5}, 0},
		"a fourth band":      {tiffOf(t, []uint16{1, 2, 3, 4}, tags{tagWidth: 1, tagSamples: 4}), "0:255", "", []byte{1, 2, 3}, LostBands},
		"below the window":   {tiffOf(t, []uint16{1, 2}, nil), "0:4095", "", []byte{0, 0}, LostInWindow},
	}
}

func TestWindowAndBands(t *testing.T) {
	for name, c := range windowedFiles(t) {
		p, err := Decode(c.file, withValues(t, c.intensity, c.bands))
		if err != nil {
			t.Errorf("%s: %v", name, err)
		} else if !bytes.Equal(p.Pixels, c.want) || p.Lost != c.lost {
			t.Errorf("%s: %v and the loss %q, want %v and %q", name, p.Pixels, p.Lost, c.want, c.lost)
		}
	}
}

func TestWhatValuesLack(t *testing.T) {
	five := tiffOf(t, []uint16{1, 2, 3, 4, 5}, map[uint16]uint32{tagWidth: 1, tagSamples: 5})
	for bands, want := range map[string]string{"": "has 5 bands", "6": "has only 5", "1,4": "16-bit values from 1 to 4"} {
		if _, err := Decode(five, withValues(t, "", bands)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("bands %q: %v, want %q", bands, err, want)
		}
	}
}

func TestAnInternalMask(t *testing.T) {
	mask := tiffOf(t, []byte{0b0100_0000, 0}, map[uint16]uint32{tagReduced: 4, tagWidth: 2, tagBits: 1, tagColours: 4, tagStripOffsets: 10})
	file := tiffOf(t, []uint16{7, 0b0100_0000}, nil) // the second value is also the mask's strip
	binary.LittleEndian.PutUint32(file[len(file)-4:], uint32(len(file)))
	if s, err := ReadSamples(append(file, mask[10:]...), job.Bands{}); err != nil || !slices.Equal(s.Masked, []bool{true, false}) || s.Bands[0][0] != 7 {
		t.Errorf("got %+v, %v", s, err)
	}
}

func TestAnImageInMemoryEqualsItsFile(t *testing.T) {
	m := &image.RGBA64{Pix: []byte{1, 0, 2, 0, 3, 0, 255, 255}, Stride: 8, Rect: image.Rect(4, 4, 5, 5)}
	o := withValues(t, "0:1020", "")
	p, err := Of(m, o)
	file, errFile := Decode(made(t, png.Encode, m), o)
	if want := []byte{64, 128, 192}; errors.Join(err, errFile) != nil || !bytes.Equal(p.Pixels, want) || !bytes.Equal(file.Pixels, want) {
		t.Errorf("got %+v and %+v, want %v: %v, %v", p, file, want, err, errFile)
	}
	if p, err := Of(m, Options{}); err != nil || !bytes.Equal(p.Pixels, []byte{1, 2, 3}) {
		t.Errorf("without a window: %+v, %v", p, err)
	}
}

func TestAShortFileOfManyPixelsTakesNoMemory(t *testing.T) {
	huge := func(bits, length uint32) []byte {
		return tiffOf(t, []uint16{1}, map[uint16]uint32{tagWidth: 11_000, tagHeight: 11_000, tagSamples: 3, tagBits: bits, tagStripLengths: length})
	}
	for want, file := range map[string][]byte{"ends too early": huge(16, 726e6), "at most 1 GiB": huge(32, 2), "rows are missing": []byte("P6 11000 11000 65535\nab")} {
		var err error
		spent := testenv.AllocatedBytes(func() { _, err = Decode(file, withValues(t, "full", "")) })
		if err == nil || !strings.Contains(err.Error(), want) || spent > 50<<20 {
			t.Errorf("%v after %d bytes, want %q", err, spent, want)
		}
	}
}

// FuzzWindow: any content is read or refused, whichever bands are chosen.
func FuzzWindow(f *testing.F) {
	for _, c := range windowedFiles(f) {
		f.Add(c.file, uint8(len(c.bands)))
	}
	f.Fuzz(func(t *testing.T, b []byte, band uint8) {
		h, err := ReadHeader(bytes.NewReader(b), int64(len(b)))
		if err != nil || h.Height*h.Width*max(h.PixelBytes, 1) > 1<<20 {
			return
		}
		o := withValues(t, "-3:900", "")
		o.Values.Bands[0] = int(band)
		if s, err := ReadSamples(b, o.Values.Bands); err == nil && s.Masked != nil && len(s.Masked) != s.Height*s.Width {
			t.Errorf("a mask of %d pixels, header %+v", len(s.Masked), h)
		}
		if p, err := Decode(b, o); err == nil && (p.Header != h || len(p.Pixels) != p.Channels*h.Height*h.Width) {
			t.Errorf("%d values in %d channels, header %+v", len(p.Pixels), p.Channels, h)
		}
	})
}

func TestSamplesAgainstTifffileAndPillow(t *testing.T) {
	dir := datafiles.WrittenBy(t, "testdata/samples.py")
	wants, _ := filepath.Glob(filepath.Join(dir, "*.want"))
	for _, path := range wants {
		name, chosen := strings.TrimSuffix(filepath.Base(path), ".want"), job.Bands{}
		if strings.Contains(name, "bands") {
			chosen = job.Bands{5, 1, 3}
		}
		want, errWant := os.ReadFile(path)
		file, errFile := os.ReadFile(filepath.Join(dir, name))
		if s, err := ReadSamples(file, chosen); errors.Join(err, errWant, errFile) != nil {
			t.Errorf("%s: %v", name, errors.Join(err, errWant, errFile))
		} else if !bytes.Equal(floats.Bytes(slices.Concat(s.Bands...)), want) {
			t.Errorf("%s has other values", name)
		}
	}
	if t.Logf("%d files", len(wants)); len(wants) == 0 {
		t.Error("no file was written")
	}
}
