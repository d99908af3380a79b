package train_test

import (
	"path/filepath"
	"testing"

	"convoy/internal/prepare"
	"convoy/internal/test/datafiles"
	"convoy/job"
	"convoy/train"
)

// scriptJob returns a job of three epochs on a script's examples.
func scriptJob(t *testing.T, path string, overrides ...string) job.File {
	t.Helper()
	const text = "{model: {layers: [{type: flatten}, {type: linear, out: 2}]}, epochs: 3, batch: 8, optimizer: {lr: 0.05}, schedule: {type: constant}}"
	file, err := job.Parse([]byte(text), "job.yaml", append([]string{"data.dir=" + path}, overrides...)...)
	if err != nil {
		t.Fatal(err)
	}
	return file
}

func runIn(t *testing.T, dir string, file job.File) *train.Result {
	t.Helper()
	res, err := train.Run(t.Context(), file, train.Options{Dir: dir})
	if err != nil {
		t.Fatal(err)
	}
	return res
}

func TestStoredDraws(t *testing.T) {
	t.Chdir(t.TempDir())
	path := datafiles.Script{Trained: 20, Draws: 3, Side: 4}.Write(t)
	whole := runIn(t, "whole", scriptJob(t, path))
	plain := runIn(t, "plain", scriptJob(t, datafiles.Script{Trained: 20, Side: 4}.Write(t)))
	if whole.TrainExamples != 18 || whole.Steps != plain.Steps || whole.Digest == plain.Digest {
		t.Errorf("with draws %+v, and without %+v", whole.Summary, plain.Summary)
	}
	first := runIn(t, "first", scriptJob(t, path, "epochs=1"))
	if resumed, err := train.Resume(t.Context(), first.Dir, train.Options{Dir: "resumed"}, "epochs=3"); err != nil || resumed.Digest != whole.Digest {
		t.Errorf("resumed: %+v, %v; want the digest %s", resumed, err, whole.Digest)
	}
	recorded, err := prepare.ReadJobFile(filepath.Join(whole.Dir, "job.yaml"), nil)
	if err != nil {
		t.Fatal(err)
	}
	if again := runIn(t, "again", recorded); again.Digest != whole.Digest {
		t.Errorf("job.yaml gives the digest %s, want %s", again.Digest, whole.Digest)
	}

	table := filepath.Join(datafiles.Write(t, map[string][]byte{"changes.csv": []byte("file,label\ndata[2],1\n")}), "changes.csv")
	for override, want := range map[string]string{"data.folds=2": "--folds", "teacher.from=plain": "leave out the teacher", "data.corrections=" + table: "corrections='none'"} {
		_, err := train.Run(t.Context(), scriptJob(t, path, override), train.Options{Dir: "refused"})
		datafiles.CheckError(t, err, []string{"stored draws", want})
	}
}
