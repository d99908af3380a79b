package commands

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"convoy/checkpoint"
	"convoy/internal/cluster/state"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/formats/rundir"
	"convoy/internal/runs"
	"convoy/internal/test/skip"
	"convoy/job"
	"convoy/models"
	"convoy/optim"
	"convoy/test/clustertest"
)

// withClasses writes a set of class folders, which is named after them, as in cat-dog.
func withClasses(t *testing.T, name string) string {
	for k, class := range strings.Split(name, "-") {
		for i := range 10 {
			glowing(t, fmt.Sprintf("%s/%s/%d.png", name, class, i), 1+k, 16, uint64(i)+100*uint64(class[0]))
		}
	}
	return name
}

// continued trains the run in dir up to its second epoch, and returns the state that this starts from.
func continued(t *testing.T, dir, flags, note string) (res runs.Result, start, initial *optim.State) {
	t.Helper()
	res, stderr := trained(t, strings.Fields("train --threads 1 -o json --epochs 2 --drop-classes --resume "+dir+" "+flags)...)
	if !strings.Contains(stderr, note) {
		t.Errorf("%s: want the note %q:\n%s", flags, note, stderr)
	}
	r := decode[job.Recipe](t, string(res.Recipe))
	blob, err := scoring.Start(filepath.Dir(res.ModelFile), r.Schedule.Start)
	must(t, err)
	start, err = models.ZerosFor(r)
	must(t, err)
	must(t, state.LoadWarmStartState(r, blob, start))
	initial, err = models.Initial(r)
	must(t, err)
	return res, start, initial
}

func lastState(t *testing.T, dir string) *optim.State {
	about, err := checkpoint.About(rundir.LastState(dir))
	must(t, err)
	s, err := models.ZerosFor(about.Recipe)
	must(t, err)
	_, err = checkpoint.Load(rundir.LastState(dir), s)
	must(t, err)
	return s
}

// checkRows compares two states whose last tensors are the weights and the biases of the classes. rows
// has the output of was for each class, or -1. The last slot is the average.
func checkRows(t *testing.T, name string, was, now, initial *optim.State, rows []int) {
	t.Helper()
	weights := was.Layout[len(was.Layout)-2]
	width, trunk := weights.Dims[1], len(was.Params)-weights.Len()-weights.Dims[0]
	row := func(v []float32, class int) []float32 {
		classes := (len(v) - trunk) / (width + 1)
		return append(slices.Clone(v[trunk+class*width:][:width]), v[len(v)-classes+class])
	}
	before := append([][]float32{was.Params}, was.Slots...)
	for i, v := range append([][]float32{now.Params}, now.Slots...) {
		if !slices.Equal(v[:trunk], before[i][:trunk]) {
			t.Errorf("%s: vector %d differs before the classifier", name, i)
		}
		for class, from := range rows {
			want := make([]float32, width+1)
			if from >= 0 {
				want = row(before[i], from)
			} else if i == 0 || i == len(was.Slots) {
				want = row(initial.Params, class)
			}
			if !slices.Equal(row(v, class), want) {
				t.Errorf("%s: in vector %d, class %d does not start from output %d", name, i, class, from)
			}
		}
	}
}

const withSlots = "train --threads 1 -o json --epochs 1 --batch 8 --optimizer adam --lr 0.001 --set average.decay=0.9 "

func TestResumeMatchesClassesByName(t *testing.T) {
	skip.Long(t)
	t.Chdir(t.TempDir())
	first, _ := trained(t, strings.Fields(withSlots+"--out one --model lenet-relu --data "+withClasses(t, "cat-dog-fox"))...)
	was := lastState(t, "one")
	for _, c := range []struct {
		set, note string
		rows      []int
	}{
		{"ant-cat-dog", `2 of 3 classes continue from the outputs of one, matched by name (moved: "cat", "dog"; new: "ant"; gone: "fox")`, []int{-1, 0, 1}},
		{"cat-dog-elk-fox", `(moved: "fox"; new: "elk")`, []int{0, 1, -1, 2}},
		{"cat-fox", `(moved: "fox"; gone: "dog")`, []int{0, 2}},
		{"cat-dog-wolf", `continue under other names: "fox" → "wolf"`, []int{0, 1, 2}},
	} {
		_, start, initial := continued(t, "one", "--out from-"+c.set+" --data "+withClasses(t, c.set), c.note)
		checkRows(t, c.set, was, start, initial, c.rows)
		if inPlace := slices.Equal(c.rows, []int{0, 1, 2}); inPlace != (start.Digest().String() == first.Digest) {
			t.Errorf("%s starts from %s, and the run ended with %s", c.set, start.Digest(), first.Digest)
		}
	}

	// A checkpoint names its classes, and the job file repeats the run here and on a cluster.
	must(t, os.Link("one/model.safetensors", "alone.safetensors"))
	_, start, initial := continued(t, "alone.safetensors", "--data ant-cat-dog", "matched by name")
	checkRows(t, "a checkpoint", was, start, initial, []int{-1, 0, 1})
	want, _ := trained(t, strings.Fields("train --resume from-ant-cat-dog -o json")...)
	cluster := clustertest.Start(t, clustertest.Config{Replicas: 3, Workers: 2})
	for _, again := range []string{"train", "job submit --watch --addr " + cluster.Addresses()} {
		again += " --job from-ant-cat-dog/job.yaml"
		says(t, 0, again, want.Digest)
		says(t, 2, again+" --data cat-dog-fox", `moved: "cat", "dog"`, "train --weights from-ant-cat-dog --data ")
	}
}

func TestResumeMatchesTheColumnsOfMultiLabelData(t *testing.T) {
	t.Chdir(t.TempDir())
	rows := ""
	for i := range 32 {
		glowing(t, fmt.Sprintf("set/%d.png", i), i%8, 16, uint64(i))
		rows += fmt.Sprintf("%d.png,%d,%d,%d\n", i, i&1, i>>1&1, i>>2&1)
	}
	must(t, os.WriteFile("set/labels.csv", []byte("file,red,green,blue\n"+rows), 0o644))
	trained(t, strings.Fields(withSlots+"--out one --model lenet-relu --data set --label-column red,green,blue")...)
	must(t, os.WriteFile("set/labels.csv", []byte("file,amber,green,blue\n"+rows), 0o644))
	_, start, initial := continued(t, "one", "--data set --label-column amber,green,blue", `new: "amber"; gone: "red"`)
	checkRows(t, "columns", lastState(t, "one"), start, initial, []int{-1, 0, 1})
}

func TestResumeStopsWithACommandThatWorks(t *testing.T) {
	skip.Long(t)
	t.Chdir(t.TempDir())
	const convolutions = "--set model={layers:[{type:conv,out:8,kernel:3},{type:conv,out:3,kernel:3},{type:conv,out:3,kernel:1},{type:gap}]}"
	for i, c := range []struct{ model, set, names string }{
		{"--model lenet-relu", "ant-bee", `new: "ant", "bee"; gone: "cat", "dog", "fox"`},
		{"--set model={layers:[{type:conv,out:8,kernel:3},{type:flatten},{type:linear,out:3}]}", "cat-dog", `(gone: "fox")`},
		{convolutions, "ant-cat-dog", `moved: "cat", "dog"; new: "ant"; gone: "fox"`},
	} {
		run := fmt.Sprint("run", i)
		trained(t, strings.Fields(withSlots+c.model+" --out "+run+" --data "+withClasses(t, "cat-dog-fox"))...)
		code, _, stderr := ran(t, "train", "--resume", run, "--epochs", "2", "--data", withClasses(t, c.set), "--exclude", "0.png")
		_, advised, _ := strings.Cut(strings.Trim(inBackquotes.FindString(stderr), "`"), "coordinator ")
		if code != 2 || !strings.Contains(stderr, c.names) || !strings.HasSuffix(advised, "--exclude 0.png") {
			t.Fatalf("%s: exit code %d, %s", c.set, code, stderr)
		}
		says(t, 0, advised, "data "+c.set)
	}
}
