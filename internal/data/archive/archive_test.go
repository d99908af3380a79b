package archive

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"

	"convoy/internal/test/datafiles"
)

// memory is a Spool with room for files of this many bytes.
type memory int64

func (m memory) Room(size int64) error {
	if size > int64(m) {
		return errors.New("no room")
	}
	return nil
}

func (memory) Keep(r io.Reader) (*io.SectionReader, error) {
	b, err := io.ReadAll(r)
	return fileOf(b), err
}

func fileOf(b []byte) *io.SectionReader {
	return io.NewSectionReader(bytes.NewReader(b), 0, int64(len(b)))
}

func open(t testing.TB, b []byte) (*Archive, error) {
	return (&Opener{Spool: memory(1 << 20)}).Open(t.Context(), fileOf(b), false)
}

// unpacked returns the files of an archive by their paths, and its notes.
func unpacked(t testing.TB, b []byte) (files map[string]string, notes string, err error) {
	a, err := open(t, b)
	if err != nil {
		return nil, "", err
	}
	files = map[string]string{}
	err = fs.WalkDir(a, ".", func(name string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		f, err := a.Open(name)
		if err != nil {
			return err
		}
		start, err := io.ReadAll(io.LimitReader(f, 1<<20))
		if err := errors.Join(err, f.Close()); err != nil {
			return err
		}
		whole, err := a.Content(name)
		if err != nil {
			return err
		}
		if again, err := io.ReadAll(io.LimitReader(whole, 1<<20)); err != nil || !bytes.Equal(again, start) {
			t.Errorf("%s differs between Open and Content: %v", name, err)
		}
		files[name] = string(start)
		return nil
	})
	return files, strings.Join(a.Notes.Lines(), "\n"), err
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// zipOf stores names and contents in turn. change may edit each header.
func zipOf(t testing.TB, change func(h *zip.FileHeader), files ...string) []byte {
	var b bytes.Buffer
	w := zip.NewWriter(&b)
	for f := range slices.Chunk(files, 2) {
		size := uint64(len(f[1]))
		h := &zip.FileHeader{Name: f[0], CRC32: crc32.ChecksumIEEE([]byte(f[1])), CompressedSize64: size, UncompressedSize64: size}
		if change != nil {
			change(h)
		}
		to, err := w.CreateRaw(h)
		must(t, err)
		_, err = io.WriteString(to, f[1])
		must(t, err)
	}
	must(t, w.Close())
	return b.Bytes()
}

// tarOf has a file d/a, and then entries without content. It is cut off after one with a size.
func tarOf(t testing.TB, more ...tar.Header) []byte {
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	must(t, w.WriteHeader(&tar.Header{Name: "d/a", Size: 3}))
	_, err := io.WriteString(w, "one")
	must(t, err)
	for _, h := range more {
		if must(t, w.WriteHeader(&h)); h.Size > 0 {
			return b.Bytes()
		}
	}
	must(t, w.Close())
	return b.Bytes()
}

func link(kind byte, name, to string) tar.Header {
	return tar.Header{Typeflag: kind, Name: name, Linkname: to}
}

// TestOtherPrograms reads what GNU tar and Python wrote.
func TestOtherPrograms(t *testing.T) {
	for _, name := range []string{"set.tar.bz2", "set.tar.xz", "sparse.tar", "zip64-bzip2.zip"} {
		b, err := os.ReadFile(filepath.Join("testdata", name))
		must(t, err)
		got, _, err := unpacked(t, b)
		if err != nil || !maps.Equal(got, map[string]string{"d/a": "one", "d/b": "two", "d/hole": strings.Repeat("\x00", 20000) + "x"}) {
			t.Errorf("%s: %d files, %v", name, len(got), err)
		}
	}
}

type readable struct {
	archive []byte
	files   []string // each holds "one"
	note    string
}

func readables(t testing.TB) map[string]readable {
	z, err := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithEncoderLevel(zstd.SpeedFastest))
	must(t, err)
	unicodePath := func(h *zip.FileHeader) {
		h.Extra = append(binary.LittleEndian.AppendUint32([]byte{0x75, 0x70, 8, 0, 1}, crc32.ChecksumIEEE([]byte(h.Name))), "猫"...)
	}
	linkB := func(h *zip.FileHeader) {
		if h.Name == "b" {
			h.SetMode(fs.ModeSymlink)
		}
	}
	plain, a := tarOf(t), []string{"d/a"}
	return map[string]readable{
		"backslashes":    {zipOf(t, nil, `d\`, "", `d\a`, "one"), a, ""},
		"odd paths":      {zipOf(t, nil, "./a", "one", "/b", "one", "../../c", "one", "d//e", "one"), []string{"a", "b", "c", "d/e"}, ""},
		"repeated":       {zipOf(t, nil, "d/a", "old", "./d/a", "one"), a, "replace 1 of the same name, such as d/a"},
		"UTF-8":          {zipOf(t, nil, "Bär", "one"), []string{"Bär"}, ""},
		"code page 437":  {zipOf(t, nil, "B\x84r", "one"), []string{"Bär"}, "code page 437"},
		"Unicode field":  {zipOf(t, unicodePath, "\x94\x4c", "one"), []string{"猫"}, ""},
		"link in a ZIP":  {zipOf(t, linkB, "b", "d/a", "d/a", "one"), []string{"b", "d/a"}, ""},
		"links in a tar": {tarOf(t, link(tar.TypeLink, "b\xff", "./d/a"), link(tar.TypeSymlink, "e/c", "../d/a")), []string{"b\xff", "d/a", "e/c"}, ""},
		"gzip twice":     {datafiles.Gzip(t, datafiles.Gzip(t, plain)), a, ""},
		"padded gzip":    {append(datafiles.Gzip(t, plain), make([]byte, 100)...), a, ""},
		"zstd":           {z.EncodeAll(plain, nil), a, ""},
		"joined":         {slices.Concat(plain, plain), a, "follows the end"},
	}
}

func TestNamesAndLinks(t *testing.T) {
	for name, c := range readables(t) {
		want := map[string]string{}
		for _, f := range c.files {
			want[f] = "one"
		}
		got, notes, err := unpacked(t, c.archive)
		if err != nil || !maps.Equal(got, want) || !strings.Contains(notes, c.note) || c.note == "" && notes != "" {
			t.Errorf("%s: %q, notes %q, %v", name, got, notes, err)
		}
	}
}

func TestRefusals(t *testing.T) {
	one := func(change func(h *zip.FileHeader)) []byte { return zipOf(t, change, "a", "one") }
	wrongSum := datafiles.Gzip(t, tarOf(t))
	wrongSum[len(wrongSum)-5]++
	for _, c := range []struct {
		archive []byte
		want    string
	}{
		{one(func(h *zip.FileHeader) { h.Flags = flagEncrypted }), "is encrypted"},
		{one(func(h *zip.FileHeader) { h.Method = 9 }), "Deflate64"},
		{one(func(h *zip.FileHeader) { h.CRC32++ }), "checksum error"},
		{one(func(h *zip.FileHeader) { h.UncompressedSize64-- }), "is damaged"},
		{one(func(h *zip.FileHeader) { h.UncompressedSize64++ }), "is cut off"},
		{one(func(h *zip.FileHeader) { h.UncompressedSize64 = freeBytes + 1 }), "200 times"},
		{one(func(h *zip.FileHeader) { h.UncompressedSize64 = 1 << 63 }), "has more than 64 GiB"},
		{zipOf(t, nil, "a", "", "a/b", ""), "both a file and a folder"},
		{zipOf(t, nil, "a/b", "", "a", ""), "both a file and a folder"},
		{zipOf(t, nil, strings.Repeat("a/", maxName), ""), "more than 4096 bytes"},
		{datafiles.Gzip(t, tarOf(t, tar.Header{Name: "b", Size: 1 << 30})), "200 times"},
		{datafiles.Gzip(t, tarOf(t, tar.Header{Name: "b", Size: 1 << 21})), "no room"},
		{tarOf(t, link(tar.TypeLink, "b", "c")), "hard link"},
		{tarOf(t, link(tar.TypeSymlink, "b", "/d/a")), "leads out"},
		{tarOf(t, link(tar.TypeSymlink, "b", "b")), "circle"},
		{wrongSum, "invalid checksum"},
		{datafiles.Gzip(t, datafiles.Noise(2000)), "holds no tar"},
		{[]byte("<html>"), "neither a ZIP nor a tar"},
		{nil, "neither a ZIP nor a tar"},
	} {
		_, _, err := unpacked(t, c.archive)
		datafiles.CheckError(t, err, []string{c.want})
	}
}

// TestSharedLimits: archives in archives cannot multiply the limits.
func TestSharedLimits(t *testing.T) {
	half := zipOf(t, func(h *zip.FileHeader) { h.UncompressedSize64 = freeBytes/2 + 1 }, "a", "")
	var o Opener
	_, err := o.Open(t.Context(), fileOf(half), false)
	must(t, err)
	_, err = o.Open(t.Context(), fileOf(half), true)
	datafiles.CheckError(t, err, []string{"200 times"})
	_, err = (&Opener{entries: maxEntries}).Open(t.Context(), fileOf(tarOf(t)), false)
	datafiles.CheckError(t, err, []string{"more than 10000000 files"})
}

func TestInterrupted(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	for _, b := range [][]byte{tarOf(t), zipOf(t, nil, "a", "one")} {
		if _, err := new(Opener).Open(ctx, fileOf(b), false); !errors.Is(err, context.Canceled) || errors.Is(err, ErrDamaged) {
			t.Error(err)
		}
	}
}

// TestCutOff: no beginning of an archive passes for the whole, not even between two files.
func TestCutOff(t *testing.T) {
	plain := tarOf(t, tar.Header{Name: "b"})
	for step, b := range map[int][]byte{64: plain, 1: datafiles.Gzip(t, plain), 2: zipOf(t, nil, "a", "one")} {
		for n := 0; n < len(b); n += step {
			if _, _, err := unpacked(t, b[:n]); !errors.Is(err, ErrDamaged) {
				t.Errorf("%d of %d bytes: %v", n, len(b), err)
			}
		}
	}
}

func TestReadBackwards(t *testing.T) {
	want := datafiles.Noise(2 * maxStarts)
	a, err := open(t, zipOf(t, nil, "a", string(want)))
	must(t, err)
	f, err := a.Open("a")
	must(t, err)
	got := make([]byte, len(want))
	for i := range slices.Backward(got) {
		_, err := f.(io.ReaderAt).ReadAt(got[i:i+1], int64(i))
		must(t, err)
	}
	if must(t, f.Close()); !bytes.Equal(got, want) {
		t.Errorf("%x, want %x", got, want)
	}
}

// FuzzOpen checks that no input fails otherwise than by an error, that both ways to a file
// agree, and that no name leads out of the archive.
func FuzzOpen(f *testing.F) {
	for _, c := range readables(f) {
		f.Add(c.archive)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		files, _, _ := unpacked(t, b)
		for name := range files {
			if !fs.ValidPath(strings.ToValidUTF8(name, "?")) {
				t.Errorf("a file is called %q", name)
			}
		}
	})
}
