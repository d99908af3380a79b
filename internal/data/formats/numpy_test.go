package formats_test

import (
	"archive/zip"
	"bytes"
	"encoding/binary"
	"math"
	"testing"

	"convoy/data"
	"convoy/internal/test/datafiles"
	"convoy/job"
)

func npz(t testing.TB, files map[string][]byte) []byte {
	t.Helper()
	var out bytes.Buffer
	w := zip.NewWriter(&out)
	for name, b := range files {
		f, err := w.Create(name + ".npy")
		if err == nil {
			_, err = f.Write(b)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

// wide is content with every byte as a number of another type.
func wide(content []byte, number func(b []byte, v byte) []byte) (out []byte) {
	for _, v := range content {
		out = number(out, v)
	}
	return out
}

func int64s(b []byte, v byte) []byte { return binary.LittleEndian.AppendUint64(b, uint64(v)) }

// TestNumpy: arrays give the set that IDX files of the same images give.
func TestNumpy(t *testing.T) {
	want, err := data.Open("mine", datafiles.Write(t, map[string][]byte{
		"train-images-idx3-ubyte": datafiles.IDXBytes(datafiles.IDXImages, []byte("abcdefghijklmnopqrstuvwxyz0123"), 10, 1, 3),
		"train-labels-idx1-ubyte": datafiles.IDXBytes(datafiles.IDXLabels, []byte{0, 1, 2, 3, 4, 5, 6, 7, 8, 9}, 10),
		"t10k-images-idx3-ubyte":  datafiles.IDXBytes(datafiles.IDXImages, []byte("ABCDEF"), 2, 1, 3),
		"t10k-labels-idx1-ubyte":  datafiles.IDXBytes(datafiles.IDXLabels, []byte{1, 2}, 2),
	}))
	if err != nil {
		t.Fatal(err)
	}
	x, y := []byte("abcdefghijklmnopqrstuvwxyz0123"), []byte{0, 1, 2, 3, 4, 5, 6, 7, 8, 9}
	testX, testY := []byte("ABCDEF"), []byte{1, 2}
	plain := map[string][]byte{"x_train": datafiles.NPY("|u1", false, x, 10, 1, 3), "y_train": datafiles.NPY("|u1", false, y, 10), "x_test": datafiles.NPY("|u1", false, testX, 2, 1, 3), "y_test": datafiles.NPY("|u1", false, testY, 2)}
	with := func(changed map[string][]byte) map[string][]byte {
		all := map[string][]byte{}
		for name, b := range plain {
			all[name] = b
		}
		for name, b := range changed {
			all[name] = b
		}
		return all
	}
	oneHot := make([]byte, 100)
	for i := range 10 {
		oneHot[11*i] = 1
	}
	folder := map[string][]byte{}
	for name, b := range plain {
		folder[name+".npy"] = b
	}
	for name, files := range map[string]map[string][]byte{
		"Keras":  {"mnist.npz": npz(t, plain)},
		"folder": folder,
		"words": {"a.npz": npz(t, map[string][]byte{
			"train_images": plain["x_train"], "train_labels": datafiles.NPY("<i8", false, wide(y, int64s), 10, 1), "test_images": plain["x_test"], "test_labels": plain["y_test"],
			"val_images": plain["x_test"], "val_labels": plain["y_test"],
		})},
		"numbered":  {"a.npz": npz(t, map[string][]byte{"arr_0": plain["x_train"], "arr_1": plain["y_train"], "arr_2": plain["x_test"], "arr_3": plain["y_test"]})},
		"a channel": {"a.npz": npz(t, with(map[string][]byte{"x_train": datafiles.NPY("|u1", false, x, 10, 1, 3, 1), "x_test": datafiles.NPY("|u1", false, testX, 2, 1, 3, 1)}))},
		"parts of 255": {"a.npz": npz(t, with(map[string][]byte{"x_train": datafiles.NPY("<f4", false, wide(x, func(b []byte, v byte) []byte {
			return binary.LittleEndian.AppendUint32(b, math.Float32bits(float32(v)/255))
		}), 10, 1, 3)}))},
		"big-endian doubles": {"a.npz": npz(t, with(map[string][]byte{"x_train": datafiles.NPY(">f8", false, wide(x, func(b []byte, v byte) []byte {
			return binary.BigEndian.AppendUint64(b, math.Float64bits(float64(v)))
		}), 10, 1, 3)}))},
		"Fortran's order": {"a.npz": npz(t, with(map[string][]byte{"x_test": datafiles.NPY("|u1", true, []byte("ADBECF"), 2, 1, 3)}))},
		"one-hot labels":  {"a.npz": npz(t, with(map[string][]byte{"y_train": datafiles.NPY("|u1", false, oneHot, 10, 10)}))},
	} {
		t.Run(name, func(t *testing.T) {
			set, err := data.Open("mine", datafiles.Write(t, files))
			if err != nil {
				t.Fatal(err)
			}
			if name == "words" {
				datafiles.SameExamples(t, set.Val, want.Test, 3)
			}
			if set, err = set.WithValidation(t.Context(), job.ValidationNone, nil); err != nil {
				t.Fatal(err)
			}
			if set.Manifest.Digest() != want.Manifest.Digest() {
				t.Errorf("another set: %+v", set.Manifest)
			}
		})
	}
}

// TestNumpyColours: channels come first or last.
func TestNumpyColours(t *testing.T) {
	labels := datafiles.NPY("|u1", false, []byte{0, 1}, 2)
	for name, x := range map[string][]byte{
		"last":  datafiles.NPY("|u1", false, []byte("rgbRGBrgbRGB"), 2, 1, 2, 3),
		"first": datafiles.NPY("|u1", false, []byte("rRgGbBrRgGbB"), 2, 3, 1, 2),
	} {
		set, err := data.Open("mine", datafiles.Write(t, map[string][]byte{"a.npz": npz(t, map[string][]byte{"x_train": x, "y_train": labels, "x_test": x, "y_test": labels})}))
		if err != nil {
			t.Fatal(err)
		}
		pixels := make([]byte, 6)
		if label := set.Train.Example(1, pixels); label != 1 || string(pixels) != "rRgGbB" {
			t.Errorf("channels %s: label %d, pixels %s", name, label, pixels)
		}
	}
}

func TestNumpyErrors(t *testing.T) {
	x, y := datafiles.NPY("|u1", false, []byte("abcdef"), 2, 1, 3), datafiles.NPY("|u1", false, []byte{0, 1}, 2)
	nan := wide([]byte("abcdef"), func(b []byte, _ byte) []byte {
		return binary.LittleEndian.AppendUint32(b, math.Float32bits(float32(math.NaN())))
	})
	for name, c := range map[string]struct {
		arrays map[string][]byte
		want   string
	}{
		"objects":          {map[string][]byte{"x_train": datafiles.NPY("|O", false, []byte("abc"), 3), "y_train": y}, "save real numbers"},
		"cut":              {map[string][]byte{"x_train": x[:len(x)-1], "y_train": y}, "holds 5 bytes instead of 6"},
		"huge":             {map[string][]byte{"x_train": datafiles.NPY("<f8", false, nil, 1<<40, 1<<40), "y_train": y}, "too large"},
		"negative":         {map[string][]byte{"x_train": datafiles.NPY("|i1", false, []byte("\xffbcdef"), 2, 1, 3), "y_train": y}, "element 0 is -1"},
		"no number":        {map[string][]byte{"x_train": datafiles.NPY("<f4", false, nan, 2, 1, 3), "y_train": y}, "NaN"},
		"no labels":        {map[string][]byte{"x_train": x}, "want images and labels"},
		"a label more":     {map[string][]byte{"x_train": x, "y_train": datafiles.NPY("|u1", false, []byte{0, 1, 0}, 3)}, "as many images as labels"},
		"several a row":    {map[string][]byte{"x_train": x, "y_train": datafiles.NPY("|u1", false, []byte{1, 1, 0, 1}, 2, 2)}, "several values for an image"},
		"no .npy":          {map[string][]byte{"x_train": []byte("what is this?"), "y_train": y}, "is not an .npy file"},
		"two, one meaning": {map[string][]byte{"x_train": x, "images_train": x, "y_train": y}, "may both be meant"},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := data.Open("mine", datafiles.Write(t, map[string][]byte{"a.npz": npz(t, c.arrays)}))
			datafiles.CheckError(t, err, []string{"a.npz", c.want})
		})
	}
}
