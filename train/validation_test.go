package train_test

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"convoy/job"
	"convoy/train"
)

// threeSplits returns a folder with the set "set". Its test examples have the wrong labels, so
// their accuracy falls to 0 as that of the validation examples rises to 1.
func threeSplits(t *testing.T) string {
	dir := t.TempDir()
	for split, count := range map[string]int{"train": 16, "val": 3, "test": 5} {
		for class, grey := range map[string]byte{"dark": 20, "light": 200} {
			grey = map[string]byte{"train": grey, "val": grey + 16, "test": 215 - grey}[split] // so that none is a copy of another
			folder := filepath.Join(dir, "set", split, class)
			err := os.MkdirAll(folder, 0o755)
			for i := 0; i < count && err == nil; i++ {
				err = os.WriteFile(filepath.Join(folder, fmt.Sprint(i, ".pgm")), append([]byte("P5 8 8 255\n"), bytes.Repeat([]byte{grey + byte(i)}, 64)...), 0o644)
			}
			if err != nil {
				t.Fatal(err)
			}
		}
	}
	return dir
}

func chosenByTest(res *train.Result) (chosen []string) {
	for _, c := range res.Cautions {
		chosen = append(chosen, c.Chosen...)
	}
	return chosen
}

func TestValidationWatchesAndDecides(t *testing.T) {
	dir := threeSplits(t)
	run := func(name, validation, more string) *train.Result {
		t.Helper()
		text := fmt.Sprintf("{model: {layers: [{type: flatten}, {type: linear, out: 2}]}, data: {dir: set, validation: %s}, input: {normalize: dataset}, batch: 8, optimizer: {lr: 0.05}, %s}", validation, more)
		file, err := job.Parse([]byte(text), filepath.Join(dir, "job.yaml"))
		if err != nil {
			t.Fatal(err)
		}
		res, err := train.Run(t.Context(), file, train.Options{Dir: filepath.Join(dir, name)})
		if err != nil {
			t.Fatal(err)
		}
		return res
	}
	plain, watched := run("plain", "none", "epochs: 3"), run("watched", "auto", "epochs: 3")
	stopped := run("stopped", "auto", "epochs: 9, early_stop: {patience: 2}")
	if plain.ValidationAccuracy != nil || plain.Best != nil || chosenByTest(plain) != nil {
		t.Errorf("without validation examples: %+v", plain.Summary)
	}
	for _, res := range []*train.Result{watched, stopped} {
		if res.Digest != plain.Digest || res.TestLoss != plain.TestLoss || res.Steps != plain.Steps || res.StoppedEarly != (res == stopped) {
			t.Errorf("%s: %+v, want the state and the test of %+v", res.Dir, res.Summary, plain.Summary)
		}
		if *res.ValidationAccuracy != 1 || res.TestAccuracy != 0 || res.Best.Epoch != 1 || res.Best.TestAccuracy != nil || chosenByTest(res) != nil {
			t.Errorf("%s: %+v with the best %+v", res.Dir, res.Summary, res.Best)
		}
		for _, e := range res.History {
			if e.ValidationLoss == nil || (e.TestLoss != nil) != (e.Epoch == 3) {
				t.Errorf("%s: %+v", res.Dir, e)
			}
		}
	}
}
