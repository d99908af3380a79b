//go:build long

package follow

import (
	"bytes"
	"fmt"
	"iter"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"convoy/api"
	"convoy/job"
	"convoy/test/toyjob"
)

// recipe has epochs that are longer than the span of a speed.
var recipe = func() job.Recipe {
	r := toyjob.Recipe(2)
	r.Data.Train = (speedSteps + 4) * r.Batch
	return r
}()

func rowAt(step uint64) *api.LedgerRow {
	at := recipe.Sequence().At(int(step))
	return &api.LedgerRow{
		Step: step, Evaluation: at.Evaluation, Epoch: uint32(at.Epoch + 1), LossSum: 5, Correct: 2, Top5: 7, Examples: 10,
		UnixNanos: int64(step*step)*1e9 + 1000, PublishedUs: 1,
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Error(err)
	}
}

func runIn(t *testing.T, dir string) *tensorBoardRun {
	r, err := newTensorBoardRun(dir, &api.JobStatus{Job: "a", Recipe: string(recipe.Canonical()), JobFile: "batch: 10\n"})
	must(t, err)
	return r
}

// update returns the file after an update from a ledger of n rows.
func update(t *testing.T, r *tensorBoardRun, n int) []byte {
	must(t, r.Update(t.Context(), func(from uint64) iter.Seq2[*api.LedgerRow, error] {
		return func(yield func(*api.LedgerRow, error) bool) {
			for from < uint64(n) && yield(rowAt(from), nil) {
				from++
			}
		}
	}))
	b, err := os.ReadFile(filepath.Join(r.dir, fileName))
	must(t, err)
	return b
}

func TestEveryWayGivesTheSameFile(t *testing.T) {
	dir, steps := t.TempDir(), recipe.Sequence().Len()
	path, want := filepath.Join(dir, "a", fileName), update(t, runIn(t, t.TempDir()), steps)
	if n := bytes.Count(want, []byte("/loss")); n != steps {
		t.Fatalf("%d losses in %d steps", n, steps)
	}
	same := func(how string, r *tensorBoardRun) {
		if !bytes.Equal(update(t, r, steps), want) {
			t.Errorf("the file differs %s", how)
		}
	}
	var writers sync.WaitGroup
	runs := []*tensorBoardRun{runIn(t, dir), runIn(t, dir)}
	for _, r := range runs {
		writers.Go(func() {
			for n := range steps {
				update(t, r, n)
			}
		})
	}
	writers.Wait()
	same("after two writers", runs[0])
	must(t, os.RemoveAll(dir))
	same("after its removal", runs[0])
	for cut := len(want); cut >= 0; cut -= 37 {
		must(t, os.WriteFile(path, append(want[:cut:cut], make([]byte, cut%2*len(want))...), 0o644))
		same(fmt.Sprint("after a crash at byte ", cut), runIn(t, dir))
	}
}

// The loss never changes, so the last epoch has had two reductions. A writer that begins in that epoch must know them.
func TestPlateauRates(t *testing.T) {
	dir, steps := t.TempDir(), recipe.Sequence().Len()
	writer := func() *tensorBoardRun {
		r := runIn(t, dir)
		r.recipe.Schedule = job.Schedule{Type: job.SchedulePlateau, Plateau: job.Plateau{Factor: job.Given(0.5), Patience: job.Given(0)}}
		return r
	}
	update(t, writer(), steps-3)
	file := update(t, writer(), steps)
	if n := bytes.Count(file, scalar("train/lr", 0.025)); n != recipe.Sequence().TrainingPerEpoch() {
		t.Errorf("%d steps have the twice reduced rate, want those of one epoch", n)
	}
}

// TensorBoard's own writer gives these bytes for step 2 at second 1, with a loss of 0.5.
func TestFormat(t *testing.T) {
	const want = "1a00000000000000129bd82d09000000000000f03f10022a0d0a0b0a046c6f7373150000003f9714c071"
	if got := fmt.Sprintf("%x", record(event(1e9, 2, summary(scalar("loss", 0.5))))); got != want {
		t.Error(got)
	}
	step := event(1e9, 2, summary(scalar("train/loss", 0.5), scalar("train/accuracy", 0.2),
		scalar("train/lr", float64(recipe.LearningRate(1))), scalar("train/images_per_second", 10)))
	if got := stepEvent(&recipe, []*api.LedgerRow{rowAt(0), rowAt(1)}, recipe.LearningRate(1)); !bytes.Equal(got, step) {
		t.Errorf("%q, want %q", got, step)
	}
}

func TestRoundsCountTheirLocalSteps(t *testing.T) {
	r := recipe
	r.Data.Train, r.LocalSteps = 12*r.Batch, 4
	want := event(1e9, 8, summary(scalar("train/loss", 0.5), scalar("train/accuracy", 0.2),
		scalar("train/lr", float64(r.LocalRate(1, 3))), scalar("train/images_per_second", 10)))
	if got := stepEvent(&r, []*api.LedgerRow{rowAt(0), rowAt(1)}, r.LearningRate(1)); !bytes.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}

func TestCheck(t *testing.T) {
	dir := t.TempDir()
	must(t, os.WriteFile(filepath.Join(dir, "file"), nil, 0o644))
	for path, good := range map[string]bool{".": true, "a/b": true, "file": false, "file/a": false, "a/" + strings.Repeat("x", 300): false} {
		if err := checkTensorBoardDir(filepath.Join(dir, path)); (err == nil) != good {
			t.Errorf("%s: %v", path, err)
		}
	}
	if left, err := os.ReadDir(dir); len(left) != 1 {
		t.Error(left, err)
	}
}

// A setting has one type, whether its value looks like a number or not.
func TestSettingsKeepTheirType(t *testing.T) {
	const number, word = 0x11, 0x1a // the first byte of a Value
	for _, s := range job.Settings() {
		want := byte(word)
		switch s.Zero.(type) {
		case int, uint64, float32:
			want = number
		}
		for _, given := range []string{"40", "32x48", "1e3"} {
			_, value, found := bytes.Cut(hyperparameters(s.Name()+": "+given+"\n"), stringField(1, s.Name()))
			if omitted := want == number && given == "32x48"; found == omitted || found && value[2] != want {
				t.Errorf("%s: %s is written as %.4x, want the type %x", s.Name(), given, value, want)
			}
		}
	}
}
