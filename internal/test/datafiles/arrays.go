package datafiles

import (
	"bytes"
	"compress/gzip"
	"embed"
	"encoding/binary"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"strings"
	"testing"
)

// IDXImages and IDXLabels are the magic numbers of IDX files.
const IDXImages, IDXLabels = 0x0803, 0x0801

// IDXBytes returns an IDX file of uint8 elements.
func IDXBytes(magic uint32, elements []byte, dims ...int) []byte {
	b := binary.BigEndian.AppendUint32(nil, magic)
	for _, d := range dims {
		b = binary.BigEndian.AppendUint32(b, uint32(d))
	}
	return append(b, elements...)
}

// TinyIDX is a set of three training and two test images of 2×3 pixels.
func TinyIDX() map[string][]byte {
	return map[string][]byte{
		"train-images-idx3-ubyte": IDXBytes(IDXImages, []byte("abcdefghijklmnopqr"), 3, 2, 3),
		"train-labels-idx1-ubyte": IDXBytes(IDXLabels, []byte{7, 0, 9}, 3),
		"t10k-images-idx3-ubyte":  IDXBytes(IDXImages, []byte("ABCDEFGHIJKL"), 2, 2, 3),
		"t10k-labels-idx1-ubyte":  IDXBytes(IDXLabels, []byte{1, 2}, 2),
	}
}

// NPY is an array's file, as numpy writes it.
func NPY(kind string, fortran bool, data []byte, shape ...int) []byte {
	sides := ""
	for _, n := range shape {
		sides += fmt.Sprintf("%d, ", n)
	}
	order := map[bool]string{true: "True", false: "False"}[fortran]
	head := fmt.Sprintf("{'descr': '%s', 'fortran_order': %s, 'shape': (%s), }", kind, order, strings.TrimSuffix(sides, " "))
	head += strings.Repeat(" ", 63-(10+len(head))%64) + "\n"
	b := binary.LittleEndian.AppendUint16([]byte("\x93NUMPY\x01\x00"), uint16(len(head)))
	return append(append(b, head...), data...)
}

// Cell is the pixel at a place of an image, alike to its neighbours.
func Cell(image, row, column, channel int) int { return 100*channel + 8*row + 2*column + image }

// rowOf is image i of 8×8 grey pixels as a table has it.
func rowOf(i int) (row []string) {
	for at := range 64 {
		row = append(row, fmt.Sprint(Cell(i, at/8, at%8, 0)))
	}
	return row
}

// TableOf is a table of the images whose labels are given; change may edit a row.
func TableOf(labels []int, change func(i int, label string, pixels []string) []string) string {
	var b strings.Builder
	for i, label := range labels {
		b.WriteString(strings.Join(change(i, fmt.Sprint(label), rowOf(i)), ",") + "\n")
	}
	return b.String()
}

// LabelFirst is a change for TableOf that puts the label before the pixels.
func LabelFirst(_ int, label string, pixels []string) []string {
	return append([]string{label}, pixels...)
}

// TableHeader is the first line of a table with LabelFirst.
var TableHeader = func() string {
	names := []string{"label"}
	for i := range 64 {
		names = append(names, fmt.Sprintf("pixel%d", i))
	}
	return strings.Join(names, ",") + "\n"
}()

//go:embed testdata/*.gz
var pickles embed.FS

// Pickles returns files that numpy 2.4 wrote by each protocol: two images of the
// values 1 and 2, with the labels 3 and 9, coarse 0 and 19, fine 99 and 4.
func Pickles(t testing.TB) map[string][]byte {
	t.Helper()
	files, err := fs.Glob(pickles, "testdata/cifar-protocol*.gz")
	if err != nil || len(files) != 6 {
		t.Fatalf("%v, %v", files, err)
	}
	found := map[string][]byte{"publisher": PublishedPickle}
	for _, path := range files {
		b, err := pickles.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		r, err := gzip.NewReader(bytes.NewReader(b))
		if err != nil {
			t.Fatal(err)
		}
		if found[filepath.Base(path)], err = io.ReadAll(r); err != nil {
			t.Fatal(err)
		}
	}
	return found
}

// PublishedPickle is the same as Python 2 wrote it, as the publisher's files are: strings of
// bytes, numbers appended to a list, the array's old names.
var PublishedPickle = []byte("\x80\x02}q\x01(U\x06labelsq\x02]q\x03(K\x03K\x09eU\x0dcoarse_labels]q\x04(K\x00K\x13eU\x0bfine_labels]q\x05K\x63aK\x04a" +
	"U\x04dataq\x06cnumpy.core.multiarray\n_reconstruct\nq\x07cnumpy\nndarray\nq\x08K\x00\x85U\x01b\x87Rq\x09" +
	"(K\x01K\x02M\x00\x0c\x86cnumpy\ndtype\nq\x0aU\x02u1K\x00K\x01\x87Rq\x0b(K\x03U\x01|NNNJ\xff\xff\xff\xffJ\xff\xff\xff\xffK\x00tb\x89" +
	"T\x00\x18\x00\x00" + strings.Repeat("\x01", CIFARImage) + strings.Repeat("\x02", CIFARImage) + "tbu.")
