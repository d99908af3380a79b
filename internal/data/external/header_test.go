package external

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"convoy/internal/data/imagefile"
	"convoy/internal/test/fakeconverter"
)

// samples returns the files that testdata/make.py has written, by name.
func samples(t testing.TB) map[string][]byte {
	paths, err := filepath.Glob("testdata/*.[ahj]*")
	if err != nil || len(paths) < 30 {
		t.Fatal(paths, err)
	}
	files := map[string][]byte{}
	for _, path := range paths {
		if files[filepath.Base(path)], err = os.ReadFile(path); err != nil {
			t.Fatal(err)
		}
	}
	return files
}

func headerOf(file []byte) (Header, error) {
	return ReadHeader(bytes.NewReader(file), int64(len(file)))
}

func TestHeaders(t *testing.T) {
	formats := map[string]string{"heic": imagefile.HEIC, "avif": imagefile.AVIF, "jxl": imagefile.JPEGXL, "jp2": imagefile.JPEG2000, "j2k": imagefile.JPEG2000}
	for name, file := range samples(t) {
		kind, ending, _ := strings.Cut(name, ".")
		bits := max(8, map[string]int{"grey12": 12, "grey16": 16}[kind])
		lost := map[string]imagefile.Loss{"pages": imagefile.LostPages, "frames": imagefile.LostFrames}[kind]
		h, err := headerOf(file)
		if err != nil || h.Header != (imagefile.Header{Format: formats[ending], Height: 32, Width: 48, Depth: imagefile.Integers(bits, false)}) || h.Lost != lost {
			t.Errorf("%s: %+v, %v", name, h, err)
		}
		if h.Grey != strings.HasPrefix(kind, "grey") || kind != "frames" && ending != "jp2" && h.alpha != (kind == "alpha") {
			t.Errorf("%s: grey %v, alpha %v", name, h.Grey, h.alpha)
		}
	}
}

// A bare codestream of JPEG XL has no length, so only its converter finds that it is truncated.
func TestTruncatedFilesNeedNoConverter(t *testing.T) {
	for name, file := range samples(t) {
		if bytes.HasPrefix(file, []byte("\xff\x0a")) {
			file = file[:4]
		}
		for _, cut := range [][]byte{file[:len(file)-1], file[:min(len(file)-1, 100)]} {
			if _, err := headerOf(cut); err == nil || !strings.Contains(err.Error(), "ends too early") {
				t.Errorf("%d bytes of %s: %v", len(cut), name, err)
			}
		}
	}
}

func TestLargeImagesNeedNoConverter(t *testing.T) {
	codestream := samples(t)["plain.j2k"]
	copy(codestream[8:], "\x00\x01\x00\x00")
	for _, file := range [][]byte{fakeconverter.HEIC(3, 16000, 16000, ""), fakeconverter.HEIC(3, 1, 1<<20, ""), codestream, []byte("\xff\x0a\xfe\xff\xff\xff\x13")} {
		if _, err := headerOf(file); err == nil || !strings.Contains(err.Error(), "make it smaller") {
			t.Errorf("%.20q: %v", file, err)
		}
	}
}

func FuzzReadHeader(f *testing.F) {
	f.Add(linked("auxl531", "cdsc413", "dimg312"))
	for _, file := range samples(f) {
		f.Add(file)
	}
	f.Fuzz(func(t *testing.T, file []byte) {
		h, err := headerOf(file)
		if err != nil {
			return
		}
		if err := checkSize(int64(h.Height), int64(h.Width)); err != nil {
			t.Error(err)
		}
		for _, edit := range slices.Concat(h.edits, h.relinks) {
			if edit.at < 0 || edit.at+int64(len(edit.with)) > int64(len(file)) {
				t.Errorf("%+v lies outside of %d bytes", edit, len(file))
			}
		}
	})
}
