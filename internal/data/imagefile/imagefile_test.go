package imagefile

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"image"
	"image/color"
	"image/gif"
	"image/jpeg"
	"image/png"
	"io"
	"slices"
	"strings"
	"testing"

	"golang.org/x/image/bmp"
	"golang.org/x/image/tiff"
)

// The image of these tests has 5×3 pixels, each of another colour.
const wide, high = 5, 3

func at(x, y int) color.NRGBA {
	return color.NRGBA{uint8(50 * x), uint8(100 * y), uint8(10 * (x + y)), 255}
}

func sample() *image.NRGBA {
	m := image.NewNRGBA(image.Rect(0, 0, wide, high))
	for i := range wide * high {
		m.SetNRGBA(i%wide, i/wide, at(i%wide, i/wide))
	}
	return m
}

// made is what an encoder writes.
func made(t testing.TB, encode func(io.Writer, image.Image) error, m image.Image) []byte {
	t.Helper()
	var b bytes.Buffer
	if err := encode(&b, m); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

// stored are files of the same image in forms that no Go package writes; Pillow 12
// wrote them. The one in CMYK has the nearest colours, and "fax" is black where a
// pixel's place is even.
var stored = map[string]string{
	"WebP":               "UklGRk4AAABXRUJQVlA4TEEAAAAvBIAAAHcgEEjyZxhoRIFAMlP+DDMRadscF9+/zOH5Dy0AwJ3jOE4FAACmItl47+HXyKKULCrJIlhE/6Pa73MnAAA=",
	"WebP, turned":       "UklGRoIAAABXRUJQVlA4WAoAAAAIAAAABAAAAgAAVlA4TEEAAAAvBIAAAHcgEEjyZxhoRIFAMlP+DDMRadscF9+/zOH5Dy0AwJ3jOE4FAACmItl47+HXyKKULCrJIlhE/6Pa73MnAABFWElGGgAAAE1NACoAAAAIAAEBEgADAAAAAQAGAAAAAAAA",
	"TIFF with LZW":      "SUkqADoAAACAACBDIAAoyAAKJYAB5kAAUAAyAoZGQKGQyB5LGQUMgyQRkBQZMgPGRkChLMiQsgeQEAoAAAEDAAEAAAAFAAAAAQEDAAEAAAADAAAAAgEDAAMAAAC4AAAAAwEDAAEAAAAFAAAABgEDAAEAAAACAAAAEQEEAAEAAAAIAAAAFQEDAAEAAAADAAAAFgEDAAEAAAADAAAAFwEEAAEAAAAyAAAAHAEDAAEAAAABAAAAAAAAAAgACAAIAA==",
	"TIFF with PackBits": "SUkqADgAAAD+AAsyAApkABSWAB7IACgOAGQKMmQUZGQelmQoyGQyDgDIFDLIHmTIKJbIMsjIPAAKAAABAwABAAAABQAAAAEBAwABAAAAAwAAAAIBAwADAAAAtgAAAAMBAwABAAAABYAAAAYBAwABAAAAAgAAABEBBAABAAAACAAAABUBAwABAAAAAwAAABYBAwABAAAAAwAAABcBBAABAAAALwAAABwBAwABAAAAAQAAAAAAAAAIAAgACAA=",
	"TIFF with Deflate":  "SUkqADgAAAB4nAXBoQEAMAgDwddoNBod3XEyEzNlrN4BokwfExaX3PacNxZpZZy9KHkf5LENewAKAAABAwABAAAABQAAAAEBAwABAAAAAwAAAAIBAwADAAAAtgAAAAMBAwABAAAACAAAAAYBAwABAAAAAgAAABEBBAABAAAACAAAABUBAwABAAAAAwAAABYBAwABAAAAAwAAABcBBAABAAAALwAAABwBAwABAAAAAQAAAAAAAAAIAAgACAA=",
	"TIFF in CMYK":       "SUkqAAgAAAAKAAABBAABAAAABQAAAAEBBAABAAAAAwAAAAIBAwAEAAAAhgAAAAMBAwABAAAAAQAAAAYBAwABAAAABQAAABEBBAABAAAAjgAAABUBAwABAAAABAAAABYBBAABAAAAAwAAABcBBAABAAAAPAAAABwBAwABAAAAAQAAAAAAAAAIAAgACAAIAP///wDN//UAm//rAGn/4QA3/9cA/5v1AM2b6wCbm+EAaZvXADebzQD/N+sAzTfhAJs31wBpN80ANzfDAA==",
	"fax":                "SUkqABIAAAAjoJUklaSgAgAgCQAAAQMAAQAAAAUAAAABAQMAAQAAAAMAAAACAQMAAQAAAAEAAAADAQMAAQAAAAQAAAAGAQMAAQAAAAEAAAARAQQAAQAAAAgAAAAWAQMAAQAAAAMAAAAXAQQAAQAAAAoAAAAcAQMAAQAAAAEAAAAAAAAA",
	"interlaced GIF":     "R0lGODdhBQADAIMAAMjIPJbIMmTIKMhkMpZkKGRkHjLIHgDIFDJkFABkCsgAKJYAHmQAFDIACgAAAAAAACwAAAAABQADAAAIFAAdNGCwQEECBAUIDDhgQEAAAAEBADs=",
}

func file64(t testing.TB, name string) []byte {
	t.Helper()
	b, err := base64.StdEncoding.DecodeString(stored[name])
	if err != nil || len(b) == 0 {
		t.Fatal(name, err)
	}
	return b
}

// plainText is the image in PNM's form for people.
func plainText() []byte {
	b := fmt.Appendf(nil, "P3 # a comment\n%d %d\n255\n", wide, high)
	for i := range wide * high {
		c := at(i%wide, i/wide)
		b = fmt.Appendf(b, "%d %d %d\n", c.R, c.G, c.B)
	}
	return b
}

func TestDecode(t *testing.T) {
	m := sample()
	palette := image.NewPaletted(m.Rect, nil)
	for i := range palette.Pix {
		palette.Palette = append(palette.Palette, at(i%wide, i/wide))
		palette.Pix[i] = uint8(i)
	}
	asGIF := func(w io.Writer, m image.Image) error { return gif.Encode(w, m, nil) }
	asTIFF := func(w io.Writer, m image.Image) error { return tiff.Encode(w, m, nil) }
	for name, file := range map[string][]byte{
		"PNG": made(t, png.Encode, m), "BMP": made(t, bmp.Encode, m), "TIFF": made(t, asTIFF, m), "GIF": made(t, asGIF, palette),
		"PNG with a palette": made(t, png.Encode, palette), "BMP with a palette": made(t, bmp.Encode, palette), "TIFF with a palette": made(t, asTIFF, palette),
		"PNM": plainText(), "WebP": file64(t, "WebP"), "interlaced GIF": file64(t, "interlaced GIF"),
		"TIFF with LZW": file64(t, "TIFF with LZW"), "TIFF with PackBits": file64(t, "TIFF with PackBits"),
		"TIFF with Deflate": file64(t, "TIFF with Deflate"), "TIFF in CMYK": file64(t, "TIFF in CMYK"),
	} {
		p, err := Decode(file, Options{})
		if err != nil || p.Channels != 3 || p.Width != wide || p.Height != high || !strings.Contains(name, p.Format) {
			t.Errorf("%s: %+v, %v", name, p, err)
			continue
		}
		for i := range wide * high {
			c := at(i%wide, i/wide)
			for channel, want := range []uint8{c.R, c.G, c.B} {
				if got := p.Pixels[channel*wide*high+i]; got != want {
					t.Errorf("%s: channel %d of pixel %d is %d, want %d", name, channel, i, got, want)
				}
			}
		}
	}
	p, err := Decode(file64(t, "fax"), Options{})
	if err != nil || p.Channels != 1 {
		t.Fatal(p, err)
	}
	for i, got := range p.Pixels {
		if want := uint8((i%wide + i/wide) % 2 * 255); got != want {
			t.Errorf("fax: pixel %d is %d, want %d", i, got, want)
		}
	}
}

// exif is Exif data with nothing but an orientation.
func exif(orientation uint16) []byte {
	return binary.BigEndian.AppendUint16([]byte("MM\x00*\x00\x00\x00\x08\x00\x01\x01\x12\x00\x03\x00\x00\x00\x01"), orientation)
}

// withExif puts Exif data into a PNG, behind its header.
func withExif(file, exif []byte) []byte {
	const header = 8 + 12 + 13
	chunk := append([]byte("eXIf"), exif...)
	chunk = binary.BigEndian.AppendUint32(chunk, crc32.ChecksumIEEE(chunk))
	return slices.Concat(file[:header], binary.BigEndian.AppendUint32(nil, uint32(len(exif))), chunk, file[header:])
}

// TestOrientation: the stored pixel (x, y) comes to the place that Exif's table gives,
// for example orientation 6 has the first row on the right.
func TestOrientation(t *testing.T) {
	stored := made(t, png.Encode, sample())
	for o, to := range map[uint16]func(x, y int) (int, int){
		1: func(x, y int) (int, int) { return x, y },
		2: func(x, y int) (int, int) { return wide - 1 - x, y },
		3: func(x, y int) (int, int) { return wide - 1 - x, high - 1 - y },
		4: func(x, y int) (int, int) { return x, high - 1 - y },
		5: func(x, y int) (int, int) { return y, x },
		6: func(x, y int) (int, int) { return high - 1 - y, x },
		7: func(x, y int) (int, int) { return high - 1 - y, wide - 1 - x },
		8: func(x, y int) (int, int) { return y, wide - 1 - x },
		9: func(x, y int) (int, int) { return x, y }, // no such orientation
	} {
		p, err := Decode(withExif(stored, append(exif(o), 0, 0, 0, 0, 0, 0)), Options{})
		if err != nil {
			t.Fatal(err)
		}
		if turned := o >= 5 && o <= 8; turned != (p.Width == high) {
			t.Errorf("orientation %d: %d×%d pixels", o, p.Width, p.Height)
		}
		for i := range wide * high {
			x, y := to(i%wide, i/wide)
			if got, want := p.Pixels[y*p.Width+x], at(i%wide, 0).R; got != want {
				t.Errorf("orientation %d: red at %d, %d is %d, want %d", o, x, y, got, want)
			}
		}
	}
	if p, err := Decode(file64(t, "WebP, turned"), Options{}); err != nil || p.Orientation != 6 || p.Width != high {
		t.Errorf("WebP: %+v, %v", p, err)
	}
	photo := made(t, func(w io.Writer, m image.Image) error { return jpeg.Encode(w, m, nil) }, sample())
	segment := append([]byte("Exif\x00\x00"), append(exif(8), 0, 0, 0, 0, 0, 0)...)
	photo = slices.Concat(photo[:2], []byte{0xff, 0xe1, 0, byte(len(segment) + 2)}, segment, photo[2:])
	if h, err := ReadHeader(bytes.NewReader(photo), int64(len(photo))); err != nil || h != (Header{Format: "JPEG", Height: wide, Width: high, Orientation: 8, PixelBytes: 3}) {
		t.Errorf("JPEG: %+v, %v", h, err)
	}
}

func TestBackground(t *testing.T) {
	m := image.NewNRGBA(image.Rect(0, 0, 2, 1))
	m.SetNRGBA(0, 0, color.NRGBA{100, 100, 100, 51}) // a fifth
	m.SetNRGBA(1, 0, color.NRGBA{9, 9, 9, 255})
	file := made(t, png.Encode, m)
	for on, want := range map[Background]byte{White: 224, Black: 20} {
		if p, err := Decode(file, Options{Background: on}); err != nil || !p.Transparent || p.Pixels[0] != want || p.Pixels[1] != 9 {
			t.Errorf("on %s: %+v, %v", on, p, err)
		}
	}
	if _, err := Decode(file, Options{}); err == nil || !strings.Contains(err.Error(), "transparent pixels") {
		t.Error(err)
	}
	if _, err := Decode(file, Options{Background: "green"}); err == nil || !strings.Contains(err.Error(), "choose white or black") {
		t.Error(err)
	}
}

// TestForeign: what is not read is named, with what to do.
func TestForeign(t *testing.T) {
	media := func(brands string) string { return "\x00\x00\x00\x18ftyp" + brands }
	for file, want := range map[string]string{
		media("heic\x00\x00\x00\x00mif1"):               "HEIC, which only the commands that read files pass to a converter: convert it",
		media("mif1\x00\x00\x00\x00heic"):               "HEIC",
		media("mif1\x00\x00\x00\x00avif"):               "AVIF",
		media("avif\x00\x00\x00\x00"):                   "AVIF",
		media("crx \x00\x00\x00\x00"):                   "camera raw",
		media("isom\x00\x00\x00\x00"):                   "a video: save single frames",
		"\xff\x0a\x00":                                  "JPEG XL",
		"\x00\x00\x00\x0cjP  \r\n":                      "JPEG 2000",
		"II*\x00\x10\x00\x00\x00CR\x02\x00":             "camera raw",
		"FUJIFILMCCD-RAW 0201":                          "camera raw",
		"%PDF-1.7":                                      "a PDF document",
		"<?xml version=\"1.0\"?>\n<!DOCTYPE svg PUBLIC": "a drawing in SVG",
		"<svg xmlns=\"\"/>":                             "a drawing in SVG",
		"<!DOCTYPE html><html>":                         "a web page",
		"#define x_width 16":                            "XBM",
		"PK\x03\x04":                                    "a ZIP archive",
		zipOf("[Content_Types].xml"):                    "a workbook or another office document",
		zipOf("xl/worksheets/sheet1.xml"):               "a workbook, not",
		zipOf("mimetypeapplication/vnd.oasis.opendocument.spreadsheet"): "a workbook, not",
		zipOf("photos/xl/1.jpg"): "a ZIP archive",
		"dear diary":             "a text file",
		"":                       "the file is empty",
		"\x00\x00\x00\x00\x00":   "not an image in a format that is read",
	} {
		if _, err := Decode([]byte(file), Options{Background: White}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.20q: %v, want %q", file, err, want)
		}
	}
}

// FuzzDecode: any content is read or refused, and a header says what is read.
func FuzzDecode(f *testing.F) {
	for name := range stored {
		f.Add(file64(f, name))
	}
	for _, encode := range []func(io.Writer, image.Image) error{png.Encode, bmp.Encode} {
		f.Add(made(f, encode, sample()))
	}
	f.Add(plainText())
	f.Fuzz(func(t *testing.T, b []byte) {
		h, err := ReadHeader(bytes.NewReader(b), int64(len(b)))
		if err != nil || h.Height*h.Width > 1<<20 {
			return
		}
		p, err := Decode(b, Options{Background: White})
		if err == nil && (p.Header != h || len(p.Pixels) != p.Channels*h.Height*h.Width) {
			t.Errorf("%d values in %d channels, header %+v", len(p.Pixels), p.Channels, h)
		}
	})
}

// zipOf returns the beginning of a ZIP archive whose first file has a name.
func zipOf(name string) string { return "PK\x03\x04" + strings.Repeat("\x00", 26) + name }
