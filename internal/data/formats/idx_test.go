package formats_test

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"convoy/data"
	"convoy/internal/test/datafiles"
	"convoy/job"
)

func TestOpenIDX(t *testing.T) {
	for spelling, rename := range map[string]func(string, []byte) (string, []byte){
		"plain":                 func(name string, b []byte) (string, []byte) { return name, b },
		"gz":                    func(name string, b []byte) (string, []byte) { return name + ".gz", datafiles.Gzip(t, b) },
		"dot":                   func(name string, b []byte) (string, []byte) { return strings.Replace(name, "s-idx", "s.idx", 1), b },
		"unpacked by a browser": func(name string, b []byte) (string, []byte) { return name + ".gz", b },
		"packed by a server":    func(name string, b []byte) (string, []byte) { return name, datafiles.Gzip(t, b) },
		"packed twice": func(name string, b []byte) (string, []byte) {
			return name + ".gz", datafiles.Gzip(t, datafiles.Gzip(t, b))
		},
		"second download": func(name string, b []byte) (string, []byte) { return name + " (1).gz", datafiles.Gzip(t, b) },
		"wget":            func(name string, b []byte) (string, []byte) { return name + ".gz.1", datafiles.Gzip(t, b) },
		"dash":            func(name string, b []byte) (string, []byte) { return name + "-1.gz", datafiles.Gzip(t, b) },
		"upper case": func(name string, b []byte) (string, []byte) {
			return strings.ToUpper(name) + ".GZ", datafiles.Gzip(t, b)
		},
		"short": func(name string, b []byte) (string, []byte) {
			return strings.Split(name, "-idx")[0] + ".gz", datafiles.Gzip(t, b)
		},
		"folders": func(name string, b []byte) (string, []byte) { return name + "/" + name, b },
		"folder of one file": func(name string, b []byte) (string, []byte) {
			return name + "/" + strings.Replace(name, "-idx", ".idx", 1), b
		},
		"dot gz": func(name string, b []byte) (string, []byte) {
			return strings.Replace(name, "s-idx", "s.idx", 1) + ".gz", datafiles.Gzip(t, b)
		},
	} {
		t.Run(spelling, func(t *testing.T) {
			files := map[string][]byte{}
			for name, b := range datafiles.TinyIDX() {
				name, b = rename(name, b)
				files[name] = b
			}
			set, err := data.Open("mnist", datafiles.Write(t, files))
			if err != nil {
				t.Fatal(err)
			}
			m := set.Manifest
			if m.Train != 3 || m.Test != 2 || m.Classes != 10 || m.Channels != 1 || m.Height != 2 || m.Width != 3 || m.Builtin() {
				t.Errorf("manifest %+v", m)
			}
			pixels := make([]byte, 6)
			if label := set.Train.Example(2, pixels); label != 9 || string(pixels) != "mnopqr" {
				t.Errorf("training example 2 is %d %q", label, pixels)
			}
			if label := set.Test.Example(0, pixels); label != 1 || string(pixels) != "ABCDEF" {
				t.Errorf("test example 0 is %d %q", label, pixels)
			}
		})
	}
}

func TestOpenIDXErrors(t *testing.T) {
	const images, labels = "train-images-idx3-ubyte", "train-labels-idx1-ubyte"
	for name, c := range map[string]struct {
		change func(files map[string][]byte)
		want   []string
	}{
		"missing": {
			func(f map[string][]byte) { delete(f, labels) },
			[]string{"has no " + labels, "put it there", labels + ".gz", "train-labels.idx1-ubyte"},
		},
		"truncated":        {func(f map[string][]byte) { f[images] = f[images][:30] }, []string{images, "truncated: 14 of 18 bytes", "fetch"}},
		"truncated header": {func(f map[string][]byte) { f[images] = f[images][:9] }, []string{images, "truncated: the header has 9 of 16"}},
		"empty":            {func(f map[string][]byte) { f[labels] = nil }, []string{labels, "truncated: the header has 0 of 8"}},
		"truncated gzip": {
			func(f map[string][]byte) {
				z := datafiles.Gzip(t, f[images])
				delete(f, images)
				f[images+".gz"] = z[:len(z)-9]
			},
			[]string{images + ".gz", "truncated: the gzip stream ends early"},
		},
		"damaged gzip": {
			func(f map[string][]byte) {
				z := datafiles.Gzip(t, f[images])
				z[len(z)-6] ^= 1 // the checksum
				delete(f, images)
				f[images+".gz"] = z
			},
			[]string{images + ".gz", "checksum", "fetch"},
		},
		"trailing bytes": {func(f map[string][]byte) { f[labels] = append(f[labels], 1) }, []string{labels, "bytes follow the 3"}},
		"wrong magic":    {func(f map[string][]byte) { f[images] = []byte("not an IDX file, this") }, []string{images, "0x6e6f7420", "right file"}},
		"swapped": {
			func(f map[string][]byte) { f[images], f[labels] = f[labels], f[images] },
			[]string{images, "truncated"},
		},
		"images as labels":    {func(f map[string][]byte) { f[labels] = f[images] }, []string{labels, "a file of images, labels belong here"}},
		"label out of range":  {func(f map[string][]byte) { f[labels][9] = 10 }, []string{labels, "label 1 is 10", "0 to 9"}},
		"counts differ":       {func(f map[string][]byte) { f[labels] = datafiles.IDXBytes(datafiles.IDXLabels, []byte{1, 2}, 2) }, []string{images, "3 images", labels, "2 labels"}},
		"zero images":         {func(f map[string][]byte) { f[images] = datafiles.IDXBytes(datafiles.IDXImages, nil, 0, 2, 3) }, []string{images, "holds no examples"}},
		"zero height":         {func(f map[string][]byte) { f[images] = datafiles.IDXBytes(datafiles.IDXImages, nil, 3, 0, 3) }, []string{images, "dimension 1", "is 0"}},
		"absurd count":        {func(f map[string][]byte) { f[images] = datafiles.IDXBytes(datafiles.IDXImages, nil, 1<<31, 2, 3) }, []string{images, "dimension 0", "2147483648"}},
		"absurd width":        {func(f map[string][]byte) { f[images] = datafiles.IDXBytes(datafiles.IDXImages, nil, 3, 2, 1<<20) }, []string{images, "dimension 2"}},
		"absurd product":      {func(f map[string][]byte) { f[images] = datafiles.IDXBytes(datafiles.IDXImages, nil, 1<<24, 2048, 2048) }, []string{images, "announces"}},
		"large but truncated": {func(f map[string][]byte) { f[images] = datafiles.IDXBytes(datafiles.IDXImages, nil, 1<<20, 28, 28) }, []string{images, "truncated: 0 of 822083584"}},
		"test set of another shape": {
			func(f map[string][]byte) {
				f["t10k-images-idx3-ubyte"] = datafiles.IDXBytes(datafiles.IDXImages, []byte("ABCDEFGHIJKL"), 2, 3, 2)
			},
			[]string{"2×3", "3×2", "one set"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			files := datafiles.TinyIDX()
			c.change(files)
			_, err := data.Open("mnist", datafiles.Write(t, files))
			datafiles.CheckError(t, err, append(c.want, `data set "mnist"`))
		})
	}
}

func TestOpenErrors(t *testing.T) {
	file := filepath.Join(datafiles.Write(t, map[string][]byte{"f": nil}), "f")
	for _, c := range []struct {
		name, dir string
		want      []string
	}{
		{"digit", "", []string{`data set "digit" needs the folder`, `did you mean "digits", which is built in?`}},
		{"My set", datafiles.Write(t, datafiles.TinyIDX()), []string{`data set "My set"`, "a to z, 0 to 9 and -"}},
		{"mnist", "", []string{"needs the folder", "--data-dir"}},
		{"mnist", "/nowhere/at/all", []string{"/nowhere/at/all", "name the folder"}},
		{"fashion-mnist", file, []string{"no", "folder"}},
	} {
		_, err := data.Open(c.name, c.dir)
		datafiles.CheckError(t, err, c.want)
	}
}

// TestMNIST reads the real files where MNIST_DIR names their folder.
func TestMNIST(t *testing.T) {
	dir := os.Getenv("MNIST_DIR")
	if dir == "" {
		t.Skip("MNIST_DIR is not set")
	}
	if set, err := data.Open("mnist", dir); err != nil || set.Train.Len() != 60_000 || set.Test.Len() != 9_996 {
		t.Errorf("want all images but four test digits that nearly equal training images; %v", err)
	}
	set, err := data.OpenWith(t.Context(), "mnist", dir, data.Options{Rules: job.FirstDataRules})
	if err != nil {
		t.Fatal(err)
	}
	const want = "a4e0584bc08f092bb763a0a2e4552b70e1298ec59791482610fb7a7ab89a661c"
	if got := set.Manifest.Digest().String(); got != want || set.Train.Len() != 60_000 || set.Test.Len() != 10_000 {
		t.Errorf("%d + %d examples, digest %s, want 60000 + 10000, %s", set.Train.Len(), set.Test.Len(), got, want)
	}
	// The two numbers that everybody normalises MNIST by.
	if mean, deviation := set.Manifest.Moments(); fmt.Sprintf("%.4f %.4f", mean[0], deviation[0]) != "0.1307 0.3081" {
		t.Errorf("mean %v, deviation %v, want 0.1307 and 0.3081", mean, deviation)
	}
}

// TestKaggle: files beside folders of the same names, which hold them too.
func TestKaggle(t *testing.T) {
	files := map[string][]byte{}
	for name, b := range datafiles.TinyIDX() {
		files["archive/"+name+"/"+name] = b
		files["archive/"+strings.Replace(name, "-idx", ".idx", 1)] = b
	}
	dir := datafiles.Write(t, files)
	set, err := data.Open("mnist", dir)
	if err != nil || set.Train.Len() != 3 {
		t.Fatal(err)
	}
	clean, err := data.Open("mnist", datafiles.Write(t, datafiles.TinyIDX()))
	if err != nil || set.Manifest.Digest() != clean.Manifest.Digest() {
		t.Errorf("%v: the digest differs from that of the plain files", err)
	}
	one, err := data.Open("mnist", filepath.Join(dir, "archive", "train-images.idx3-ubyte"))
	if err != nil || one.Manifest.Digest() != clean.Manifest.Digest() {
		t.Errorf("by one of its files: %v", err)
	}
}

// TestCopies: a broken copy does not count, and another set's file is no copy.
func TestCopies(t *testing.T) {
	files := datafiles.TinyIDX()
	images := files["train-images-idx3-ubyte"]
	files["train-images-idx3-ubyte (1)"] = images
	files["train-images-idx3-ubyte"] = images[:20]
	if _, err := data.Open("mnist", datafiles.Write(t, files)); err != nil {
		t.Error(err)
	}
	other := bytes.Clone(images)
	other[len(other)-1]++
	files["train-images-idx3-ubyte"] = other
	_, err := data.Open("mnist", datafiles.Write(t, files))
	datafiles.CheckError(t, err, []string{"train-images-idx3-ubyte (1)", "different data", "folder of their own"})
}

func TestEMNIST(t *testing.T) {
	all := map[string][]byte{}
	for which, labels := range map[string][]byte{
		"letters": {1, 26}, "digits": {0, 9}, "mnist": {0, 9}, "balanced": {36, 46}, "bymerge": {36, 46}, "byclass": {36, 61},
	} {
		files := map[string][]byte{"emnist-" + which + "-mapping.txt": []byte("0 48\n")}
		for _, split := range []string{"train", "test"} {
			// Two rows of three, which are an upright image of three rows of two.
			files["emnist-"+which+"-"+split+"-images-idx3-ubyte.gz"] = datafiles.Gzip(t, datafiles.IDXBytes(datafiles.IDXImages, []byte("abcdefABCDEF"), 2, 2, 3))
			files["emnist-"+which+"-"+split+"-labels-idx1-ubyte.gz"] = datafiles.Gzip(t, datafiles.IDXBytes(datafiles.IDXLabels, labels, 2))
		}
		for name, b := range files {
			all[name] = b
		}
		want := map[string]struct {
			classes     int
			first, last string
		}{"letters": {26, "A", "Z"}, "digits": {10, "0", "9"}, "mnist": {10, "0", "9"}, "balanced": {47, "a", "t"}, "bymerge": {47, "a", "t"}, "byclass": {62, "a", "z"}}[which]
		set, err := data.Open("mine", datafiles.Write(t, files))
		if err != nil {
			t.Errorf("%s: %v", which, err)
			continue
		}
		pixels := make([]byte, 6)
		m, label := set.Manifest, set.Train.Example(1, pixels)
		if m.Classes != want.classes || m.Height != 3 || m.Width != 2 || string(pixels) != "ADBECF" || m.ClassNames[label] != want.last || m.ClassNames[set.Train.Example(0, pixels)] != want.first {
			t.Errorf("%s: %d classes, %d×%d, label %s, pixels %s", which, m.Classes, m.Height, m.Width, m.ClassNames[label], pixels)
		}
	}
	dir := datafiles.Write(t, all)
	_, err := data.Open("mine", dir)
	datafiles.CheckError(t, err, []string{"6 sets", "giving the data set its name", "emnist-letters"})
	for _, c := range [][2]string{{"emnist-letters", dir}, {"mine", filepath.Join(dir, "emnist-letters-test-labels-idx1-ubyte.gz")}} {
		if set, err := data.Open(c[0], c[1]); err != nil || set.Manifest.Classes != 26 {
			t.Errorf("%s in %s: %v", c[0], c[1], err)
		}
	}
}

// TestFashionMNISTByName: its files have no class names, and a part of it is not known by its pixels.
func TestFashionMNISTByName(t *testing.T) {
	set, err := data.Open("fashion-mnist", datafiles.Write(t, datafiles.TinyIDX()))
	if err != nil {
		t.Fatal(err)
	}
	if names := set.Manifest.ClassNames; len(names) != 10 || names[9] != "Ankle boot" {
		t.Errorf("classes %v", names)
	}
}

// TestNotIDX: --format idx with a file of another kind says which file is missing.
func TestNotIDX(t *testing.T) {
	dir := datafiles.Write(t, map[string][]byte{"train.csv": []byte("1,2")})
	_, err := data.OpenWith(t.Context(), "mine", filepath.Join(dir, "train.csv"), data.Options{Format: data.FormatIDX})
	datafiles.CheckError(t, err, []string{"has no train-images-idx3-ubyte"})
}
