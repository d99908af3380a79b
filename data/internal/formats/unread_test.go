package formats_test

import (
	"path/filepath"
	"testing"

	"convoy/data"
	"convoy/data/internal/formats"
	"convoy/internal/test/datafiles"
)

// TestNotRead: sets in other forms are named, with what to do.
func TestNotRead(t *testing.T) {
	for name, want := range map[string][]string{
		"my [old] images.zip":    {"/my [old] images.zip' unpacked`"},
		"cifar-10-python.tar.gz": {"an archive", "`tar -xf "}, "x.tgz": {"tar -xf"}, "x.tar.xz": {"tar -xf"},
		"archive.zip": {"an archive", "zipfile -e "}, "a.rar": {"7z x "}, "a.7z": {"7z x "},
		"train_32x32.mat": {"SVHN", "loadmat", "svhn.npz"}, "digits.mat": {"MATLAB", "loadmat(sys.argv[1])"},
		"train-00000-of-00001.parquet": {"Parquet", "read_parquet"}, "mnist-train.tfrecord-00000-of-00001": {"TFRecord"},
		"train.h5": {"HDF5", "h5py"}, "data.mdb": {"LMDB"}, "train_X.bin": {"STL-10"}, "training.pt": {"PyTorch", "torch.load(sys.argv[1])"},
		"mnist.pkl": {"pickle", "savez"}, "train.csv.crdownload": {"an incomplete download"},
	} {
		dir := datafiles.Write(t, map[string][]byte{name: {0}, "README.md": nil})
		for _, path := range []string{dir, filepath.Join(dir, name)} {
			_, err := data.Open("mine", path)
			datafiles.CheckError(t, err, append(want, name))
		}
	}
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
	set, err := data.Open("mine", datafiles.Write(t, map[string][]byte{"train.csv": []byte(formats.TableOf([]int{0, 1, 2, 3}, formats.LabelFirst))}))
	if err != nil || set.Manifest.Train != 3 || set.Manifest.Test != 1 || set.Manifest.Classes != 4 || len(set.Notes) != 1 {
		t.Errorf("%v, %+v", err, set)
	}
}
