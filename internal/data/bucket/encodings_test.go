package bucket

import (
	"bytes"
	"compress/gzip"
	"compress/zlib"
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/andybalholm/brotli"
	"github.com/klauspost/compress/zstd"

	"convoy/internal/test/datafiles"
	"convoy/internal/test/s3test"
)

// readFile reads as many bytes as the open file says that it has.
func readFile(t *testing.T, files *Files, key string) ([]byte, error) {
	t.Helper()
	path, err := Path("s3://sets/" + key)
	if err != nil {
		t.Fatal(err)
	}
	f, err := files.Open(path)
	if err != nil {
		return nil, err
	}
	info, err := f.Stat()
	if err != nil {
		t.Fatal(err)
	}
	return io.ReadAll(io.NewSectionReader(f.(io.ReaderAt), 0, info.Size()))
}

func TestContentEncodingIsUndone(t *testing.T) {
	s, table := s3test.Start(t), []byte(strings.Repeat("cat.png,cat\n", 100))
	want := map[string][]byte{"table.csv": table, "tiny.txt": []byte("1"), "large.npy": datafiles.Noise(blockBytes + 5), "zeros.npy": make([]byte, 2*blockBytes)}
	for name, content := range want {
		s.PutGzipped("google/"+name, content)
		s.PutEncoded("amazon/"+name, datafiles.Gzip(t, content), "gzip")
	}
	want["mislabelled.csv"], want["table.csv.gz"] = table, datafiles.Gzip(t, table)
	s.PutGzipped("google/table.csv.gz", table)
	s.PutEncoded("amazon/table.csv.gz", want["table.csv.gz"], "gzip")
	s.PutEncoded("google/mislabelled.csv", table, "gzip")
	s.PutEncoded("amazon/mislabelled.csv", table, "gzip")

	files := New(t.Context(), 8*blockBytes, t.TempDir())
	defer func() { _ = files.Close() }() // nothing was written
	top, _ := Path("s3://sets/amazon")
	if _, err := files.ReadDir(top); err != nil { // the other objects are found one by one
		t.Fatal(err)
	}
	for name, content := range want {
		for _, key := range []string{"google/" + name, "amazon/" + name, "amazon/" + name} {
			if got, err := readFile(t, files, key); err != nil || !bytes.Equal(got, content) {
				t.Errorf("%s has %d bytes, want %d, or other ones: %v", key, len(got), len(content), err)
			}
		}
	}
}

func TestOtherEncodings(t *testing.T) {
	s, table := s3test.Start(t), []byte("cat.png,cat\n")
	files := New(t.Context(), blockBytes, "")
	defer func() { _ = files.Close() }() // nothing was written
	var packed bytes.Buffer
	z, err := zstd.NewWriter(&packed, zstd.WithEncoderConcurrency(1))
	if err != nil {
		t.Fatal(err)
	}
	for encoding, w := range map[string]io.WriteCloser{
		"deflate": zlib.NewWriter(&packed), "br": brotli.NewWriter(&packed), "zstd": z, "aws-chunked, X-Gzip": gzip.NewWriter(&packed),
	} {
		packed.Reset()
		if _, err := w.Write(table); errors.Join(err, w.Close()) != nil {
			t.Fatalf("cannot write %s", encoding)
		}
		for key, stored := range map[string][]byte{encoding + " packed": packed.Bytes(), encoding + " mislabelled": table} {
			s.PutEncoded(key, stored, encoding)
			if got, err := readFile(t, files, key); err != nil || !bytes.Equal(got, table) {
				t.Errorf("%s has %q, %v", key, got, err)
			}
		}
	}
}

func TestContentEncodingThatCannotBeUndone(t *testing.T) {
	s, packed := s3test.Start(t), datafiles.Gzip(t, datafiles.Noise(100))
	s.PutEncoded("cut", packed[:len(packed)-4], "gzip")
	s.PutGzipped("large", make([]byte, blockBytes+1))
	for key, want := range map[string]string{"cut": "upload it again", "large": "no room"} {
		files := New(t.Context(), blockBytes, "")
		if _, err := readFile(t, files, key); err == nil || !strings.Contains(err.Error(), want) || files.Err() == nil {
			t.Errorf("%s: got %v, want %q", key, err, want)
		}
		if err := files.Close(); err != nil {
			t.Error(err)
		}
	}
}
