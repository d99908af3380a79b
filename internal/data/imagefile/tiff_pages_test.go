package imagefile

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"convoy/internal/job/coding"
	"convoy/internal/numeric/floats"
	"convoy/internal/test/datafiles"
	"convoy/internal/test/testenv"
	"convoy/job"
)

type tiffTags = map[uint16]any

// numbered returns n pages of 2×2 pixels, whose values are their indices.
func numbered(n int, description string) []datafiles.TIFFPage {
	pages := make([]datafiles.TIFFPage, n)
	for i := range pages {
		pages[i] = datafiles.TIFFPage{Width: 2, Pixels: bytes.Repeat([]byte{byte(i)}, 4), Tags: tiffTags{}}
	}
	pages[0].Tags[tagDescription] = description
	return pages
}

func ome(order string, z, c, t int, inner string) string {
	return fmt.Sprintf(`<?xml version="1.0"?><!-- <Pixels> --><ome:OME UUID="urn:own"><Image Name="a > b"><ome:Pixels DimensionOrder='XY%s'
		PhysicalSizeZ="9" SizeZ = "%d" SizeC="%d" SizeT="%d">%s</ome:Pixels></Image><Image><Pixels/><TiffData IFD="1"/></Image></ome:OME>`, order, z, c, t, inner)
}

type stacked struct {
	file  []byte
	bands []byte // the value of each
	more  bool
	kind  coding.Pages
}

func stackedFiles() map[string]stacked {
	file := func(n int, description string) []byte { return datafiles.TIFF(numbered(n, description)...) }
	with := func(pages []datafiles.TIFFPage, at int, other datafiles.TIFFPage) []byte {
		return datafiles.TIFF(slices.Insert(pages, at, other)...)
	}
	const three = "ImageJ=1.54\nimages=3\nchannels=3"
	contiguous := func(pixels string) []byte {
		return datafiles.TIFF(datafiles.TIFFPage{Width: 1, Pixels: []byte(pixels), Tags: tiffTags{tagHeight: uint32(1), tagStripLengths: uint32(1), tagDescription: three}})
	}
	tinted := numbered(3, three)
	for _, p := range tinted {
		p.Tags[tagColours], p.Tags[tagPalette] = uint32(asPalette), make([]uint32, 3*256)
	}
	circle := file(2, "")
	copy(circle[len(circle)-8:], circle[4:8])
	in := func(uuid string, c int) string {
		return fmt.Sprintf(`<TiffData FirstC="%d" IFD="0" PlaneCount="1"><UUID FileName="a.tif">%s</UUID></TiffData>`, c, uuid)
	}
	two := func(n int, first, second string) []byte { // the next tag becomes a second description
		pages := numbered(n, first)
		pages[0].Tags[tagDescription+1] = second
		return bytes.Replace(datafiles.TIFF(pages...), []byte("\x0f\x01\x02\x00"), []byte("\x0e\x01\x02\x00"), 1)
	}
	const binaryOnly, slicesFirst = `<OME><BinaryOnly MetadataFile="a.tif"/></OME>`, "ImageJ=1.53\nchannels=2\nslices=3\norder=zct\n"
	laterImage := `<OME UUID="urn:own"><Pixels DimensionOrder="XYCZT" SizeZ="1" SizeC="4" SizeT="1">` + in("urn:other", 0) + ome("ZCT", 2, 2, 1, "")
	return map[string]stacked{
		"Micro-Manager":      {two(6, binaryOnly, slicesFirst), []byte{0, 3}, true, coding.Channels},
		"only a pointer":     {file(3, binaryOnly), []byte{0, 1, 2}, false, coding.Unclear},
		"agreement":          {two(6, ome("ZCT", 3, 2, 1, ""), slicesFirst), []byte{0, 3}, true, coding.Channels},
		"contradiction":      {two(6, ome("CZT", 3, 2, 1, ""), slicesFirst), []byte{0, 1}, true, coding.Unclear},
		"an unknown order":   {file(4, "ImageJ=1\nchannels=2\nslices=2\norder=xyz\n"), []byte{0, 1}, true, coding.Unclear},
		"a wrong product":    {file(3, "ImageJ=1\nimages=3\nchannels=2\n"), []byte{0, 1}, true, coding.Unclear},
		"time points":        {file(3, `{"axes": "TYX", "shape": [3, 2, 2]}`), []byte{0, 1, 2}, false, coding.Slices},
		"OME, a later image": {file(4, laterImage), []byte{0, 2}, true, coding.Channels},
		"ImageJ":             {file(3, three), []byte{0, 1, 2}, false, coding.Channels},
		"hyperstack":         {file(6, "ImageJ=1.54\nimages=6\nchannels=2\nslices=3\n"), []byte{0, 1}, true, coding.Channels},
		"slices":             {file(2, "ImageJ=1.54\nimages=2\nslices=2\n"), []byte{0, 1}, false, coding.Slices},
		"contiguous":         {contiguous("\x00\x07\x09"), []byte{0, 7, 9}, false, coding.Channels},
		"an extracted page":  {datafiles.TIFF(datafiles.TIFFPage{Width: 8, Pixels: make([]byte, 64), Tags: tiffTags{tagDescription: three}}), []byte{0}, false, coding.Channels},
		"too few pages":      {file(2, three), []byte{0, 1}, false, coding.Unclear},
		"tinted":             {datafiles.TIFF(tinted...), []byte{0, 1, 2}, false, coding.Channels},
		"plain pages":        {file(5, ""), []byte{0, 1, 2, 3, 4}, false, coding.Unnamed},
		"a circle":           {circle, []byte{0, 1}, false, coding.MaybeRows},
		"a thumbnail":        {with(numbered(2, ""), 1, datafiles.TIFFPage{Width: 1, Pixels: []byte{9}}), []byte{0, 1}, false, coding.MaybeRows},
		"a mask":             {with(numbered(1, ""), 1, datafiles.TIFFPage{Width: 2, Pixels: make([]byte, 4), Tags: tiffTags{tagReduced: uint32(4)}}), []byte{0}, false, coding.Channels},
		"another size":       {with(numbered(2, ""), 2, datafiles.TIFFPage{Width: 3, Pixels: make([]byte, 9)}), []byte{0, 1}, true, coding.MaybeRows},
		"an array":           {file(6, `{"shape": [2, 3, 2, 2], "axes": "CZYX"}`), []byte{0, 3}, true, coding.Channels},
		"an unnamed array":   {file(3, `{"shape": [3, 2, 2]}`), []byte{0, 1, 2}, false, coding.Unnamed},
		"OME, CZT":           {file(24, ome("CZT", 3, 2, 4, `<TiffData/>`)), []byte{0, 1}, true, coding.Channels},
		"OME, ZCT":           {file(24, ome("ZCT", 3, 2, 4, `<TiffData IFD="0" PlaneCount="24"/>`)), []byte{0, 3}, true, coding.Channels},
		"OME, TCZ":           {file(24, ome("TCZ", 3, 2, 4, "")), []byte{0, 4}, true, coding.Channels},
		"OME, ZTC":           {file(24, ome("ZTC", 3, 2, 4, "")), []byte{0, 12}, true, coding.Channels},
		"OME, plane by page": {file(4, ome("CZT", 2, 2, 1, `<TiffData IFD="0"/><TiffData IFD="1" FirstZ="1"/><TiffData IFD="2" FirstC="1"/>`)), []byte{0, 2}, true, coding.Channels},
		"OME, a later time":  {file(4, ome("ZCT", 2, 2, 9, `<TiffData FirstT="5" PlaneCount="4"/>`)), []byte{0, 2}, true, coding.Channels},
		"OME, several files": {file(1, ome("CZT", 1, 2, 1, in("urn:other", 0)+in("urn:own", 1))), []byte{0}, false, coding.Channels},
		"OME, other's pages": {file(2, ome("CZT", 1, 3, 1, in("urn:own", 0)+`<TiffData FirstC="1" IFD="1"/>`+in("urn:other", 2))), []byte{0, 1}, false, coding.Channels},
		"OME, cut":           {file(2, ome("ZCT", 1, 2, 1, "")[:120]), []byte{0, 1}, false, coding.Unclear},
	}
}

func TestBandsOfPages(t *testing.T) {
	for name, c := range stackedFiles() {
		n, more := len(c.bands), lossIf(c.more, LostPages)
		further := lossIf(n > 1 && c.kind == coding.Channels, LostBands) | lossIf(c.kind != coding.Channels, LostPages)
		if p, err := Decode(c.file, Options{}); err != nil || p.Pixels[0] != 0 || p.Lost != more|further || n > 1 && p.Bands != n {
			t.Errorf("%s without bands: %+v, %v", name, p, err)
		}
		for i, want := range c.bands {
			p, err := Decode(c.file, Options{Values: job.Values{Bands: job.Bands{1, i + 1}}})
			if err != nil || p.Pixels[0] != 0 || p.Pixels[p.Height*p.Width] != want || p.Lost != more || p.Coding.Pages != c.kind {
				t.Errorf("%s, band %d: %+v, %v; want %d", name, i+1, p, err, want)
			}
		}
		if _, err := ReadSamples(c.file, job.Bands{n + 1}); !errors.Is(err, ErrBands) {
			t.Errorf("%s, band %d: %v", name, n+1, err)
		}
	}
}

func bandsIn(file []byte) int {
	t, err := parseTIFF(fileOf(file))
	if err != nil {
		return 0
	}
	return t.samples * len(t.stack().bands)
}

// rowsOf returns n pages of 2×3 pixels, whose values count up.
func rowsOf(n int, description string) []byte {
	pages := numbered(n, description)
	for i := range pages {
		v := byte(6 * i)
		pages[i].Pixels = []byte{v, v + 1, v + 2, v + 3, v + 4, v + 5}
	}
	return datafiles.TIFF(pages...)
}

func TestPagesThatAreRows(t *testing.T) {
	o := Options{Values: job.Values{Bands: job.Bands{2}}}
	for axes, want := range map[string][]byte{
		"YXC": {1, 3, 5, 7, 9, 11, 13, 15, 17}, "hwc": {1, 3, 5, 7, 9, 11, 13, 15, 17}, "YCX": {2, 3, 8, 9, 14, 15}, "CYX": {6, 7, 8, 9, 10, 11},
	} {
		p, err := Decode(rowsOf(3, `{"shape": [3, 3, 2], "axes": "`+axes+`"}`), o)
		if err != nil || !bytes.Equal(p.Pixels, want) || p.Height != 3 || p.Lost != 0 || p.Coding.Pages != coding.Channels {
			t.Errorf("%s: %+v, %v", axes, p, err)
		}
	}
	for description, want := range map[string]string{
		`{"shape": [3, 3, 2], "axes": "YXZ"}`: "moveaxis", `{"shape": [4, 3, 2], "axes": "YXC"}`: "rows are missing",
		`{"shape": [60000, 3, 2], "axes": "YXC"}`: "make it smaller",
	} {
		if _, err := Decode(rowsOf(3, description), o); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", description, err, want)
		}
	}
	for _, description := range []string{"", `{"shape": [3, 3, 2]}`} { // a true stack may have this shape
		for bands, first := range map[job.Bands]byte{{}: 0, {2}: 6} {
			p, err := Decode(rowsOf(3, description), Options{Values: job.Values{Bands: bands}})
			if err != nil || len(p.Pixels) != 6 || p.Pixels[0] != first || p.Coding.Pages != coding.LikeRows {
				t.Errorf("%q with the bands %v: %+v, %v", description, bands, p, err)
			}
		}
	}
	if p, err := Decode(rowsOf(3, "ImageJ=1\nimages=3\nchannels=3\n"), o); err != nil || p.Coding.Pages != coding.MaybeRows {
		t.Errorf("narrow channels: %+v, %v", p, err)
	}
}

func TestPagesAgainstTifffile(t *testing.T) {
	files, _ := filepath.Glob(filepath.Join(datafiles.WrittenBy(t, "testdata/pages.py"), "*.tif"))
	kinds, counts := map[string]coding.Pages{"channels": coding.Channels, "slices": coding.Slices, "unnamed": coding.Unnamed}, map[string]int{}
	for _, path := range files {
		name := filepath.Base(path)
		kind, _, _ := strings.Cut(name, "-")
		counts[kind]++
		want, errWant := os.ReadFile(path + ".want")
		file, errFile := os.ReadFile(path)
		if err := errors.Join(errWant, errFile); err != nil {
			t.Fatal(err)
		}
		if _, err := ReadHeader(bytes.NewReader(file), int64(len(file))); (err != nil) != (kind == "refused") {
			t.Errorf("%s: %v", name, err)
		}
		if kind == "rows" {
			if s, err := ReadSamples(file, job.Bands{1}); err != nil || s.Coding.Pages != coding.LikeRows {
				t.Errorf("%s: %+v, %v", name, s, err)
			}
		}
		if kind == "refused" || kind == "rows" {
			continue
		}
		var got []float32
		for band := range bandsIn(file) {
			s, err := ReadSamples(file, job.Bands{band + 1})
			if err != nil || s.Coding.Pages != kinds[kind] {
				t.Fatalf("%s, band %d: %+v, %v", name, band+1, s, err)
			}
			got = append(got, s.Bands[0]...)
		}
		if !bytes.Equal(floats.Bytes(got), want) {
			t.Errorf("%s has other values", name)
		}
	}
	if t.Logf("%d files: %v", len(files), counts); len(files) == 0 {
		t.Error("no file was written")
	}
}

// Each directory of the second file is a part of the one before, and has 65,535 entries.
func TestManyPagesCostLittle(t *testing.T) {
	overlapping := append(datafiles.TIFF(numbered(1, "")...), make([]byte, 4)...)
	start := len(overlapping)
	binary.LittleEndian.PutUint32(overlapping[start-12:], uint32(start))
	overlapping = append(overlapping, bytes.Repeat([]byte{0xff}, 2+12*math.MaxUint16)...)
	for i := range 1000 {
		overlapping = binary.LittleEndian.AppendUint32(overlapping, uint32(start+4*(i+1)))
	}
	long := ome("ZCT", 1, 60_000, 1, strings.Repeat(`<TiffData PlaneCount="60000"/>`, 10_000))
	for i, file := range [][]byte{datafiles.TIFF(numbered(2, long)...), overlapping} {
		var err error
		if spent := testenv.AllocatedBytes(func() { _, err = ReadSamples(file, job.Bands{1}) }); err != nil || spent > 50<<20 {
			t.Errorf("file %d: %v after %d bytes", i, err, spent)
		}
	}
}

// sparse returns a file of two rows, of which only the first is stored.
func sparse(row []byte, tags tiffTags) []byte {
	all := tiffTags{tagHeight: uint32(2), tagRowsPerStrip: uint32(1), tagStripOffsets: []uint32{0, 0}, tagStripLengths: []uint32{uint32(len(row)), 0}}
	for tag, v := range tags {
		all[tag] = v
	}
	all[tagStripOffsets] = []uint32{uint32(8 + 2 + 12*(len(all)+1) + 4), 0} // one more tag has the width
	return datafiles.TIFF(datafiles.TIFFPage{Width: 1, Pixels: row, Tags: all})
}

func TestSparseAndWideSamples(t *testing.T) {
	nan := math.NaN()
	for _, c := range []struct {
		bits, numbers uint32
		noData, row   string
		want          []float64
	}{
		{8, unsignedSamples, "", "\x07", []float64{7, 0}},
		{8, unsignedSamples, "254", "\x07", []float64{7, 254}},
		{12, unsignedSamples, "4000", "\x00\x70", []float64{7, nan}},
		{16, unsignedSamples, "", "\x07\x00", []float64{7, 0}},
		{16, signedSamples, "-9999", "\x07\x00", []float64{7, nan}},
		{32, floatSamples, "nan", "\x00\x00\x80\x3f", []float64{1, nan}},
		{64, signedSamples, "", "\xfe\xff\xff\xff\xff\xff\xff\xff", []float64{-2, 0}},
		{64, unsignedSamples, "5", "\x00\x00\x00\x00\x00\x00\x00\x80", []float64{1 << 63, nan}},
	} {
		s, err := ReadSamples(sparse([]byte(c.row), tiffTags{tagBits: c.bits, tagSampleFormat: c.numbers, tagNoData: c.noData}), job.Bands{})
		if err != nil || fmt.Sprintf("%.0f", s.Bands[0]) != fmt.Sprintf("%.0f", c.want) || s.High <= 0 {
			t.Errorf("%+v: %+v, %v", c, s, err)
		}
	}
	huge := sparse([]byte{1}, tiffTags{tagBits: uint32(8), tagHeight: uint32(1 << 20)})
	if _, err := Decode(huge, Options{}); err == nil || !strings.Contains(err.Error(), "make it smaller") {
		t.Error(err)
	}
}

// ImageMagick clips floating-point and signed values, and scales those of other depths.
func TestAdviceKeepsValues(t *testing.T) {
	for _, file := range [][]byte{
		tiffOf(t, []uint16{1}, map[uint16]uint32{tagBits: 11}), tiffOf(t, []uint16{1}, map[uint16]uint32{tagBits: 24, tagSampleFormat: floatSamples}),
		tiffOf(t, []uint16{1}, map[uint16]uint32{tagSampleFormat: signedSamples, tagPredictor: 9}), []byte("SIMPLE  ="), []byte("Pf\n"), []byte("#?RADIANCE"), []byte("\x76\x2f\x31\x01"),
	} {
		if _, err := ReadSamples(file, job.Bands{}); err == nil || strings.Contains(err.Error(), "magick") || !strings.Contains(err.Error(), "keeps the values") {
			t.Errorf("%.20q: %v", file, err)
		}
	}
}

func TestAdviceForCompression(t *testing.T) {
	for method, want := range map[uint32]string{50000: "tiffcp", 34712: "JPEG 2000 compression, which is not read: Python's tifffile"} {
		if _, err := ReadSamples(tiffOf(t, []uint16{1}, map[uint16]uint32{tagCompression: method}), job.Bands{}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%d: %v", method, err)
		}
	}
}

// FuzzPages: the bands that a file is said to have can be asked for.
func FuzzPages(f *testing.F) {
	f.Add(sparse([]byte{1, 2}, tiffTags{tagBits: uint32(16), tagNoData: "7"}))
	for _, c := range stackedFiles() {
		f.Add(c.file)
	}
	f.Fuzz(func(t *testing.T, file []byte) {
		h, err := ReadHeader(bytes.NewReader(file), int64(len(file)))
		if err != nil || h.Format != "TIFF" || h.Height*h.Width*h.PixelBytes > 1<<16 {
			return
		}
		if s, err := ReadSamples(file, job.Bands{bandsIn(file), 1}); err == nil && (len(s.Bands) != 2 || len(s.Bands[0]) != len(s.Bands[1])) {
			t.Errorf("%+v", s)
		}
	})
}

// FuzzDescription: any text gives values that are in the pages, or an error.
func FuzzDescription(f *testing.F) {
	for _, text := range []string{"ImageJ=\nimages=6\nchannels=2", `{"shape": [2, 3, 2, 2], "axes": "CZYX"}`, `{"shape": [6, 2, 2], "axes": "YXC"}`, ome("ZCT", 3, 2, 1, `<TiffData IFD="0" FirstC="1" PlaneCount="3"><UUID>a</UUID>`)} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		file := datafiles.TIFF(numbered(6, text)...)
		if s, err := ReadSamples(file, job.Bands{bandsIn(file)}); err == nil && s.Bands[0][0] > 5 {
			t.Errorf("%+v, %v", s, err)
		}
	})
}
