package formats_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"convoy/data"
	"convoy/internal/data/rules"
	"convoy/internal/test/datafiles"
)

// python runs a program with the Python that TEST_PYTHON names, and returns its messages.
func python(t *testing.T, dir, program string, args ...string) (string, error) {
	t.Helper()
	c := datafiles.Python(t, dir, args...)
	c.Stdin = strings.NewReader(program)
	said, err := c.CombinedOutput()
	return string(said), err
}

// TestConverter converts files that each format's own library wrote.
func TestConverter(t *testing.T) {
	dir := datafiles.WrittenBy(t, "testdata/unread.py")
	want := mustOpen(t, filepath.Join(dir, "plain"), data.Options{})
	for source, c := range map[string]struct {
		flags []string
		says  string
	}{
		"matlab": {says: "left out train.mat/year"}, "stl10": {says: "left out unlabeled_X.bin"}, "tfrecord": {says: "left out id"},
		"torch/testing.pt": {}, "pickle": {}, "hdf5-groups": {says: "from 0: a, b"}, "hdf5-files": {}, "lmdb-caffe": {}, "lmdb-keys": {},
		"ambiguous": {[]string{"--images", "photos"}, "left out test.h5/masks"},
	} {
		t.Run(source, func(t *testing.T) {
			out := filepath.Join(t.TempDir(), "out")
			said, err := python(t, dir, rules.ConverterScript, append([]string{"-", source, out}, c.flags...)...)
			if err != nil || !strings.Contains(said, c.says) || !strings.Contains(said, "24 train, 12 test examples") {
				t.Fatal(err, said)
			}
			got := mustOpen(t, out, data.Options{})
			datafiles.SameExamples(t, got.Train, want.Train, 3*96*96)
			datafiles.SameExamples(t, got.Test, want.Test, 3*96*96)
		})
	}
	t.Run("svhn", func(t *testing.T) {
		if said, err := python(t, dir, rules.ConverterScript, "-", "svhn", "digits"); err != nil {
			t.Fatal(err, said)
		}
		set := mustOpen(t, filepath.Join(dir, "digits"), data.Options{})
		if m, first := set.Manifest, set.Train.Example(0, make([]byte, 3*96*96)); m.Classes != 10 || m.ClassNames != nil || first != 0 {
			t.Errorf("%d classes %v, and the digit 0 is class %d", m.Classes, m.ClassNames, first)
		}
	})
	t.Run("refusals", func(t *testing.T) { checkRefusals(t, dir) })
}

// checkRefusals checks that the converter says why it fails, and writes nothing then.
func checkRefusals(t *testing.T, dir string) {
	for want, args := range map[string][]string{
		"choose one with --images": {"-", "ambiguous"}, "fetch it again": {"-", "cut"}, "wants to call": {"-", "program"},
		"no files to convert": {"-", "plain"}, "pip install numpy": {"-I", "-S", "-", "stl10"},
	} {
		out := t.TempDir()
		said, err := python(t, dir, rules.ConverterScript, append(args, filepath.Join(out, "set"))...)
		if left, _ := os.ReadDir(out); err == nil || !strings.Contains(said, want) || strings.Contains(said, "Traceback") || len(left) > 0 {
			t.Errorf("%v: %v, %q and files %v, want %q", args, err, said, left, want)
		}
	}
}
