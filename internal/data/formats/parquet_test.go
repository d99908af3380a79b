package formats_test

import (
	"bytes"
	"encoding/binary"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"convoy/internal/data/parquet"
	"convoy/internal/test/datafiles"
	"convoy/internal/test/skip"
	"convoy/internal/test/testenv"
)

func parquetFile(t testing.TB, name string) []byte {
	t.Helper()
	b, err := os.ReadFile(filepath.Join("testdata", "parquet", name+".parquet"))
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// readAll returns each column as its heading and cells, and the number of images.
func readAll(t testing.TB, b []byte) (columns []string, images int, err error) {
	content := io.NewSectionReader(bytes.NewReader(b), 0, int64(len(b)))
	table, found, err := parquet.Read(t.Context(), content)
	if err != nil {
		return nil, 0, err
	}
	for _, c := range table.Columns {
		cells := []string{c.Heading + ":"}
		for row := range table.Lines {
			cells = append(cells, c.Cell(row))
		}
		columns = append(columns, strings.TrimSpace(strings.Join(cells, " ")))
	}
	for _, c := range found {
		err = parquet.Images(t.Context(), content, c.Number, func(_ int, image []byte) error {
			if bytes.HasPrefix(image, []byte("\x89PNG")) {
				images++
			}
			return nil
		})
	}
	return columns, images, err
}

var codecs = []string{"none", "snappy", "gzip", "zstd", "brotli", "lz4"}

func TestParquetRead(t *testing.T) {
	type result struct {
		columns []string
		images  int
	}
	cases := map[string]result{
		"first":   {[]string{`label: ["dog"] ["cat"] ["dog"] ["cat"]`, "image: 0.png 1.png 2.png 3.png"}, 4},
		"fixed":   {[]string{"name: a b c", "raw: ab cd <null>", "mass: 1.5 -0.0999755859375 <null>", `sizes: ["2048","0.25"] [] <null>`, "id: " + strings.Repeat("ff", 16) + " <null> <null>"}, 0},
		"hidden":  {[]string{"label: <null> <null> <null> <null>", "image: 8.png 9.png 10.png 11.png"}, 4},
		"several": {[]string{`labels: ["dog","cat"] [] <null> ["tench, Tinca"] ["cat"]`, "image: 0.png 1.png 2.png 3.png 4.png"}, 5},
	}
	for _, codec := range codecs {
		cases[codec] = result{[]string{"jpg:", "kind:" + strings.Repeat(" dog cat", 4), "embedding:"}, 8}
	}
	for name, want := range cases {
		columns, images, err := readAll(t, parquetFile(t, name))
		if err != nil || !slices.Equal(columns, want.columns) || images != want.images {
			t.Errorf("%s: %q, %d images, %v; want %v", name, columns, images, err, want)
		}
	}
}

// TestOlderWriters changes two files into what other libraries write.
func TestOlderWriters(t *testing.T) {
	empty := parquetFile(t, "nulls")
	empty[bytes.IndexByte(empty, 0x12)] = 0x11 // the first page says that its 0 bytes of values are compressed
	if columns, _, err := readAll(t, empty); err != nil || !slices.Equal(columns, []string{"note: <null> <null> a"}) {
		t.Errorf("an empty page: %q, %v", columns, err)
	}
	_, _, err := readAll(t, bytes.ReplaceAll(parquetFile(t, "lz4"), []byte("jpg\x15\x0e"), []byte("jpg\x15\x0a")))
	if err == nil || strings.Contains(err.Error(), "damaged") || !strings.Contains(err.Error(), "LZ4") {
		t.Errorf("Hadoop's LZ4: %v", err)
	}
}

func TestNotWhole(t *testing.T) {
	whole := parquetFile(t, "first")
	list := []byte("\x15\x02\x19\xfc\xff\xff\xff\xff\x07") // a schema of 2³¹ elements
	for want, b := range map[string][]byte{
		"git lfs pull":       []byte("version https://git-lfs.github.com/spec/v1\noid sha256:4d7a\nsize 12345\n"),
		"not a Parquet file": nil,
		"is cut off":         whole[:len(whole)-1],
		"is encrypted":       []byte("PARE"),
		"footer claims":      []byte("PAR1\xff\xff\xff\x7fPAR1"),
		"is damaged":         slices.Concat([]byte("PAR1"), list, binary.LittleEndian.AppendUint32(nil, uint32(len(list))), []byte("PAR1")),
	} {
		_, _, err := readAll(t, b)
		datafiles.CheckError(t, err, []string{want})
	}
}

// checkSmall reads any bytes, and fails if that takes much memory.
func checkSmall(t *testing.T, b []byte) {
	var err error
	if n := testenv.AllocatedBytes(func() { _, _, err = readAll(t, b) }); n > 128<<20 {
		t.Errorf("%d bytes were allocated for a file of %d: %v", n, len(b), err)
	}
}

// TestParquetDamage writes the largest numbers over every place of a file.
func TestParquetDamage(t *testing.T) {
	skip.Long(t)
	for _, codec := range []string{"none", "snappy", "zstd", "lz4"} {
		whole := parquetFile(t, codec)
		for at := range whole {
			b := slices.Clone(whole)
			copy(b[at:], "\xfe\xff\xff\xff\x07")
			checkSmall(t, b)
		}
	}
}

func FuzzParquetRead(f *testing.F) {
	for _, name := range append([]string{"first", "several", "paths"}, codecs...) {
		f.Add(parquetFile(f, name))
	}
	f.Fuzz(checkSmall)
}
