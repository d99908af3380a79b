package data

import (
	"bytes"
	"compress/gzip"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// pickles returns files that numpy 2.4 wrote by each protocol: two pictures of the
// values 1 and 2, with the labels 3 and 9, coarse 0 and 19, fine 99 and 4.
func pickles(t testing.TB) map[string][]byte {
	t.Helper()
	files, err := filepath.Glob("testdata/cifar-protocol*.gz")
	if err != nil || len(files) != 6 {
		t.Fatalf("%v, %v", files, err)
	}
	found := map[string][]byte{"publisher": published}
	for _, path := range files {
		b, err := os.ReadFile(path)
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

// published is the same as Python 2 wrote it, as the publisher's files are: strings of
// bytes, numbers appended to a list, the array's old names.
var published = []byte("\x80\x02}q\x01(U\x06labelsq\x02]q\x03(K\x03K\x09eU\x0dcoarse_labels]q\x04(K\x00K\x13eU\x0bfine_labels]q\x05K\x63aK\x04a" +
	"U\x04dataq\x06cnumpy.core.multiarray\n_reconstruct\nq\x07cnumpy\nndarray\nq\x08K\x00\x85U\x01b\x87Rq\x09" +
	"(K\x01K\x02M\x00\x0c\x86cnumpy\ndtype\nq\x0aU\x02u1K\x00K\x01\x87Rq\x0b(K\x03U\x01|NNNJ\xff\xff\xff\xffJ\xff\xff\xff\xffK\x00tb\x89" +
	"T\x00\x18\x00\x00" + strings.Repeat("\x01", cifarImage) + strings.Repeat("\x02", cifarImage) + "tbu.")

func TestCIFARPython(t *testing.T) {
	binary := map[string][]byte{"test_batch.bin": cifarFile(1, "\x03", "\x09")}
	for _, n := range "12345" {
		binary["data_batch_"+string(n)+".bin"] = binary["test_batch.bin"]
	}
	want10, err := Open("cifar10", writeFiles(t, binary))
	if err != nil {
		t.Fatal(err)
	}
	fine := cifarFile(1, "\x00\x63", "\x13\x04")
	want100, err := Open("cifar100", writeFiles(t, map[string][]byte{"train.bin": fine, "test.bin": fine}))
	if err != nil {
		t.Fatal(err)
	}
	for name, b := range pickles(t) {
		t.Run(name, func(t *testing.T) {
			files := map[string][]byte{"batches.meta": nil}
			for file := range binary {
				files[strings.TrimSuffix(file, ".bin")] = b
			}
			if set, err := Open("cifar10", writeFiles(t, files)); err != nil || set.Manifest.Digest() != want10.Manifest.Digest() {
				t.Errorf("CIFAR-10: %v, or another digest than the binary version's", err)
			}
			if set, err := Open("cifar100", writeFiles(t, map[string][]byte{"train": b, "test": b, "meta": nil})); err != nil || set.Manifest.Digest() != want100.Manifest.Digest() {
				t.Errorf("CIFAR-100: %v, or another digest than the binary version's", err)
			}
		})
	}
}

func TestPickleErrors(t *testing.T) {
	for name, c := range map[string]struct{ b, want string }{
		"a call":         {"\x80\x02cos\nsystem\n(U\x02lstR.", `wants to call "os.system"`},
		"a call, by 4":   {"\x80\x04\x8c\x02os\x8c\x06system\x93)R.", `wants to call "os.system"`},
		"another object": {"\x80\x02ccollections\nOrderedDict\n)R.", "wants to call"},
		"an instruction": {"\x80\x02\xff.", "instruction 0xff is unknown"},
		"empty":          {"", "damaged"},
		"cut":            {string(published[:5000]), "damaged"},
		"no dictionary":  {"K\x01.", "holds no dictionary"},
		"no data":        {"}.", "has no data"},
		"huge string":    {"\x8e\xff\xff\xff\xff\xff\xff\xff\xff.", "damaged"},
		"empty stack":    {"\x87.", "damaged"},
		"unknown memo":   {"h\x05.", "damaged"},
		"other labels":   {strings.Replace(string(published), "K\x03K\x09e", "K\x03K\x0ae", 1), "is 10, want 0 to 9"},
		"a label more":   {strings.Replace(string(published), "K\x03K\x09e", "K\x03K\x03K\x09e", 1), "2 pictures and 3 labels"},
		"another shape":  {strings.Replace(string(published), "K\x02M\x00\x0c\x86", "K\x04M\x00\x0c\x86", 1), "12288"},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := cifar10Form.unpickled(fileOf([]byte(c.b)), newBulk(t.Context(), ""))
			checkError(t, err, []string{c.want})
		})
	}
}

// FuzzPickle checks that no input makes the reader fail otherwise than by an error,
// and that what it accepts are whole records.
func FuzzPickle(f *testing.F) {
	for _, b := range pickles(f) {
		f.Add(b)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		for _, form := range []cifarForm{cifar10Form, cifar100Form} {
			records, err := form.unpickled(fileOf(b), newBulk(t.Context(), ""))
			if err == nil && (records.Len() == 0 || records.image(records.Len()-1, make([]byte, cifarImage)) != nil) {
				t.Errorf("the last of %d records is not whole", records.Len())
			}
		}
	})
}
