package commands

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"convoy/internal/test/skip"
	"convoy/test/clustertest"
)

// A feature is something that the preparation of a job must do.
type feature struct {
	name, file string
	recipe     string // the start of its hash, as e5f2694d has it
	foldJobs   int
}

const smallNetwork = "model: {layers: [{type: maxpool, kernel: 4}, {type: conv, out: 4, kernel: 3}, {type: relu}, {type: flatten}, {type: linear, out: 2}]}\n"

var features = []feature{
	{"plain", smallNetwork + "data: {dir: shades}", "efaa2586c618eb07", 0},
	{"validation", smallNetwork + "data: {dir: shades, validation: 0.25}", "9415edafb1620643", 0},
	{"photos", smallNetwork + "data: {dir: photos}\ninput: {resize: 28, fit: crop}", "76bf3ce9f67769d3", 0},
	{"whitening", "model: {layers: [{type: whiten, kernel: 2}, {type: gap}, {type: linear, out: 2}]}\ndata: {dir: shades}", "aeb43f82bc3b8a1a", 0},
	{"pretrained", "model: {name: lenet-bn, pretrained: true}\ndata: {dir: shades}", "b182b54a115d84d6", 0},
	{"weights of a run", "model: {weights: earlier}\ndata: {dir: shades}", "31e7bbde4858cb73", 0},
	{"teacher", smallNetwork + "data: {dir: shades}\nteacher: earlier", "36f61c66445772fe", 0},
	{"unlabelled images", smallNetwork + "data: {dir: shades, unlabelled_dir: other}\nteacher: earlier", "5e803c73cd46e807", 0},
	{"folds", smallNetwork + "data: {dir: shades, folds: 2}", "939ce5abed356fc4", 2},
	{"folds of a head", "model: {name: lenet-bn, pretrained: true, freeze: [backbone]}\ndata: {dir: shades, folds: 2}", "baa827f8da62d037", 0},
	{"pretrained folds", "model: {name: lenet-bn, pretrained: true}\ndata: {dir: shades, folds: 2}", "d130f4d92d01177b", 2},
	{"folds with a teacher", smallNetwork + "data: {dir: shades, folds: 2}\nteacher: earlier", "9815aa57ad02a5e8", 2},
}

// amongFeatures makes a folder the current one that has all that the features name.
func amongFeatures(t *testing.T) {
	withPinnedLeNet(t)
	seed := uint64(0)
	for _, folder := range []struct {
		name   string
		images int
	}{{"shades/train", 12}, {"shades/test", 3}, {"other", 4}, {"photos/train", 12}, {"photos/test", 3}} {
		for i := range 2 * folder.images {
			side := 28
			if filepath.Dir(folder.name) == "photos" {
				side = 40 + i
			}
			seed++
			glowing(t, fmt.Sprintf("%s/%s/%d.png", folder.name, []string{"red", "green"}[i%2], i), 1+i%2, side, seed)
		}
	}
	must(t, os.WriteFile("earlier.yaml", []byte(smallNetwork+"data: {dir: other}\nepochs: 1"), 0o644))
	command(t, "train", "--job", "earlier.yaml", "--out", "earlier")
}

// A trial is one feature on its way through the callers.
type trial struct {
	feature
	*testing.T
	cluster *clustertest.Cluster
}

// wantRecipe checks the recipe that a caller has prepared.
func (t trial) wantRecipe(hash string) {
	t.Helper()
	if len(hash) < 16 || hash[:16] != t.recipe {
		t.Errorf("recipe %.16s, want %s", hash, t.recipe)
	}
}

// wantJob checks a job that a caller has submitted, and the jobs of its folds.
func (t trial) wantJob(id string) {
	t.Helper()
	t.wantRecipe(t.cluster.Status(id).GetRecipeHash())
	for fold := 1; fold <= t.foldJobs+1; fold++ {
		if _, err := t.cluster.Client.Status(t.Context(), fmt.Sprint(id, "-fold", fold)); (err == nil) != (fold <= t.foldJobs) {
			t.Errorf("fold %d of %d: %v", fold, t.foldJobs, err)
		}
	}
}

func (t trial) train() {
	res, _ := trained(t.T, "train", "--job", "job.yaml", "--out", t.TempDir(), "-o", "json")
	t.wantRecipe(res.RecipeHash)
}

func (t trial) submit() {
	t.wantJob(decode[struct{ Job string }](t.T, command(t.T, "job", "submit", "job.yaml", "--addr", t.cluster.Addresses(), "-o", "json")).Job)
}

func TestEachCallerTakesEachFeature(t *testing.T) {
	amongFeatures(t)
	idle := clustertest.Start(t, clustertest.Config{Replicas: 2})
	for _, f := range features {
		for _, caller := range []struct {
			name  string
			try   func(trial)
			quick bool
		}{{"submit", trial.submit, true}, {"train", trial.train, false}} {
			t.Run(f.name+"/"+caller.name, func(t *testing.T) {
				skip.Case(t, caller.quick)
				must(t, os.WriteFile("job.yaml", []byte(f.file+"\nbatch: 4\nmicro_batches: 2\nepochs: 8\n"), 0o644))
				caller.try(trial{f, t, idle})
			})
		}
	}
}
