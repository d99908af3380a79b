package data_test

import (
	"bytes"
	"compress/flate"
	"encoding/binary"
	"image"
	"image/jpeg"
	"io"
	"log"
	"math"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"convoy/internal/data/dicomfile"
	"convoy/internal/data/imagefile"
	"convoy/internal/test/datafiles"
	"convoy/internal/test/skip"
	"convoy/internal/test/testenv"
	"convoy/job"
)

const (
	class, syntax, modality, patientID      = 0x00020002, 0x00020010, 0x00080060, 0x00100020
	private                                 = 0x00091001
	samples, colours, planar, frames        = 0x00280002, 0x00280004, 0x00280006, 0x00280008
	allocated, stored, high, sign           = 0x00280100, 0x00280101, 0x00280102, 0x00280103
	padding, intercept, slope               = 0x00280120, 0x00281052, 0x00281053
	table, descriptor, entries              = 0x00283000, 0x00283002, 0x00283006
	shared, transformation, pixels, itemTag = 0x52009229, 0x00289145, 0x7fe00010, 0xfffee000
)

// secret is planted wherever an error could quote a header.
const secret = "SECRET"

var nan = float32(math.NaN())

func same(a, b float32) bool { return a == b || math.IsNaN(float64(a)) && math.IsNaN(float64(b)) }

func pair(a, b int) datafiles.DICOM {
	return datafiles.NewDICOM(1, 2, a, b).Text(patientID, "LO", secret)
}

func bytesOf(interpretation, values string) datafiles.DICOM {
	return pair(0, 0).Words(allocated, "US", 8).Words(stored, "US", 8).Text(colours, "CS", interpretation).Text(pixels, "OB", values)
}

func compressed(d datafiles.DICOM, uid string, stream []byte) datafiles.DICOM {
	d[pixels] = slices.Concat([]byte("\xe0\x7f\x10\x00OB\x00\x00\xff\xff\xff\xff"), datafiles.Element(itemTag, "", nil), datafiles.Element(itemTag, "", stream), datafiles.Element(0xfffee0dd, "", nil))
	return d.Text(syntax, "UI", uid)
}

func deflated(d datafiles.DICOM) []byte {
	delete(d, syntax)
	file := bytes.NewBuffer(datafiles.DICOM{}.Text(syntax, "UI", "1.2.840.10008.1.2.1.99").File())
	w, _ := flate.NewWriter(file, flate.BestSpeed)
	_, _ = w.Write(d.Bare()) // into memory
	_ = w.Close()
	return file.Bytes()
}

func greyJPEG(width int) []byte {
	var b bytes.Buffer
	_ = jpeg.Encode(&b, &image.Gray{Pix: bytes.Repeat([]byte{128}, width), Stride: width, Rect: image.Rect(0, 0, width, 1)}, nil) // into memory
	return b.Bytes()
}

type readable struct {
	file  []byte
	depth imagefile.Depth
	want  []float32
}

func readables() map[string]readable {
	segments := binary.LittleEndian.AppendUint32([]byte("\x02\x00\x00\x00\x40\x00\x00\x00"), 66)
	runs := slices.Concat(segments, make([]byte, 52), []byte("\xff\x01\x01\x02\x03"))
	rescaled := datafiles.DICOM{}.Text(slope, "DS", "2").Text(intercept, "DS", "-1")
	palette := bytesOf("PALETTE COLOR", "\x00\x09").Words(0x00281101, "US", 2, 0, 16)
	for k := range 3 {
		palette.Words(0x00281201+uint32(k), "OW", k<<8, 0xff00)
	}
	implicit := "\x08\x00\x60\x00\x02\x00\x00\x00OT\x28\x00\x10\x00\x02\x00\x00\x00\x01\x00\x28\x00\x11\x00\x02\x00\x00\x00\x01\x00\x28\x00\x00\x01\x02\x00\x00\x00\x10\x00\xe0\x7f\x10\x00\x02\x00\x00\x00\x01\x02"
	big := "\x00\x28\x00\x10US\x00\x02\x00\x01\x00\x28\x00\x11US\x00\x02\x00\x01\x00\x28\x01\x00US\x00\x02\x00\x10\x7f\xe0\x00\x10OW\x00\x00\x00\x00\x00\x02\x01\x02"
	return map[string]readable{
		"unused bits":   {pair(0xf001, 4095).File(), "12-bit", []float32{1, 4095}},
		"high bit":      {pair(0x001f, 0xfff0).Words(high, "US", 15).File(), "12-bit", []float32{1, 4095}},
		"signed":        {pair(0x0fff, 5).Words(sign, "US", 1).File(), "signed 12-bit", []float32{-1, 5}},
		"inverted":      {pair(0, 4000).Text(colours, "CS", "MONOCHROME1").File(), "12-bit", []float32{4095, 95}},
		"CT":            {pair(0, 1024).Text(modality, "CS", "CT").Text(intercept, "DS", "-1024").File(), "Hounsfield", []float32{-1024, 0}},
		"padded CT":     {pair(-2000, -5).Text(modality, "CS", "CT").Words(stored, "US", 16).Words(sign, "US", 1).Words(padding, "SS", -2000).File(), "Hounsfield", []float32{nan, -5}},
		"enhanced":      {pair(1, 2).Sequence(shared, datafiles.DICOM{}.Sequence(transformation, rescaled)).File(), "12-bit", []float32{1, 3}},
		"icon":          {pair(1, 2).Sequence(0x00880200, datafiles.NewDICOM(1, 1, 7)).File(), "12-bit", []float32{1, 2}},
		"table":         {pair(0, 11).Sequence(table, datafiles.DICOM{}.Words(descriptor, "US", 2, 10, 14).Words(entries, "OW", 7, 9000)).File(), "14-bit", []float32{7, 9000}},
		"8 bits":        {bytesOf("MONOCHROME2", "\x01\xfe").File(), imagefile.Plain, []float32{1, 254}},
		"8 with slope":  {bytesOf("MONOCHROME2", "\x01\xfe").Text(slope, "DS", "2").File(), "rescaled 8-bit", []float32{2, 508}},
		"RGB":           {bytesOf("RGB", "\x01\x02\x03\x04\x05\x06").Words(samples, "US", 3).File(), imagefile.Plain, []float32{1, 4, 2, 5, 3, 6}},
		"planes":        {bytesOf("RGB", "\x01\x02\x03\x04\x05\x06").Words(samples, "US", 3).Words(planar, "US", 1).File(), imagefile.Plain, []float32{1, 2, 3, 4, 5, 6}},
		"halved YBR":    {bytesOf("YBR_FULL_422", "\x4c\x00\x55\xff").Words(samples, "US", 3).File(), imagefile.Plain, []float32{254, 178, 0, 0, 0, 0}},
		"palette":       {palette.File(), imagefile.Plain, []float32{0, 255, 1, 255, 2, 255}},
		"RLE":           {compressed(pair(0, 0), "1.2.840.10008.1.2.5", runs).File(), "12-bit", []float32{258, 259}},
		"JPEG":          {compressed(bytesOf("MONOCHROME1", ""), "1.2.840.10008.1.2.4.50", greyJPEG(2)).File(), imagefile.Plain, []float32{127, 127}},
		"deflated":      {deflated(pair(1, 2)), "12-bit", []float32{1, 2}},
		"no preamble":   {pair(1, 2).Bare(), "12-bit", []float32{1, 2}},
		"TIFF preamble": {append([]byte("II*\x00"), pair(1, 2).File()[4:]...), "12-bit", []float32{1, 2}},
		"implicit":      {[]byte("\x08\x00\x05\x00\x00\x00\x00\x00" + implicit), "16-bit", []float32{0x201}},
		"big endian":    {append(datafiles.DICOM{}.Text(syntax, "UI", "1.2.840.10008.1.2.2").File(), big...), "16-bit", []float32{0x102}},
	}
}

func TestDICOMValues(t *testing.T) {
	for name, c := range readables() {
		s, err := imagefile.ReadSamples(c.file, job.Bands{})
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		m, err := imagefile.Decode(c.file, imagefile.Options{Values: job.Values{Intensity: job.Intensity{Full: true}}})
		if got := slices.Concat(s.Bands...); err != nil || m.Depth != c.depth || !slices.EqualFunc(got, c.want, same) {
			t.Errorf("%s: %v, %+v, %v; want %v values %v", name, got, m, err, c.depth, c.want)
		} else if c.depth == imagefile.Plain && !slices.EqualFunc(m.Pixels, c.want, func(p byte, v float32) bool { return float32(p) == v }) {
			t.Errorf("%s: pixels %v, want %v", name, m.Pixels, c.want)
		}
	}
}

func TestDICOMTruncated(t *testing.T) {
	for name, c := range readables() {
		for n := 1; n < len(c.file) && name != "deflated"; n++ { // whose last bytes are empty
			if _, err := imagefile.ReadSamples(c.file[:n], job.Bands{}); err == nil {
				t.Errorf("%s: %d of %d bytes are read", name, n, len(c.file))
			}
		}
	}
}

// raw returns a file with these bytes among its elements.
func raw(elements string) []byte {
	d := pair(1, 2)
	d[private] = []byte(elements)
	return d.File()
}

func TestDICOMRefusals(t *testing.T) {
	skip.Under(t, skip.Emulation, "pins no bits")
	const sequence, item = "\x09\x00\x01\x10SQ\x00\x00\xff\xff\xff\xff", "\xfe\xff\x00\xe0\xff\xff\xff\xff"
	huge := func() datafiles.DICOM {
		d := datafiles.NewDICOM(11000, 11000)
		d[pixels] = binary.LittleEndian.AppendUint32(d[pixels][:8], 2*11000*11000)
		return d
	}
	var logged bytes.Buffer
	log.SetOutput(&logged)
	defer log.SetOutput(os.Stderr)
	for name, c := range map[string]struct {
		file []byte
		want string
	}{
		"frames":          {pair(1, 2).Text(frames, "IS", "30").File(), "with 30 frames, which is not read: save each frame"},
		"untold frames":   {datafiles.NewDICOM(1, 1, 1, 2).File(), "with several frames"},
		"JPEG 2000":       {compressed(pair(0, 0), "1.2.840.10008.1.2.4.90", nil).File(), "compressed with JPEG 2000, which only the commands that read files pass to a converter: decompress it with `gdcmconv --raw"},
		"JPEG lossless":   {compressed(pair(0, 0), "1.2.840.10008.1.2.4.70", nil).File(), "with JPEG Lossless, which"},
		"JPEG-LS":         {compressed(pair(0, 0), "1.2.840.10008.1.2.4.80", nil).File(), "with JPEG-LS Lossless, which"},
		"12-bit JPEG":     {compressed(pair(0, 0), "1.2.840.10008.1.2.4.51", nil).File(), "JPEG of more than 8 bits"},
		"private syntax":  {compressed(pair(0, 0), secret, nil).File(), "an unknown method"},
		"larger JPEG":     {compressed(bytesOf("MONOCHROME2", ""), "1.2.840.10008.1.2.4.50", greyJPEG(3)).File(), "another size"},
		"one bit":         {pair(1, 2).Words(allocated, "US", 1).Words(stored, "US", 1).File(), "with 1-bit pixels"},
		"colours":         {pair(1, 2).Text(colours, "CS", secret).File(), "PhotometricInterpretation is unknown"},
		"slope":           {pair(1, 2).Text(slope, "DS", secret).File(), "RescaleSlope is not a usable number"},
		"report":          {datafiles.DICOM{}.Text(class, "UI", "1.2.840.10008.5.1.4.1.1.88.11").File(), "has no pixels"},
		"cut image":       {datafiles.DICOM{}.Text(class, "UI", "1.2.840.10008.5.1.4.1.1.2").File(), "ends too early"},
		"few pixels":      {datafiles.NewDICOM(2, 2, 1).File(), "fewer pixels"},
		"lying pixels":    {huge().File(), "ends too early"},
		"lying, deflated": {deflated(huge()), "ends too early"},
		"lying element":   {raw("\x10\x00\x10\x00UT\x00\x00\xf0\xff\xff\xff" + secret), "ends too early"},
		"no item":         {raw(sequence + string(datafiles.Element(patientID, "LO", []byte(secret)))), "malformed"},
		"nesting":         {raw(strings.Repeat(sequence+item, 100_000)), "nested too deeply"},
		"long name":       {pair(1, 2).Text(patientID, "UN", strings.Repeat(secret, 1<<20)).File(), "too large"},
		"bomb":            {deflated(pair(1, 2).Text(private, "OB", string(make([]byte, 65<<20)))), "too large"},
	} {
		var err error
		used := testenv.AllocatedBytes(func() { _, err = imagefile.ReadSamples(c.file, job.Bands{}) })
		if err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), secret) {
			t.Errorf("%s: %v, want %q", name, err, c.want)
		}
		if used > 1<<20 {
			t.Errorf("%s: took %d bytes", name, used)
		}
	}
	if logged.Len() > 0 {
		t.Errorf("logged %s", &logged)
	}
}

type counting struct {
	io.ReaderAt
	bytes int
}

func (c *counting) ReadAt(b []byte, at int64) (int, error) {
	c.bytes += len(b)
	return c.ReaderAt.ReadAt(b, at)
}

func TestHeaderReadsLittle(t *testing.T) {
	file := datafiles.NewDICOM(512, 500, make([]int, 512*500)...).Text(private, "OB", string(make([]byte, 1<<20))).File()
	r := &counting{ReaderAt: bytes.NewReader(file)}
	if h, err := imagefile.ReadHeader(r, int64(len(file))); err != nil || h.Height != 512 || h.Width != 500 || r.bytes > 16<<10 {
		t.Errorf("%+v, %v after %d bytes", h, err, r.bytes)
	}
}

func FuzzDICOM(f *testing.F) {
	for _, c := range readables() {
		f.Add(c.file)
	}
	f.Fuzz(func(t *testing.T, file []byte) {
		var logged bytes.Buffer
		log.SetOutput(&logged)
		defer log.SetOutput(os.Stderr)
		_, noImage := dicomfile.Describe(fstest.MapFS{"a": {Data: file}}, "a")
		h, err := imagefile.ReadHeader(bytes.NewReader(file), int64(len(file)))
		if err == nil && h.Format == imagefile.DICOM && h.Height*h.Width < 1<<20 {
			m, err := imagefile.Decode(file, imagefile.Options{Values: job.Values{Intensity: job.Intensity{Full: true}}})
			if err == nil && (noImage || len(m.Pixels) != m.Channels*h.Height*h.Width) {
				t.Errorf("%d pixels for %+v; no image: %v", len(m.Pixels), h, noImage)
			}
		}
		if logged.Len() > 0 {
			t.Errorf("logged %s", &logged)
		}
	})
}
