// Package datafiles has the files and checks that the tests of the packages in data share.
package datafiles

import (
	"bytes"
	"compress/gzip"
	"image"
	"image/color"
	"image/png"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"convoy/internal/numeric/rng"
	"convoy/internal/test/testenv"
)

// CIFARImage is the size of an image of CIFAR in bytes.
const CIFARImage = 3 * 32 * 32

// split is data.Split. The tests inside package data could not import a package that imports it.
type split interface {
	Len() int
	Example(i int, pixels []byte) int
}

// Write writes files into a folder, below folders of their own. It skips the test if the file
// system would merge two of the names.
func Write(t testing.TB, files map[string][]byte) (dir string) {
	t.Helper()
	testenv.SkipIfNamesMerge(t, slices.Collect(maps.Keys(files)))
	dir = t.TempDir()
	for name, b := range files {
		path := filepath.Join(dir, name)
		must(t, os.MkdirAll(filepath.Dir(path), 0o755))
		must(t, os.WriteFile(path, b, 0o644))
	}
	return dir
}

func Gzip(t testing.TB, b []byte) []byte {
	t.Helper()
	var out bytes.Buffer
	w := gzip.NewWriter(&out)
	_, err := w.Write(b)
	must(t, err)
	must(t, w.Close())
	return out.Bytes()
}

// PNG is a PNG of m.
func PNG(t testing.TB, m image.Image) []byte {
	t.Helper()
	var b bytes.Buffer
	must(t, encoder.Encode(&b, m))
	return b.Bytes()
}

// Grey is a PNG of height × width pixels of one value.
func Grey(t testing.TB, height, width int, value byte) []byte {
	m := image.NewGray(image.Rect(0, 0, width, height))
	for i := range m.Pix {
		m.Pix[i] = value
	}
	return PNG(t, m)
}

// Colour is a PNG of one pixel.
func Colour(t testing.TB, c color.NRGBA) []byte {
	m := image.NewNRGBA(image.Rect(0, 0, 1, 1))
	m.SetNRGBA(0, 0, c)
	return PNG(t, m)
}

// TwoClasses is a folder with both splits; the pixels tell the file.
func TwoClasses(t testing.TB) map[string][]byte {
	return map[string][]byte{
		"train/cat/b.png": Grey(t, 2, 3, 2), "train/cat/a.png": Grey(t, 2, 3, 1), "train/cat/B.PNG": Grey(t, 2, 3, 0),
		"train/dog/a.png": Grey(t, 2, 3, 3), "test/dog/a.png": Grey(t, 2, 3, 5), "test/cat/a.png": Grey(t, 2, 3, 4),
		"train/cat/.hidden": []byte("no image"), "README": []byte("no image"), ".git/x": []byte("no image"),
	}
}

// CIFAR is a record for each pair of labels, its pixels counted from first.
func CIFAR(first byte, labels ...string) []byte {
	var b []byte
	for i, l := range labels {
		b = append(b, l...)
		b = append(b, bytes.Repeat([]byte{first + byte(i)}, CIFARImage)...)
	}
	return b
}

func TinyCIFAR10() map[string][]byte {
	return map[string][]byte{
		"data_batch_1.bin": CIFAR(1, "\x03", "\x09"), "data_batch_2.bin": CIFAR(3, "\x00"), "data_batch_3.bin": CIFAR(4, "\x00"),
		"data_batch_4.bin": CIFAR(5, "\x00"), "data_batch_5.bin": CIFAR(6, "\x01"), "test_batch.bin": CIFAR(7, "\x02"),
	}
}

func Noise(n int) []byte {
	pixels, s := make([]byte, n), rng.At(3, rng.Digits, 0, 0)
	for i := range pixels {
		pixels[i] = byte(s.Uint32())
	}
	return pixels
}

// CheckError checks that err is there and says what is wanted.
func CheckError(t *testing.T, err error, want []string) {
	t.Helper()
	if err == nil {
		t.Fatal("no error")
	}
	for _, w := range want {
		if !strings.Contains(err.Error(), w) {
			t.Errorf("error %q does not say %q", err, w)
		}
	}
}

func SameExamples(t *testing.T, a, b split, size int) {
	t.Helper()
	if a.Len() != b.Len() {
		t.Fatalf("%d examples against %d", a.Len(), b.Len())
	}
	pa, pb := make([]byte, size), make([]byte, size)
	for i := range a.Len() {
		if la, lb := a.Example(i, pa), b.Example(i, pb); la != lb || !bytes.Equal(pa, pb) {
			t.Errorf("example %d differs: labels %d and %d", i, la, lb)
		}
	}
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// encoder reuses its compressors. Each has a megabyte of tables, which costs more than a small image.
var encoder = png.Encoder{BufferPool: new(compressors)}

type compressors struct{ pool sync.Pool }

func (c *compressors) Get() *png.EncoderBuffer {
	b, _ := c.pool.Get().(*png.EncoderBuffer) // nil asks for a new one
	return b
}

func (c *compressors) Put(b *png.EncoderBuffer) { c.pool.Put(b) }
