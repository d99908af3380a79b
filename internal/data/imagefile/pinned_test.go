package imagefile

import (
	"fmt"
	"go/parser"
	"go/token"
	"hash/crc32"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestPixelsArePinned fails if a new Go, or a new library, changes pixels that reach the digests of sets.
func TestPixelsArePinned(t *testing.T) {
	for name, want := range map[string]string{
		"420.jpg":         "262dcacf",
		"422.jpg":         "6af5070d",
		"444.jpg":         "0c6ea4ca",
		"cmyk.jpg":        "7040c68e",
		"grey.jpg":        "c212e2bd",
		"jpeg.tif":        "44b3979a",
		"lossy.webp":      "6156e516",
		"palette.gif":     "70660cbc",
		"palette.png":     "c702333f",
		"progressive.jpg": "262dcacf",
		"rgb.jpg":         "7040c68e",
	} {
		content, err := os.ReadFile(filepath.Join("testdata", "pinned", name))
		if err != nil {
			t.Fatal(err)
		}
		m, err := Decode(content, Options{Background: White})
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if got := fmt.Sprintf("%08x", crc32.ChecksumIEEE(m.Pixels)); got != want {
			t.Errorf("%s has the checksum %s, want %s", name, got, want)
		}
	}
}

// TestNoReaderUsesLossyCodeOfGo keeps out the packages whose results Go's releases may change.
func TestNoReaderUsesLossyCodeOfGo(t *testing.T) {
	files, _ := filepath.Glob("../*/*.go") // the pattern is valid
	for _, path := range files {
		if strings.HasSuffix(path, "_test.go") || strings.Contains(path, "glyphgen") { // whose output is committed
			continue
		}
		f, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.ImportsOnly)
		if err != nil {
			t.Fatal(err)
		}
		for _, i := range f.Imports {
			if i.Path.Value == `"image/jpeg"` || i.Path.Value == `"image/draw"` {
				t.Errorf("%s imports %s", path, i.Path.Value)
			}
		}
	}
}
