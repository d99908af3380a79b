//go:build released

package released

import (
	"encoding/json"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"syscall"
	"testing"

	"convoy/internal/system/failpoint"
	"convoy/internal/test/testenv"
)

// The tests of this file open the cross-validations that are stored since release 5. They spell
// out the names of the release's files, so that they do not follow a change of this checkout's.

// foldsJob trains all layers, so each fold is a job.
const foldsJob = `name: folds
model:
  layers: [{type: conv, out: 4, kernel: 2, stride: 16}, {type: relu}, {type: flatten}, {type: linear, out: 2}]
data: {name: noise, dir: noise, folds: 3}
batch: 8
micro_batches: 2
epochs: 2
checkpoint: {every: 4}
`

// frozenJob has a backbone whose features are shared.
const frozenJob = `model:
  layers: [{type: conv, out: 8, kernel: 3}, {type: conv, out: 16, kernel: 3}, {type: relu}, {type: gap}, {type: linear, out: 2}]
  freeze: backbone
epochs: 3
batch: 16
micro_batches: 4
optimizer: {lr: 0.1}
`

// crossValidation is what a user gets from a job with folds.
type crossValidation struct {
	Digest string
	Pooled struct {
		Folds, Examples int
		Accuracy        float64            `json:"pooled_accuracy"`
		Interval        []float64          `json:"accuracy_interval"`
		Metrics         map[string]float64 `json:"pooled_metrics"`
		Suspects        int                `json:"suspect_count"`
		Temperature     float64
	} `json:"cross_validation"`
	CalibratedSum, SuspectsSum string // SHA-256 of the files
}

// crossValidationOf reads the JSON of a run or job, its calibrated model, and the suspects beside that.
func crossValidationOf(t *testing.T, text, calibrated string) (v crossValidation) {
	t.Helper()
	if err := json.Unmarshal([]byte(text), &v); err != nil || v.Digest == "" || v.Pooled.Examples == 0 || v.Pooled.Temperature == 0 {
		t.Fatalf("want a calibrated cross-validation: %v in\n%s", err, text)
	}
	v.CalibratedSum, v.SuspectsSum = fileSum(t, calibrated), fileSum(t, filepath.Join(filepath.Dir(calibrated), "suspects.csv"))
	return v
}

func (want crossValidation) check(t *testing.T, what string, got crossValidation) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Errorf("%s gives %+v, the release %+v", what, got, want)
	}
}

// TestStoredFoldRuns opens runs of `train --folds` that finished, were interrupted during the folds,
// or crashed.
func TestStoredFoldRuns(t *testing.T) { since(t, 5, testStoredFoldRuns) }

func testStoredFoldRuns(t *testing.T, old *release) {
	now, dir := testenv.BuildPrograms(t), t.TempDir()
	command := commandIn(t, dir)
	// outcome runs a command whose last word is a run.
	outcome := func(bin, line string) crossValidation {
		t.Helper()
		run := line[strings.LastIndex(line, " ")+1:]
		return crossValidationOf(t, command(bin, line), filepath.Join(dir, run, "calibrated.safetensors"))
	}
	const predict = "model predict finished/calibrated.safetensors noise/c0 -o csv"
	type results struct {
		Finished, Frozen crossValidation
		Predictions      string
	}
	want := recall(t, old, dir, func(old *built) (want results) {
		noisyPhotos(t, dir, 60)
		write(t, dir, "job.yaml", foldsJob)
		want.Finished = outcome(old.programs, train+"--job job.yaml --out finished")
		want.Predictions = command(old.programs, predict)
		crash(t, old, dir, strings.Fields(train+"--job job.yaml --out crashed")...)
		slow := &cluster{dir: dir, environment: []string{failpoint.Variable + "=slow:200ms"}}
		p := slow.process(t, old.programs, "coordinator", strings.Fields(train+"--job job.yaml --out interrupted")...)
		endAt(t, p, syscall.SIGINT, filepath.Join(dir, "interrupted", "jobs", "*-fold1", "checkpoints", "*"))

		photos(t, dir)
		write(t, dir, "frozen.yaml", frozenJob)
		command(old.programs, train+"--job frozen.yaml --data photos --resize 64 --out backbone")
		want.Frozen = outcome(old.programs, train+"--job frozen.yaml --data noise --folds 3 --weights backbone --out frozen")
		return want
	})
	for _, line := range []string{
		"job status -o json finished",
		train + "--resume finished",
		train + "--resume interrupted",
		train + "--resume crashed",
		train + "--job finished/job.yaml --out repeated",
	} {
		want.Finished.check(t, line, outcome(now, line))
	}
	for _, line := range []string{"job verify finished", "job verify interrupted", "job compare finished interrupted", "model eval finished"} {
		command(now, line)
	}
	checkOutput(t, dir, predict, want.Predictions)

	// If only the last layer trains, the folds have no jobs.
	if jobs, err := os.ReadDir(filepath.Join(dir, "frozen", "jobs")); err != nil || len(jobs) != 1 {
		t.Fatalf("the frozen run has the jobs %v, want one: %v", jobs, err)
	}
	for _, line := range []string{"job status -o json frozen", train + "--job frozen/job.yaml --out frozen-repeated"} {
		want.Frozen.check(t, line, outcome(now, line))
	}
}

// TestStoredFoldJobs has the new programs take over a cluster's folder, and then restore its backup.
// Both have a finished cross-validation whose folds were jobs, and one that waits for a worker. Since
// release 6 they also have the result of the first.
func TestStoredFoldJobs(t *testing.T) { since(t, 5, testStoredFoldJobs) }

func testStoredFoldJobs(t *testing.T, old *release) {
	now, c := testenv.BuildPrograms(t), newCluster(t)
	command := func(bin, line string) string {
		t.Helper()
		return strings.TrimSpace(succeed(t, bin, "coordinator", c.dir, strings.Fields(line+" --addr "+c.addr)...))
	}
	outcome := func(bin, job string) crossValidation {
		t.Helper()
		command(bin, "job watch "+job)
		out := t.TempDir()
		succeed(t, bin, "coordinator", out, "job", "model", job, "--out", "model.safetensors", "--addr", c.addr)
		calibrated := filepath.Join(out, "model-calibrated.safetensors")
		if bin == now { // earlier releases have written this export beside the checkpoint
			succeed(t, bin, "coordinator", out, "model", "calibrate", job, "--out", calibrated, "--addr", c.addr)
		}
		return crossValidationOf(t, command(bin, "job status -o json "+job), calibrated)
	}
	type jobs struct {
		Finished, Waiting string
		Result            crossValidation
	}
	stored := recall(t, old, c.dir, func(old *built) jobs {
		noisyPhotos(t, c.dir, 60)
		write(t, c.dir, "job.yaml", foldsJob)
		c.startRelease(t, old)
		finished := command(old.programs, "job submit job.yaml")
		want := outcome(old.programs, finished)
		must(t, c.worker.Process.Signal(syscall.SIGSTOP))
		waiting := command(old.programs, "job submit job.yaml")
		command(old.programs, "cluster backup backup.tar")
		must(t, c.worker.Process.Signal(syscall.SIGCONT))
		c.stop(t)
		return jobs{finished, waiting, want}
	})
	finished := stored.Finished

	succeed(t, now, "coordinator", c.dir, "cluster", "restore", "backup.tar", "--store", "restored")
	for _, store := range []string{"data", "restored"} {
		c.flags = []string{"--store", store}
		c.start(t)
		for _, job := range []string{finished, stored.Waiting} {
			stored.Result.check(t, job+" in "+store, outcome(now, job))
		}
		command(now, "job verify "+finished)
		command(now, "job delete --yes "+finished)
		if !eventually(func() bool {
			left, err := filepath.Glob(filepath.Join(c.dir, store, "jobs", finished+"*"))
			return err == nil && left == nil
		}) {
			t.Errorf("%s keeps folders of the deleted job %s or of its folds", store, finished)
		}
		c.stop(t)
	}
}
