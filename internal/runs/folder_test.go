package runs

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"convoy/api"
	"convoy/checkpoint"
	"convoy/client"
	"convoy/data"
	"convoy/digest"
	"convoy/internal/cluster/ledger"
	"convoy/internal/formats/rundir"
	"convoy/job"
	"convoy/models"
)

// recordOf makes the folder of a run with one step and the checkpoints of
// some steps, and returns it with the run's recipe.
func recordOf(t *testing.T, steps ...string) (dir string, r job.Recipe) {
	t.Helper()
	dir = t.TempDir()
	at := rundir.Job(dir, "digits-1")
	if err := os.MkdirAll(rundir.Checkpoints(at), 0o755); err != nil {
		t.Fatal(err)
	}
	f := job.Default()
	for _, o := range []string{"model=lenet-relu", "data=digits", "epochs=1", "batch=8"} {
		if err := f.Set(o); err != nil {
			t.Fatal(err)
		}
	}
	r = f.Recipe(data.Digits().Manifest.ForRecipe())
	err := os.WriteFile(filepath.Join(dir, rundir.JobFile), f.YAML(), 0o600)
	state, failed := models.Initial(r)
	if err := errors.Join(err, failed); err != nil {
		t.Fatal(err)
	}
	for i, step := range steps {
		about := checkpoint.Meta{Recipe: r, Step: i + 1, Chain: digest.Of(nil), Digest: state.Digest()}
		if _, err := checkpoint.Write(filepath.Join(rundir.Checkpoints(at), "step-"+step+".safetensors"), state, about); err != nil {
			t.Fatal(err)
		}
	}
	l, err := ledger.Open(rundir.Ledger(at), digest.Of(nil))
	if err != nil {
		t.Fatal(err)
	}
	chain := digest.Of(nil)
	entry := &api.StepCommit{ChainBefore: chain[:], Rows: []*api.CommittedRow{{GradientDigest: make([]byte, 16)}}}
	err = errors.Join(l.Append(ledger.RowsFromCommit(r.Sequence(), entry, 1, ledger.NextRecordChainHash(nil, entry, 1))...), l.Close())
	if err != nil {
		t.Fatal(err)
	}
	return dir, r
}

// TestRecord: whatever of a run is named, its record is found, and the recipe is
// known as long as a checkpoint or the job file is there.
func TestRecord(t *testing.T) {
	dir, r := recordOf(t, "000000001", "000000002")
	at := rundir.Job(dir, "digits-1")
	checkpoints := rundir.Checkpoints(at)
	damage := func(name string) func() error {
		return func() error { return os.WriteFile(filepath.Join(checkpoints, name), []byte("?"), 0o600) }
	}
	for _, c := range []struct {
		what   string
		change func() error
		states int
		recipe bool
	}{
		{"whole", func() error { return nil }, 2, true},
		{"the newest checkpoint is damaged", damage("step-000000002.safetensors"), 1, true},
		{"both are", damage("step-000000001.safetensors"), 0, true},
		{"there are none", func() error { return os.RemoveAll(checkpoints) }, 0, true},
		{"nor a job file", func() error { return os.Remove(filepath.Join(dir, rundir.JobFile)) }, 0, false},
	} {
		if err := c.change(); err != nil {
			t.Fatal(err)
		}
		for _, name := range []string{dir, at, rundir.Ledger(at)} {
			var notes []string
			run, err := localFinder(t, &notes).Run(t.Context(), name)
			if err != nil {
				t.Fatal(err)
			}
			recipe, err := run.Recipe()
			if err != nil || c.recipe && !bytes.Equal(recipe, r.Canonical()) || !c.recipe && len(recipe) > 0 {
				t.Errorf("%s: recipe %s, %v", c.what, recipe, err)
			}
			record, err := run.Record(t.Context())
			if len(record.States) != c.states || (err == nil) != c.recipe || (len(notes) > 0) != (strings.Contains(c.what, "damaged") || c.what == "both are") {
				t.Errorf("%s: %d states, %q, %v, want %d", c.what, len(record.States), notes, err, c.states)
			}
			for _, state := range record.States {
				if state.Step < 1 || state.Step > c.states {
					t.Errorf("%s: a state of step %d", c.what, state.Step)
				}
			}
			rows := 0
			for row, err := range run.Rows(t.Context(), 0) {
				if rows++; err != nil || row.GetStep() != 0 {
					t.Errorf("%s: %v, %v", c.what, row, err)
				}
			}
			if rows != 1 {
				t.Errorf("%s: %d rows", c.what, rows)
			}
		}
	}
}

// A run's calibrated file may have other weights than its newest checkpoint, such as the best ones.
func TestEachModelFileOfARunMeansItself(t *testing.T) {
	dir, _ := recordOf(t, "000000001")
	for _, name := range []string{rundir.Model, rundir.Best, rundir.Calibrated} {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, nil, 0o600); err != nil {
			t.Fatal(err)
		}
		run, err := localFinder(t, new([]string)).Run(t.Context(), path)
		if err != nil {
			t.Fatal(err)
		}
		if model, err := run.Model(t.Context(), false); model != path {
			t.Errorf("%s means the model in %q: %v", name, model, err)
		}
	}
}

// localFinder fails the test if it connects to a cluster.
func localFinder(t *testing.T, notes *[]string) *Finder {
	return &Finder{
		Note: func(text string) { *notes = append(*notes, text) },
		Dial: func() (*client.Client, error) {
			t.Fatal("a path was taken for a job")
			return nil, nil
		},
	}
}

func TestPathsWithoutARun(t *testing.T) {
	empty := t.TempDir()
	for name, want := range map[string]string{filepath.Join(empty, "x"): "name the folder of a run", "x.safetensors": "name the folder of a run", empty: "holds no run"} {
		if _, err := localFinder(t, nil).Run(t.Context(), name); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", name, err, want)
		}
	}
}

func TestFoldersKeepWhatWasMeasured(t *testing.T) {
	dir, s := t.TempDir(), &api.JobStatus{
		Job: "a", TestMeasured: &api.Measured{RarestExamples: 50}, ClassNames: map[uint32]string{1: "cat"}, Copies: &api.Copies{Test: 7},
	}
	r := &folder{dir: dir, job: rundir.Job(dir, s.Job)}
	if err := os.MkdirAll(r.job, 0o755); err != nil || r.storedMeasured() != nil {
		t.Fatalf("%v, or a folder without the file has figures", err)
	}
	if err := WriteMeasured(dir, s); err != nil {
		t.Fatal(err)
	}
	if got := r.storedMeasured(); got.GetTestMeasured().GetRarestExamples() != 50 || got.ClassNames[1] != "cat" || got.Copies.GetTest() != 7 {
		t.Errorf("%v", got)
	}
}
