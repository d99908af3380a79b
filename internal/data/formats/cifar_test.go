package formats_test

import (
	"context"
	"os"
	"path/filepath"
	"testing"

	"convoy/data"
	"convoy/internal/test/datafiles"
)

func TestCIFAR10(t *testing.T) {
	set, err := data.Open("cifar10", datafiles.Write(t, datafiles.TinyCIFAR10()))
	if err != nil {
		t.Fatal(err)
	}
	if m := set.Manifest; m.ClassNames[9] != "truck" || m.Channels != 3 || m.Height != 32 || m.Width != 32 {
		t.Errorf("manifest %+v", m)
	}
	wantExamples(t, set.Train, datafiles.CIFARImage, [][2]int{{1, 3}, {2, 9}, {3, 0}, {4, 0}, {5, 0}, {6, 1}})
	wantExamples(t, set.Test, datafiles.CIFARImage, [][2]int{{7, 2}})
}

func TestCIFAR100(t *testing.T) {
	dir := datafiles.Write(t, map[string][]byte{"train.bin": datafiles.CIFAR(1, "\x00\x63", "\x13\x04"), "test.bin": datafiles.CIFAR(3, "\x01\x02")})
	set, err := data.Open("cifar100", dir)
	if err != nil {
		t.Fatal(err)
	}
	if m := set.Manifest; m.Classes != 100 || m.ClassNames[99] != "worm" {
		t.Errorf("manifest %+v", m)
	}
	wantExamples(t, set.Train, datafiles.CIFARImage, [][2]int{{1, 99}, {2, 4}})
	wantExamples(t, set.Test, datafiles.CIFARImage, [][2]int{{3, 2}})

	coarse, err := data.OpenWith(t.Context(), "cifar100", dir, data.Options{Coarse: true})
	if err != nil || coarse.Manifest.ClassNames[19] != "vehicles_2" {
		t.Fatalf("%v, %+v", err, coarse.Manifest)
	}
	wantExamples(t, coarse.Train, datafiles.CIFARImage, [][2]int{{1, 0}, {2, 19}})
}

func TestCIFARErrors(t *testing.T) {
	for name, c := range map[string]struct {
		change func(f map[string][]byte)
		want   []string
	}{
		"missing":   {func(f map[string][]byte) { delete(f, "data_batch_3.bin") }, []string{"data_batch_3.bin is missing", "all files"}},
		"no test":   {func(f map[string][]byte) { delete(f, "test_batch.bin") }, []string{"test_batch.bin is missing"}},
		"truncated": {func(f map[string][]byte) { f["data_batch_2.bin"] = f["data_batch_2.bin"][:3000] }, []string{"data_batch_2.bin", "3000 bytes, want records of 3073"}},
		"empty":     {func(f map[string][]byte) { f["test_batch.bin"] = nil }, []string{"test_batch.bin", "0 bytes"}},
		"label":     {func(f map[string][]byte) { f["data_batch_1.bin"][3073] = 10 }, []string{"data_batch_1.bin", "label 0 of record 1 is 10, want 0 to 9"}},
		"packed":    {func(f map[string][]byte) { f["data_batch_1.bin"] = datafiles.Gzip(t, f["data_batch_1.bin"]) }, []string{"data_batch_1.bin", "gunzip"}},
	} {
		t.Run(name, func(t *testing.T) {
			files := datafiles.TinyCIFAR10()
			c.change(files)
			_, err := data.Open("cifar10", datafiles.Write(t, files))
			datafiles.CheckError(t, err, append(c.want, `data set "cifar10"`))
		})
	}
}

// TestCIFARFolder reads the real photographs where CIFAR_DIR names their folder.
func TestCIFARFolder(t *testing.T) {
	dir := os.Getenv("CIFAR_DIR")
	if dir == "" {
		t.Skip("CIFAR_DIR is not set")
	}
	done, err := data.ImportFiles(context.Background(), "cifar10", dir, filepath.Join(t.TempDir(), "set"), data.Options{IgnoreDuplicates: true})
	const want = "8c24557dc831ebc913893e27ff6dae03b87dd87b220ff90d6fd6d03577bf889b"
	if err != nil || done.Manifest.Digest().String() != want {
		t.Errorf("%v, digest %s, want %s", err, done.Manifest.Digest(), want)
	}
}
