package formats_test

import (
	"path/filepath"
	"testing"

	"convoy/data"
	"convoy/internal/system/platform"
	"convoy/internal/test/datafiles"
)

// TestNotRead: sets in other forms are named, with what to do.
func TestNotRead(t *testing.T) {
	const converter = "coordinator data converter | python3 - "
	for name, want := range map[string][]string{
		"my [old] images.7z": {"an archive", "/my [old] images.7z'`"}, "x.tar.lz": {"`tar -xf "}, "a.rar": {"7z x "},
		"train_32x32.mat": {"SVHN", converter}, "digits.mat": {"MATLAB", converter},
		"mnist-train.tfrecord-00000-of-00001": {"TFRecord", converter}, "train.h5": {"HDF5", converter},
		"data.mdb": {"LMDB", converter}, "train_X.bin": {"STL-10", converter}, "training.pt": {"PyTorch", converter},
		"mnist.pkl.gz": {"pickle", converter}, "train.csv.crdownload": {"an incomplete download"},
	} {
		dir := datafiles.Write(t, map[string][]byte{name: {0}, "README.md": nil})
		for _, path := range []string{dir, filepath.Join(dir, name)} {
			_, err := data.Open("mine", path)
			datafiles.CheckError(t, err, append(want, name))
		}
	}
}

// TestNotReadBelow: the remedy converts the whole folder, also if each split has its own.
func TestNotReadBelow(t *testing.T) {
	dir := filepath.Join(datafiles.Write(t, map[string][]byte{"my set/train/data.mdb": {0}, "my set/val/data.mdb": {0}}), "my set")
	_, err := data.Open("mine", dir)
	datafiles.CheckError(t, err, []string{"LMDB", "python3 - " + platform.Command(dir, "my set-converted") + "`"})
}

// TestBoxes: sets for object detection have no classes to learn.
func TestBoxes(t *testing.T) {
	image := datafiles.Grey(t, 2, 3, 1)
	for kind, files := range map[string]map[string][]byte{
		"YOLO": {"images/train/1.png": image, "labels/train/1.txt": []byte("0 0.5 0.5 1 1\n"), "data.yaml": nil},
		"COCO": {"train2017/1.png": image, "annotations/instances_train2017.json": []byte("{}")},
	} {
		_, err := data.Open("mine", datafiles.Write(t, files))
		datafiles.CheckError(t, err, []string{kind, "object detection", "a folder of images for each class"})
	}
}

// TestOneImageEach: such a table is read, with a word about what it is good for.
func TestOneImageEach(t *testing.T) {
	set, err := data.Open("mine", datafiles.Write(t, map[string][]byte{"train.csv": []byte(datafiles.TableOf([]int{0, 1, 2, 3}, datafiles.LabelFirst))}))
	if err != nil || set.Manifest.Train != 3 || set.Manifest.Test != 1 || set.Manifest.Classes != 4 || len(set.Notes) != 1 {
		t.Errorf("%v, %+v", err, set)
	}
}
