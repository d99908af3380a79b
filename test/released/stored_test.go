//go:build released

package released

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"convoy/digest"
	"convoy/internal/formats/rundir"
	"convoy/internal/lists"
	"convoy/internal/test/testenv"
	"convoy/job"
)

// result is what both releases print of a run or a job.
type result struct {
	Digest     string `json:"digest"`
	RecipeHash string `json:"recipe_hash"`
	Phase      string `json:"phase"`
}

func parse(t *testing.T, text string) (r result) {
	t.Helper()
	if err := json.Unmarshal([]byte(text), &r); err != nil {
		t.Fatalf("%v in\n%s", err, text)
	}
	return r
}

// train begins a command that prints a result.
const train = "train --no-progress -o json "

// tinyNetwork has so few weights that its checkpoints can be recorded.
const tinyNetwork = `model:
  layers: [{type: conv, out: 2, kernel: 7, stride: 7}, {type: relu}, {type: flatten}, {type: linear, out: 10}]
`

const tinyJob = tinyNetwork + `name: tiny
data: digits
batch: 500
micro_batches: 2
epochs: 1
optimizer: {lr: 0.01, momentum: 0.9}
checkpoint: {every: 20}
`

// lenetJob has checkpoints that are too large to record.
const lenetJob = "name: small\nmodel: lenet-relu\ndata: digits\nepochs: 1\n"

// TestLargeNetworks repeats the tests of stored files with networks whose checkpoints are too large to record.
func TestLargeNetworks(t *testing.T) { each(t, live(testLargeNetworks)) }

func testLargeNetworks(t *testing.T, old *built) {
	t.Run("run", func(t *testing.T) {
		dir := testStoredRuns(t, old.release, "--model lenet-relu")
		commandIn(t, dir)(old.programs, "model predict now/model.safetensors pictures/test/left/a.png") // despite its card
	})
	t.Run("interrupted run", func(t *testing.T) { testInterruptedRun(t, old.release, "--epochs", "3") })
	t.Run("cluster", func(t *testing.T) { takeOver(t, old.release, lenetJob) })
	t.Run("large batch", func(t *testing.T) { takeOver(t, old.release, largeBatch+"epochs: 1\nwire: {format: bf16, unit: 8}\n") })
	if old.number >= 3 {
		t.Run("photos", func(t *testing.T) { testStoredPhotoRuns(t, old.release, photoNetworks{tuned: "--model resnet20"}) })
	}
}

// TestStoredRuns opens a data set that the release imported, and a finished run on it.
func TestStoredRuns(t *testing.T) {
	each(t, func(t *testing.T, old *release) { testStoredRuns(t, old, "--job job.yaml") })
}

// testStoredRuns returns a folder that has this checkout's run in now.
func testStoredRuns(t *testing.T, old *release, networkFlags string) string {
	now, dir := testenv.BuildPrograms(t), t.TempDir()
	command := commandIn(t, dir)
	line := train + networkFlags + " --data pictures --data-dir set --batch 2 --micro-batches 2 --epochs 2 --lr 0.2 --out "
	before := recall(t, old, dir, func(old *built) result {
		for _, class := range []string{"train/left", "train/right", "test/left", "test/right"} {
			folder := filepath.Join(dir, "pictures", class)
			must(t, os.MkdirAll(folder, 0o700))
			picture(t, filepath.Join(folder, "a.png"))
			picture(t, filepath.Join(folder, "b.png"))
		}
		write(t, dir, "job.yaml", strings.Replace(tinyNetwork, "out: 10", "out: 2", 1))
		command(old.programs, "data import pictures --out set")
		return parse(t, command(old.programs, line+"before"))
	})
	command(now, "data verify set")
	// All its pictures are equal, so a new job would leave out its test images.
	if got := parse(t, command(now, line+"now --set data.copies=ignore")); got.Digest != before.Digest || got.Digest == "" {
		t.Errorf("the imported set gave %s and gives %s", before.Digest, got.Digest)
	}
	for _, args := range [][]string{
		{"job", "verify", "before"},
		{"job", "history", "before"},
		{"job", "diff", "before", "now"},
		{"model", "eval", "before"},
		{"model", "predict", "before", "pictures/test/left/a.png"},
		{"train", "--resume", "before", "--no-progress"},
	} {
		succeed(t, now, "coordinator", dir, args...)
	}
	return dir
}

// fileSum returns the SHA-256 of a file.
func fileSum(t *testing.T, path string) string {
	t.Helper()
	return digest.Of(read(t, path)).String()
}

// trained is the outcome of a run.
type trained struct {
	Digest   string
	ModelSum string // SHA-256
}

// trainAlone returns what the release trains in dir.
func trainAlone(t *testing.T, old *built, dir string, flags ...string) trained {
	t.Helper()
	run := filepath.Join(t.TempDir(), "alone")
	out := succeed(t, old.programs, "coordinator", dir, append([]string{"train", "--no-progress", "-o", "json", "--out", run}, flags...)...)
	return trained{parse(t, out).Digest, fileSum(t, filepath.Join(run, rundir.Model))}
}

// interrupt leaves an interrupted run of the release in dir/run.
func interrupt(t *testing.T, old *built, dir string, flags ...string) {
	t.Helper()
	p := (&cluster{dir: dir}).process(t, old.programs, "coordinator", append([]string{"train", "--no-progress", "--out", "run"}, flags...)...)
	// Temporary files count: a short job may end before a slow disk has stored its checkpoint.
	endAt(t, p, syscall.SIGINT, filepath.Join(rundir.Checkpoints(rundir.Job(filepath.Join(dir, "run"), "*")), "*"))
}

// endAt ends a process with a signal as soon as a file matches the pattern.
func endAt(t *testing.T, p *exec.Cmd, signal syscall.Signal, pattern string) {
	t.Helper()
	if !eventually(func() bool {
		found, err := filepath.Glob(pattern)
		return err == nil && len(found) > 0
	}) {
		t.Fatalf("no file %s", pattern)
	}
	must(t, p.Process.Signal(signal))
	if err := p.Wait(); err == nil {
		t.Fatal("the process finished before the signal")
	}
}

func TestInterruptedRun(t *testing.T) {
	each(t, func(t *testing.T, old *release) { testInterruptedRun(t, old, "--job", "job.yaml", "--epochs", "3") })
}

func testInterruptedRun(t *testing.T, old *release, flags ...string) {
	now, dir := testenv.BuildPrograms(t), t.TempDir()
	want := recall(t, old, dir, func(old *built) trained {
		write(t, dir, "job.yaml", tinyJob)
		interrupt(t, old, dir, flags...)
		return trainAlone(t, old, dir, flags...)
	})
	got := parse(t, succeed(t, now, "coordinator", dir, "train", "--resume", "run", "--no-progress", "-o", "json"))
	if got.Digest != want.Digest || got.Digest == "" {
		t.Errorf("the resumed run has digest %s, a whole one %s", got.Digest, want.Digest)
	}
	if got, want := fileSum(t, filepath.Join(dir, "run", rundir.Model)), want.ModelSum; got != want {
		t.Errorf("the resumed run's model has SHA-256 %s, the release writes %s", got, want)
	}
}

// largeBatch has a layer whose gradient the first release writes out, and new jobs send as factors.
const largeBatch = `name: wide
model:
  layers: [{type: flatten}, {type: linear, out: 1200}, {type: relu}, {type: linear, out: 10}]
data: digits
batch: 320
`

// TestRunsOfBothForms: a run keeps the form of its gradients, and both give the same model.
func TestRunsOfBothForms(t *testing.T) { between(t, 1, 1, live(testRunsOfBothForms)) }

func testRunsOfBothForms(t *testing.T, old *built) {
	now, dir := testenv.BuildPrograms(t), t.TempDir()
	write(t, dir, "job.yaml", largeBatch+"epochs: 1\ncheckpoint: {every: 20}\n")
	train := func(flags ...string) result {
		return parse(t, succeed(t, now, "coordinator", dir, append([]string{"train", "--no-progress", "-o", "json"}, flags...)...))
	}
	interrupt(t, old, dir, "--job", "job.yaml")
	stored, fresh := train("--resume", "run"), train("--job", "job.yaml", "--out", "fresh")
	if stored.Digest != fresh.Digest || stored.RecipeHash == fresh.RecipeHash {
		t.Errorf("stored %+v, new %+v: want one digest of two recipes", stored, fresh)
	}
	var more [2]result
	for i, run := range []string{"run", "fresh"} {
		train("--resume", run) // finished, and its job file does not count as edited
		more[i] = train("--resume", run, "--epochs", "2", "--out", run+"-more")
		succeed(t, now, "coordinator", dir, "job", "verify", run, "--steps", "0:30")
		// Without checkpoints the recipe has to follow from the job file.
		err := filepath.WalkDir(filepath.Join(dir, run), func(path string, _ os.DirEntry, err error) error {
			if filepath.Ext(path) == ".safetensors" {
				return os.Remove(path)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
		succeed(t, now, "coordinator", dir, "job", "verify", run, "--steps", "0:30")
	}
	if more[0] != more[1] || more[0].Digest == fresh.Digest {
		t.Errorf("the runs continue to %+v", more)
	}
}

// TestStoredCluster stops a release's cluster in the middle of a job, and starts this checkout's programs
// on its data. The cluster must raise the version of its log by itself, and finish the job.
func TestStoredCluster(t *testing.T) {
	each(t, func(t *testing.T, old *release) { takeOver(t, old, tinyJob) })
}

func takeOver(t *testing.T, old *release, jobFile string) {
	now, c := testenv.BuildPrograms(t), newCluster(t)
	ids := recall(t, old, c.dir, func(old *built) (ids [2]string) {
		write(t, c.dir, "job.yaml", jobFile)
		c.startRelease(t, old)
		for i := range ids {
			var job struct{ Job string }
			out := succeed(t, old.programs, "coordinator", c.dir, "job", "submit", "job.yaml", "-o", "json", "--addr", c.addr)
			if err := json.Unmarshal([]byte(out), &job); err != nil {
				t.Fatal(err)
			}
			ids[i] = job.Job
		}
		succeed(t, old.programs, "coordinator", c.dir, "job", "watch", ids[0], "--addr", c.addr)
		c.stop(t) // the second job has begun or waits
		return ids
	})

	c.start(t)
	var digests [2]string
	for i, id := range ids {
		succeed(t, now, "coordinator", c.dir, "job", "watch", id, "--addr", c.addr)
		r := parse(t, succeed(t, now, "coordinator", c.dir, "job", "status", id, "-o", "json", "--addr", c.addr))
		digests[i] = r.Digest
		succeed(t, now, "coordinator", c.dir, "job", "model", id, "--out", id+".safetensors", "--addr", c.addr)
	}
	succeed(t, now, "coordinator", c.dir, "job", "verify", ids[0], "--steps", "0:30", "--addr", c.addr)
	if digests[0] != digests[1] || digests[0] == "" {
		t.Errorf("one job has the digests %q", digests)
	}
	// A drain needs version 10 of the log.
	succeed(t, now, "coordinator", c.dir, "cluster", "drain", "w1", "--addr", c.addr)
	c.stop(t)
}

// TestJobFiles resolves each release's example job files, and compares the recipes with the release's. The files
// are hand-written, so they get the changelog's upgrade step.
func TestJobFiles(t *testing.T) {
	resolved := map[string]string{} // recipes by file name and content; most files are in several releases
	each(t, func(t *testing.T, old *release) { testJobFiles(t, old, resolved) })
}

func testJobFiles(t *testing.T, old *release, resolved map[string]string) {
	files, err := filepath.Glob(filepath.Join(old.source, "examples", "*.yaml"))
	if err != nil || len(files) < 5 {
		t.Fatalf("%d job files, %v", len(files), err)
	}
	files = slices.DeleteFunc(files, func(file string) bool { return filepath.Base(file) == "sweep.yaml" }) // TestStoredSweeps compares a sweep's trials
	before := recall(t, old, t.TempDir(), func(old *built) []string {
		return lists.Map(files, func(file string) string { return recipeOf(t, old.programs, file) })
	})
	for i, file := range files {
		key := filepath.Base(file) + string(read(t, file))
		if resolved[key] == "" {
			resolved[key] = recipeOf(t, testenv.BuildPrograms(t), file, upgradeFlags(t, file)...)
		}
		if now := resolved[key]; now != before[i] || now == "" {
			t.Errorf("%s: recipe %s was %s", filepath.Base(file), now, before[i])
		}
	}
}

// upgradeFlags returns the flags that the changelog gives for a named model from scratch with its own learning rate,
// without those for keys that the file sets.
func upgradeFlags(t *testing.T, file string) (flags []string) {
	f, err := job.Parse(read(t, file), file)
	must(t, err)
	if !f.Gives("optimizer.lr") || f.Model == job.Listed || f.Pretrained {
		return nil
	}
	var documented []string
	for _, step := range [][2]string{
		{"batch", "--batch 256"},
		{"micro_batches", "--micro-batches 8"},
		{"optimizer.momentum", "--momentum 0"},
		{"optimizer.clip_norm", "--clip-norm 0"},
		{"schedule.type", "--schedule constant"},
		{"input.normalize", "--normalize auto"},
		{"model.init", "--set model.init=auto"},
	} {
		documented = append(documented, step[1])
		if !f.Gives(step[0]) {
			flags = append(flags, strings.Fields(step[1])...)
		}
	}
	if all := strings.Join(documented, " "); !strings.Contains(string(read(t, "..", "..", "CHANGELOG.md")), all) {
		t.Errorf("the changelog does not give the flags %s", all)
	}
	return flags
}

// recipeOf returns the hash of an example's recipe. The built-in set stands in for those that are not here.
func recipeOf(t *testing.T, bin, file string, flags ...string) string {
	args := append([]string{"job", "submit", file, "--dry-run", "-o", "json", "--set", "data=digits"}, flags...)
	switch name := filepath.Base(file); {
	case strings.HasPrefix(name, "cifar"):
		args = append(args, "--set", "input.resize=224") // for larger images
	case name == "airbench.yaml":
		args = append(args, "--set", "input.resize=32")
	}
	return parse(t, succeed(t, bin, "coordinator", filepath.Dir(filepath.Dir(file)), args...)).RecipeHash
}
