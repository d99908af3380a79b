package train_test

import (
	"bytes"
	"path/filepath"
	"testing"

	"convoy/internal/evaluate/crossval"
	"convoy/train"
)

func TestACorrectedTableTrains(t *testing.T) {
	t.Chdir(t.TempDir())
	writeNoisy(t, "photos/train", 6, 1)
	writeNoisy(t, "photos/test", 2, 2)
	first, _ := crossValidate(t, parse(t, "epochs=1", "data.folds=2"), train.Options{})
	table := fileOf(t, first.Dir, crossval.LabelTable)
	table = bytes.Replace(table, []byte("train/dark/p0_0.pgm,dark,train\n"), []byte("train/dark/p0_0.pgm,light,train\n"), 1)
	table = bytes.Replace(table, []byte("train/dark/p0_1.pgm,dark,train\n"), nil, 1)
	writeFile(t, "corrected.csv", table)

	second, h := crossValidate(t, parse(t, "epochs=1", "data.folds=2", "data.labels="+filepath.Join("..", "corrected.csv")), train.Options{})
	if second.TrainExamples != 11 || second.TestExamples != 4 {
		t.Errorf("%d training and %d test examples, want 11 and 4", second.TrainExamples, second.TestExamples)
	}
	for _, e := range h.Examples {
		want := filepath.Base(filepath.Dir(e.File))
		if e.File == "train/dark/p0_0.pgm" {
			want = "light"
		}
		if got := h.Classes[e.Labels[0]]; got != want {
			t.Errorf("%s is %s, want %s", e.File, got, want)
		}
	}
}

func TestAnUneditedTableGivesTheSameModel(t *testing.T) {
	t.Chdir(t.TempDir())
	writeNoisy(t, "photos", 8, 1)
	first, _ := crossValidate(t, parse(t, "epochs=1", "data.folds=2"), train.Options{})
	second, _ := crossValidate(t, parse(t, "epochs=1", "data.folds=2", "data.labels="+filepath.Join(first.Dir, crossval.LabelTable)), train.Options{})
	if first.Digest != second.Digest {
		t.Errorf("digests %s and %s", first.Digest, second.Digest)
	}
}
