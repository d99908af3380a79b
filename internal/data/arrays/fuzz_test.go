package arrays

import (
	"bytes"
	"io"
	"os"
	"strings"
	"testing"

	"convoy/internal/data/dataset"
	"convoy/internal/data/tree"
	"convoy/internal/test/datafiles"
)

// FuzzIDX checks that no input makes the reader fail otherwise than by an error,
// and that what it accepts is all of the input.
func FuzzIDX(f *testing.F) {
	for _, b := range datafiles.TinyIDX() {
		f.Add(b)
		f.Add(datafiles.Gzip(f, b))
		f.Add(b[:len(b)-1])
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		for _, magic := range []uint32{idxImages, idxLabels} {
			dims, content, err := readIDX(fileOf(b), magic, testSpool(t))
			if err != nil {
				continue
			}
			elements, err := io.ReadAll(content)
			if err != nil {
				t.Fatal(err)
			}
			if again := datafiles.IDXBytes(magic, elements, dims...); b[0] == 0 && !bytes.Equal(again, b) {
				t.Errorf("%x reads as dimensions %d and elements %x", b, dims, elements)
			}
		}
	})
}

// FuzzCIFAR checks that what the reader accepts is all of the input.
func FuzzCIFAR(f *testing.F) {
	f.Add(datafiles.CIFAR(1, "\x03", "\x09"))
	f.Add(datafiles.CIFAR(1, "\x00\x63"))
	f.Fuzz(func(t *testing.T, b []byte) {
		for _, form := range []cifarForm{cifar10Form, cifar100Form} {
			got, err := form.parse(fileOf(b))
			if err == nil && got.Len()*form.record() != len(b) {
				t.Errorf("%d bytes read as %d records", len(b), got.Len())
			}
		}
	})
}

func TestPickleErrors(t *testing.T) {
	for name, c := range map[string]struct{ b, want string }{
		"a call":         {"\x80\x02cos\nsystem\n(U\x02lstR.", `wants to call "os.system"`},
		"a call, by 4":   {"\x80\x04\x8c\x02os\x8c\x06system\x93)R.", `wants to call "os.system"`},
		"another object": {"\x80\x02ccollections\nOrderedDict\n)R.", "wants to call"},
		"an instruction": {"\x80\x02\xff.", "instruction 0xff is unknown"},
		"empty":          {"", "damaged"},
		"cut":            {string(datafiles.PublishedPickle[:5000]), "damaged"},
		"no dictionary":  {"K\x01.", "holds no dictionary"},
		"no data":        {"}.", "has no data"},
		"huge string":    {"\x8e\xff\xff\xff\xff\xff\xff\xff\xff.", "damaged"},
		"empty stack":    {"\x87.", "damaged"},
		"unknown memo":   {"h\x05.", "damaged"},
		"other labels":   {strings.Replace(string(datafiles.PublishedPickle), "K\x03K\x09e", "K\x03K\x0ae", 1), "is 10, want 0 to 9"},
		"a label more":   {strings.Replace(string(datafiles.PublishedPickle), "K\x03K\x09e", "K\x03K\x03K\x09e", 1), "2 images and 3 labels"},
		"another shape":  {strings.Replace(string(datafiles.PublishedPickle), "K\x02M\x00\x0c\x86", "K\x04M\x00\x0c\x86", 1), "12288"},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := cifar10Form.unpickled(fileOf([]byte(c.b)), testSpool(t))
			datafiles.CheckError(t, err, []string{c.want})
		})
	}
}

// FuzzPickle checks that no input makes the reader fail otherwise than by an error,
// and that what it accepts are whole records.
func FuzzPickle(f *testing.F) {
	for _, b := range datafiles.Pickles(f) {
		f.Add(b)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		for _, form := range []cifarForm{cifar10Form, cifar100Form} {
			records, err := form.unpickled(fileOf(b), testSpool(t))
			if err == nil && (records.Len() == 0 || records.Image(records.Len()-1, make([]byte, cifarImage)) != nil) {
				t.Errorf("the last of %d records is not whole", records.Len())
			}
		}
	})
}

// FuzzNPY checks that what the reader accepts is as large as its shape says.
func FuzzNPY(f *testing.F) {
	f.Add(datafiles.NPY("|u1", false, []byte("abcdef"), 2, 1, 3))
	f.Add(datafiles.NPY("<f4", true, make([]byte, 24), 2, 3))
	f.Fuzz(func(t *testing.T, b []byte) {
		a, err := readNPY(fileOf(b), testSpool(t))
		if err != nil || a.width() == 0 {
			return
		}
		if pixels, err := a.bytes(testSpool(t)); err == nil && int(pixels.Size()) != a.len() {
			t.Errorf("%d pixels of %v", pixels.Size(), a.shape)
		}
		if labels, err := a.numbers(testSpool(t)); err == nil && len(labels) > a.len() {
			t.Errorf("%d labels of %v", len(labels), a.shape)
		}
	})
}

// FuzzTable checks that no input makes the reader fail otherwise than by an error, and
// that what it accepts are whole images.
func FuzzTable(f *testing.F) {
	f.Add([]byte(datafiles.TableHeader + datafiles.TableOf([]int{0, 1}, datafiles.LabelFirst)))
	f.Add([]byte("1;2;3;4;5\r\n6;7;8;9;0"))
	f.Fuzz(func(t *testing.T, b []byte) {
		dir := datafiles.Write(t, map[string][]byte{"train.csv": b})
		read, err := readTable(t.Context(), os.DirFS(dir), "train.csv", testSpool(t))
		if n := len(read.numbers); err == nil && n > 0 && (len(read.pixels.order) != read.size || read.pixels.image(n-1, make([]byte, read.size)) != nil) {
			t.Errorf("the last of %d images of %d is not whole", n, read.size)
		}
	})
}

func testSpool(t *testing.T) *tree.Spool {
	return tree.NewSpool(t.Context(), dataset.Options{Begin: func(string, int) func(int) { return func(int) {} }})
}

func fileOf(b []byte) *io.SectionReader {
	return io.NewSectionReader(bytes.NewReader(b), 0, int64(len(b)))
}
