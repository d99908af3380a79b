package external

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"convoy/internal/data/dicomfile"
	"convoy/internal/data/imagefile"
	"convoy/internal/test/datafiles"
	"convoy/internal/test/fakeconverter"
	"convoy/internal/test/skip"
	"convoy/job"
)

const (
	lossless, lossy                  = "1.2.840.10008.1.2.4.90", "1.2.840.10008.1.2.4.91"
	samplesTag, coloursTag           = 0x00280002, 0x00280004
	storedTag, signTag, interceptTag = 0x00280101, 0x00280103, 0x00281052
)

// inDICOM returns a file of a patient, with a codestream in two fragments.
func inDICOM(d datafiles.DICOM, syntax string, stream []byte) []byte {
	item := func(b []byte) []byte { return datafiles.Element(0xfffee000, "", b) }
	d[0x7fe00010] = slices.Concat([]byte("\xe0\x7f\x10\x00OB\x00\x00\xff\xff\xff\xff"), item(nil), item(stream[:20]), item(stream[20:]), datafiles.Element(0xfffee0dd, "", nil))
	return d.Text(0x00020010, "UI", syntax).Text(0x00100010, "PN", "SECRET").File()
}

// codestream has two pixels, and a component of each depth. The fake converts it to image.
func codestream(image string, depths ...byte) []byte {
	stream := append(fakeconverter.Deep(1, 2, "")[:41], byte(len(depths)))
	for _, depth := range depths {
		stream = append(stream, depth, 1, 1)
	}
	return append(stream, "\xff\xd9mdat"+image...)
}

type compressedCase struct {
	file []byte
	want string // the values, or a part of the error
}

func compressedCases() map[string]compressedCase {
	two := func() datafiles.DICOM { return datafiles.NewDICOM(1, 2) }
	colour := func() datafiles.DICOM {
		return two().Words(samplesTag, "US", 3).Words(storedTag, "US", 8).Text(coloursTag, "CS", "YBR_RCT")
	}
	const ends = "P5 2 1 65535\n\x00\x10\xff\xff" // 1 and the highest value of 12 bits
	return map[string]compressedCase{
		"12 bits":         {inDICOM(two(), lossless, codestream(ends, 11)), "[[1 4095]]"},
		"rescaled":        {inDICOM(two().Text(interceptTag, "DS", "-9"), lossless, codestream(ends, 11)), "[[-8 4086]]"},
		"signed":          {inDICOM(two().Words(signTag, "US", 1), lossless, codestream(ends, 0x80|11)), "[[-2047 2047]]"},
		"untold sign":     {inDICOM(two().Words(signTag, "US", 1), lossless, codestream(ends, 11)), "[[1 -1]]"},
		"untold bits":     {inDICOM(two(), lossless, codestream(ends, 15)), "[[16 65535]]"},
		"overshoot":       {inDICOM(two(), lossy, codestream(ends, 15)), "[[16 4095]]"},
		"6 bits":          {inDICOM(two(), lossless, codestream("P5 2 1 255\n\x04\xff", 5)), "[[1 63]]"},
		"colour":          {inDICOM(colour(), lossless, codestream("P6 2 1 255\n\x01\x02\x03\x04\x05\x06", 7, 7, 7)), "[[1 4] [2 5] [3 6]]"},
		"unequal depths":  {inDICOM(colour(), lossless, codestream("", 7, 7, 6)), "rare kind, which is not read: decompress it"},
		"20 bits":         {inDICOM(two(), lossless, codestream("", 19)), "rare kind"},
		"other size":      {inDICOM(datafiles.NewDICOM(2, 2), lossless, codestream(ends, 11)), "another size"},
		"other channels":  {inDICOM(colour(), lossless, codestream(ends, 11)), "other channels"},
		"truncated":       {inDICOM(two(), lossless, codestream("", 11)[:44]), "ends too early"},
		"failed decoding": {inDICOM(two(), lossless, codestream(fakeconverter.Fail+"!", 11)), "magick cannot read this JPEG 2000 DICOM file"},
	}
}

func TestValuesOfCompressedDICOM(t *testing.T) {
	fakeconverter.Install(t, "magick")
	for name, c := range compressedCases() {
		converted, err := Installed().Convert(t.Context(), c.file)
		got := fmt.Sprint(err)
		if s, unread := imagefile.ReadSamples(converted.File, job.Bands{}); unread == nil {
			got = fmt.Sprint(s.Bands)
		}
		if !strings.Contains(got, c.want) || bytes.Contains(converted.File, []byte("SECRET")) {
			t.Errorf("%s: %s, want %s, in %q", name, got, c.want, converted.File)
		}
	}
}

func TestCompressedDICOMWithoutAConverter(t *testing.T) {
	fakeconverter.Install(t)
	_, err := Installed().Convert(t.Context(), compressedCases()["12 bits"].file)
	if missing, is := errors.AsType[Missing](err); !is || !strings.Contains(missing.remedy("apt"), "`apt install imagemagick`") {
		t.Error(err)
	}
	if Needed(bytes.NewReader(datafiles.NewDICOM(1, 1, 0).File())) {
		t.Error("an uncompressed file needs a converter")
	}
}

func TestCompressedDICOMWithInstalledConverters(t *testing.T) {
	skip.Long(t)
	for _, program := range []Program{magick, magick6} {
		t.Run(commands[program], func(t *testing.T) {
			c, err := only(t, program).Convert(t.Context(), inDICOM(datafiles.NewDICOM(32, 48), lossless, samples(t)["grey12.jp2"]))
			if errors.As(err, new(Missing)) {
				t.Skip(err)
			}
			if s, unread := imagefile.ReadSamples(c.File, job.Bands{}); unread != nil || s.Bands[0][0] != 40*16+5 || s.Bands[0][47] != 180*16+5 {
				t.Error(err, unread, s)
			}
		})
	}
}

// FuzzCompressedDICOM: a file whose codestream is accepted gives a readable header again.
func FuzzCompressedDICOM(f *testing.F) {
	for _, c := range compressedCases() {
		f.Add(c.file)
	}
	f.Fuzz(func(t *testing.T, file []byte) {
		h, err := headerOf(file)
		if err != nil || h.Format != imagefile.DICOM2000 || h.pixels() > 1<<16 {
			return
		}
		c, err := dicomfile.OpenCompressed(bytes.NewReader(file), int64(len(file)))
		if err != nil {
			t.Fatal(err)
		}
		if _, inner, _, err := unsignedCodestream(c); err == nil {
			plain := c.Uncompressed(slices.Repeat([][]uint16{make([]uint16, h.pixels())}, c.Samples), inner.bits)
			if got, err := imagefile.ReadHeader(bytes.NewReader(plain), int64(len(plain))); err != nil || got.Depth != h.Depth {
				t.Errorf("%+v, %v; want %+v", got, err, h)
			}
		}
	})
}
