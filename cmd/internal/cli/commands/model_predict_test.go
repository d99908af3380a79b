package commands

import (
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"convoy/data"
	"convoy/infer"
	"convoy/internal/test/digitphotos"
	"convoy/internal/test/skip"
)

// TestPredictPhotographs: a network that a newcomer trains names at least 95 of 100 digits in
// pictures that look nothing like its examples.
func TestPredictPhotographs(t *testing.T) {
	skip.Long(t)
	t.Parallel()
	t.Run("digits", func(t *testing.T) {
		t.Parallel()
		testPhotographs(t, digitphotos.Make(2026, 8), "--epochs", "1")
	})
	t.Run("mnist", func(t *testing.T) {
		t.Parallel()
		dir := os.Getenv("MNIST_DIR")
		if dir == "" {
			t.Skip("MNIST_DIR is not set")
		}
		set, err := data.Open("mnist", dir)
		if err != nil {
			t.Fatal(err)
		}
		r := rand.New(rand.NewPCG(2026, 2))
		var photos []digitphotos.Photo
		for _, kind := range digitphotos.Kinds() {
			for range 8 {
				pixels := make([]byte, 28*28)
				label := set.Test.Example(r.IntN(set.Test.Len()), pixels)
				photos = append(photos, digitphotos.On(kind, r, label, pixels, 28))
			}
		}
		testPhotographs(t, photos, "--data", "mnist", "--data-dir", dir)
	})
}

func testPhotographs(t *testing.T, photos []digitphotos.Photo, flags ...string) {
	run := filepath.Join(t.TempDir(), "run")
	trained(t, append([]string{"train", "-o", "json", "--threads", "1", "--out", run}, flags...)...)
	network, err := infer.Open(filepath.Join(run, "model.safetensors"), infer.Options{Threads: 1})
	must(t, err)
	wrong := map[string]int{}
	right := 0
	for _, p := range photos {
		answer, err := network.PredictBytes(t.Context(), p.File)
		if must(t, err); answer.Best().Index == p.Digit {
			right++
		} else {
			wrong[p.Kind]++
		}
	}
	t.Logf("%d of %d are right; wrong are %v", right, len(photos), wrong)
	if 100*right < 95*len(photos) {
		t.Error("want 95 of 100")
	}
}
