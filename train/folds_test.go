package train_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"convoy/internal/evaluate/crossval"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/formats/rundir"
	"convoy/internal/numeric/measure"
	"convoy/internal/prepare"
	"convoy/internal/runs"
	"convoy/internal/test/skip"
	"convoy/job"
	"convoy/test/clustertest"
	"convoy/train"
)

// writeNoisy writes n images of each of two classes into dir. They overlap, so some predictions are wrong.
func writeNoisy(t *testing.T, dir string, n int, seed uint64) {
	t.Helper()
	random := rand.New(rand.NewPCG(seed, 0))
	for class, name := range []string{"dark", "light"} {
		for i := range n {
			pixels, grey := make([]byte, 28*28), 30*class+random.IntN(50)
			for p := range pixels {
				pixels[p] = byte(grey + random.IntN(170))
			}
			writeFile(t, filepath.Join(dir, name, fmt.Sprintf("p%d_%d.pgm", i/2, i%2)), append([]byte("P5 28 28 255\n"), pixels...))
		}
	}
}

func writeFile(t *testing.T, path string, content []byte) {
	t.Helper()
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, content, 0o644)); err != nil {
		t.Fatal(err)
	}
}

func fileOf(t *testing.T, path ...string) []byte {
	t.Helper()
	content, err := os.ReadFile(filepath.Join(path...))
	if err != nil {
		t.Fatal(err)
	}
	return content
}

func crossValidate(t *testing.T, file job.File, o train.Options) (*train.Result, *crossval.HeldOut) {
	t.Helper()
	res, err := train.Run(t.Context(), file, o)
	if err != nil {
		t.Fatal(err)
	}
	h, err := crossval.ParseHeldOut(fileOf(t, res.Dir, rundir.HeldOut))
	if err != nil {
		t.Fatal(err)
	}
	return res, h
}

func TestFoldsAsJobs(t *testing.T) {
	t.Chdir(t.TempDir())
	writeNoisy(t, "photos", 20, 1)
	writeFile(t, "photos/dark/copy.pgm", fileOf(t, "photos/dark/p3_0.pgm"))
	file := parse(t, "epochs=4", "name=small-conv"+strings.Repeat("-", 52)+"x", "data.folds=3", "data.group_pattern=(p[0-9]+)_")
	res, h := crossValidate(t, file, train.Options{})
	if res.TrainExamples != 41 || res.TestExamples != 0 || !math.IsNaN(res.TestAccuracy) || res.History[3].TestAccuracy != nil || res.Best != nil {
		t.Errorf("a run without test examples has the result %+v", res.Summary)
	}
	foldOf, correct, examples := map[string]int{}, make([]float64, 4), make([]float64, 4)
	for _, e := range h.Examples {
		group, _, _ := strings.Cut(strings.Replace(filepath.Base(e.File), "copy", "p3_", 1), "_")
		if was := foldOf[group]; was != 0 && was != e.Fold {
			t.Errorf("%s is in fold %d, its group in fold %d", e.File, e.Fold, was)
		}
		foldOf[group], examples[e.Fold] = e.Fold, examples[e.Fold]+1
		if measure.Greatest(e.Logits) == int(e.Labels[0]) {
			correct[e.Fold]++
		}
	}
	for fold := 1; fold <= 3; fold++ { // each job was tested on its fold
		run, err := new(runs.Finder).Run(t.Context(), rundir.Job(res.Dir, job.FoldID(res.Job, fold-1)))
		if err != nil {
			t.Fatal(err)
		}
		s, err := run.Status(t.Context())
		if d := runs.DataOf(s); err != nil || s.TestAccuracy != correct[fold]/examples[fold] || d.TrainExamples != 41-int(examples[fold]) {
			t.Errorf("fold %d has %v of %v right, its job %v: %v", fold, correct[fold], examples[fold], s, err)
		}
	}
	pooled := res.CrossValidation
	calibrated, err := scoring.Open(pooled.CalibratedFile)
	if err != nil {
		t.Fatal(err)
	}
	if c := calibrated.Calibration(); pooled.Accuracy != (correct[1]+correct[2]+correct[3])/41 || calibrated.Digest.String() != res.Digest || float32(c.Temperature) != pooled.Temperature || c.Summary.Len() != 41 {
		t.Errorf("pooled %+v, calibration %+v", pooled, c)
	}

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	remove := clustertest.StallAfter("small-conv", 5)
	_, err = train.Run(ctx, file, train.Options{Dir: "cancelled", Events: func(e train.Event) {
		if p, ok := e.(train.Progress); ok && p.Unit == "steps" {
			cancel()
		}
	}})
	remove()
	if !errors.Is(err, train.ErrInterrupted) || !strings.Contains(err.Error(), "during the folds") {
		t.Fatalf("a cancelled run ended with %v", err)
	}
	if _, err := train.Resume(t.Context(), "cancelled", train.Options{Workers: 3}); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{rundir.Model, rundir.HeldOut, rundir.Calibrated, "suspects.csv"} {
		if !bytes.Equal(fileOf(t, "cancelled", name), fileOf(t, res.Dir, name)) {
			t.Errorf("%s differs after an interruption, with three workers", name)
		}
	}
	_, err = train.Run(t.Context(), parse(t, "data.folds=3", "data.group_pattern=(p[0-9]+)_", "model.weights="+res.Dir), train.Options{})
	if !errors.Is(err, train.ErrBadInput) || !strings.Contains(err.Error(), "trained on 41 of the 41 images") {
		t.Errorf("folds from weights that have seen their images: %v", err)
	}
}

// frozenJob has a backbone whose features are worth sharing.
const frozenJob = `model:
  layers: [{type: conv, out: 32, kernel: 3}, {type: relu}, {type: conv, out: 32, kernel: 3}, {type: relu}, {type: gap}, {type: linear, out: 2}]
batch: 8
epochs: 3
`

// frozen trains a backbone, and returns a function that gives jobs for its head on a set with all splits.
func frozen(t *testing.T) func(overrides ...string) job.File {
	t.Chdir(t.TempDir())
	for seed, dir := range []string{"other", "set/train", "set/val", "set/test"} {
		writeNoisy(t, dir, []int{4, 12, 2, 3}[seed], uint64(seed))
	}
	jobOf := func(overrides ...string) job.File {
		file, err := job.Parse([]byte(frozenJob), "job.yaml", overrides...)
		if err != nil {
			t.Fatal(err)
		}
		return file
	}
	if _, err := train.Run(t.Context(), jobOf("data=other", "epochs=1"), train.Options{Dir: "backbone"}); err != nil {
		t.Fatal(err)
	}
	return func(overrides ...string) job.File {
		return jobOf(append([]string{"data=set", "data.folds=3", "model.weights=backbone", "model.freeze=[backbone]", "augment.flip=true"}, overrides...)...)
	}
}

func TestFoldsOfAHeadNeedNoJobs(t *testing.T) {
	skip.Long(t)
	jobOf := frozen(t)
	res, heads := crossValidate(t, jobOf(), train.Options{})
	if jobs, _ := os.ReadDir(filepath.Join(res.Dir, rundir.Jobs)); len(jobs) != 1 || res.TestExamples != 6 || res.Test() == nil || len(heads.Examples) != 24 {
		t.Errorf("%d jobs and %d predictions, with the result %+v", len(jobs), len(heads.Examples), res.Summary)
	}
	uncached, _ := crossValidate(t, jobOf(), train.Options{FeatureMemory: -1, Workers: 3})
	if !bytes.Equal(fileOf(t, uncached.Dir, rundir.HeldOut), fileOf(t, res.Dir, rundir.HeldOut)) {
		t.Error("the predictions differ without the feature cache")
	}
	other, jobs := crossValidate(t, jobOf("early_stop.patience=9"), train.Options{}) // it never stops, but needs jobs
	if !rundir.Exists(rundir.Job(other.Dir, job.FoldID(other.Job, 2))) {
		t.Fatal("the folds of a job that can stop early are not jobs")
	}
	for i, e := range heads.Examples {
		if !slices.Equal(e.Logits, jobs.Examples[i].Logits) {
			t.Errorf("%s has the logits %v, and from a job %v", e.File, e.Logits, jobs.Examples[i].Logits)
		}
	}
}

// TestFoldsOfNumbers checks that heads and jobs use each fold's own scales, and answer in the user's units.
func TestFoldsOfNumbers(t *testing.T) {
	skip.Long(t)
	jobOf, table := frozen(t), "file,rank,square\n"
	files, _ := filepath.Glob("set/*/*/*.pgm")
	for i, file := range files {
		table += fmt.Sprintf("%s,%d,%d\n", filepath.ToSlash(file[len("set/"):]), 2000+i, i*i)
	}
	writeFile(t, "set/labels.csv", []byte(table))
	const targets = "data.target_column=rank,square"
	short, heads := crossValidate(t, jobOf(targets), train.Options{})
	res, jobs := crossValidate(t, jobOf(targets, "early_stop.patience=9"), train.Options{})
	if rundir.Exists(rundir.Job(short.Dir, job.FoldID(short.Job, 0))) || !reflect.DeepEqual(heads, jobs) || jobs.Calibration != nil {
		t.Errorf("heads give %+v, and jobs %+v", heads, jobs)
	}
	s, err := runs.Open(rundir.Job(res.Dir, job.FoldID(res.Job, 0))).Status(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	jobs.Examples = slices.DeleteFunc(jobs.Examples, func(e crossval.Example) bool { return e.Fold != 1 })
	if got, want := jobs.Pooled().Measured.Targets[1].Rmse, s.Test().Measured.Targets[1].Rmse; math.Abs(got/want-1) > 1e-6 {
		t.Errorf("the first fold has the RMSE %v, and its job %v", got, want)
	}
}

func TestFoldsSurviveTheirLeader(t *testing.T) {
	skip.Long(t, skip.Race)
	jobOf := frozen(t)
	c := clustertest.Start(t, clustertest.Config{Replicas: 3, Workers: 2})
	var ids []string
	var want [][]byte
	for i, file := range []job.File{jobOf(), jobOf("early_stop.patience=9")} {
		j, err := prepare.Opener{}.Job(t.Context(), file)
		c.Must(err, "open the job")
		s, err := c.Client.Submit(t.Context(), j.Submission(fmt.Sprint("cross-validation-", i), ""))
		j.Close()
		c.Must(err, "submit")
		c.WaitDone(s.Job)
		content, err := c.Client.HeldOut(t.Context(), s.Job, nil)
		c.Must(err, "the first leader's predictions")
		ids, want = append(ids, s.Job), append(want, content)
	}
	c.Kill(c.Leader())
	for i, id := range ids {
		if got, err := c.Client.HeldOut(t.Context(), id, nil); err != nil || !bytes.Equal(got, want[i]) {
			t.Errorf("the next leader has other predictions for job %s: %v", id, err)
		}
	}
}
