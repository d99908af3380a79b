package formats_test

import (
	"path/filepath"
	"testing"

	"convoy/data"
	"convoy/internal/test/datafiles"
)

// TestWrapped: a set is found inside the folders that unpacking leaves around it.
func TestWrapped(t *testing.T) {
	for name, wrap := range map[string]string{
		"none": "", "cifar's parent": "cifar-10-batches-bin", "torchvision": "data/MNIST/raw",
	} {
		t.Run(name, func(t *testing.T) {
			files := map[string][]byte{".DS_Store": {0}, "__MACOSX/x": {0}, "readme.txt": {0}}
			for file, b := range datafiles.TinyCIFAR10() {
				files[filepath.Join(wrap, file)] = b
			}
			set, err := data.Open("cifar10", datafiles.Write(t, files))
			if err != nil {
				t.Fatal(err)
			}
			wantExamples(t, set.Test, datafiles.CIFARImage, [][2]int{{7, 2}})
		})
	}
}

// TestSeveralSets: which of several is meant is for the user to say.
func TestSeveralSets(t *testing.T) {
	files := map[string][]byte{}
	for file, b := range datafiles.TinyCIFAR10() {
		files["cifar/"+file] = b
	}
	for file, b := range datafiles.TinyIDX() {
		files["MNIST/raw/"+file] = b
	}
	dir := datafiles.Write(t, files)
	_, err := data.Open("mine", dir)
	datafiles.CheckError(t, err, []string{"several data sets", "name the folder", filepath.Join(dir, "MNIST/raw"), filepath.Join(dir, "cifar")})
}

// TestNameOfFile: a set in one file is called as the file, without its ending.
func TestNameOfFile(t *testing.T) {
	dir := datafiles.Write(t, map[string][]byte{"mnist.npz": {0}})
	if got := nameOfSet(t, filepath.Join(dir, "mnist.npz"), "npz"); got != "mnist" { // no format: an import refuses it later
		t.Errorf("with an unknown format the set is called %s", got)
	}
	if got := nameOfSet(t, filepath.Join(dir, "mnist.npz"), data.FormatAuto); got != "mnist" {
		t.Errorf("named %q", got)
	}
}

// TestLooseFiles: arrays and tables beside folders of images do not make another set
// of them.
func TestLooseFiles(t *testing.T) {
	files := datafiles.TwoClasses(t)
	want, err := data.Open("pets", datafiles.Write(t, files))
	if err != nil {
		t.Fatal(err)
	}
	files["features.npz"], files["extra/train.csv"] = []byte("PK"), []byte(datafiles.TableOf([]int{0, 1}, datafiles.LabelFirst))
	set, err := data.Open("pets", datafiles.Write(t, files))
	if err != nil || set.Manifest.Digest() != want.Manifest.Digest() {
		t.Errorf("%v, or another set", err)
	}
}

// nameOfSet returns the name that the set in dir gets if the user gives none.
func nameOfSet(t *testing.T, dir, format string) string {
	found, _ := data.Identify(t.Context(), dir, format) // a set that cannot be read has a name too
	return found.Name
}
