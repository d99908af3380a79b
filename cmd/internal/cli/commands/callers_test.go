package commands

import (
	"crypto/rand"
	"fmt"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"

	"convoy/internal/lab"
	"convoy/internal/lab/chaos"
	"convoy/internal/prepare"
	"convoy/internal/runs"
	"convoy/internal/test/skip"
	"convoy/internal/test/testenv"
	"convoy/internal/web"
	"convoy/job"
	"convoy/test/clustertest"
	"convoy/train"
)

// A feature is something that the preparation of a job must do.
type feature struct {
	name, file string
	recipe     string // the start of its hash, as e5f2694d has it
	foldJobs   int
}

const smallNetwork = "model: {layers: [{type: maxpool, kernel: 4}, {type: conv, out: 4, kernel: 3}, {type: relu}, {type: flatten}, {type: linear, out: 2}]}\n"

// deepNetwork has a backbone whose features are worth sharing.
const deepNetwork = "model: {layers: [{type: conv, out: 32, kernel: 3}, {type: relu}, {type: conv, out: 32, kernel: 3}, {type: relu}, {type: gap}, {type: linear, out: 2}]}\n"

var features = []feature{
	{"plain", smallNetwork + "data: {dir: shades}", "efaa2586c618eb07", 0},
	{"validation", smallNetwork + "data: {dir: shades, validation: 0.25}", "9415edafb1620643", 0},
	{"photos", smallNetwork + "data: {dir: photos}\ninput: {resize: 28, fit: crop}", "76bf3ce9f67769d3", 0},
	{"whitening", "model: {layers: [{type: whiten, kernel: 2}, {type: gap}, {type: linear, out: 2}]}\ndata: {dir: shades}", "aeb43f82bc3b8a1a", 0},
	{"pretrained", "model: {name: lenet-bn, pretrained: true}\ndata: {dir: shades}", "e6184d307abf0183", 0},
	{"weights of a run", "model: {weights: earlier}\ndata: {dir: shades}", "31e7bbde4858cb73", 0},
	{"teacher", smallNetwork + "data: {dir: shades}\nteacher: earlier", "36f61c66445772fe", 0},
	{"unlabelled images", smallNetwork + "data: {dir: shades, unlabelled_dir: other}\nteacher: earlier", "5e803c73cd46e807", 0},
	{"folds", smallNetwork + "data: {dir: shades, folds: 2}", "939ce5abed356fc4", 2},
	{"frozen folds", "model: {name: lenet-bn, pretrained: true, freeze: [backbone]}\ndata: {dir: shades, folds: 2}", "ca2c7cfb536deb89", 2},
	{"folds of a head", "model: {weights: deep, freeze: [backbone]}\ndata: {dir: shades, folds: 2}", "a4e4a034bf6b193d", 0},
	{"pretrained folds", "model: {name: lenet-bn, pretrained: true}\ndata: {dir: shades, folds: 2}", "66bd8adf10fc42db", 2},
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
	must(t, os.WriteFile("deep.yaml", []byte(deepNetwork+"data: {dir: other}\nepochs: 1"), 0o644))
	command(t, "train", "--job", "deep.yaml", "--out", "deep")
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

func (t trial) submitted(flags ...string) runs.StatusJSON {
	return decode[runs.StatusJSON](t.T, command(t.T, append([]string{"job", "submit", "job.yaml", "--addr", t.cluster.Addresses(), "-o", "json"}, flags...)...))
}

func (t trial) submit() { t.wantJob(t.submitted().Job) }

func (t trial) goProgram() {
	file, err := prepare.ReadJobFile("job.yaml", nil)
	must(t.T, err)
	prepared, err := train.Prepare(t.Context(), file, train.Options{})
	must(t.T, err)
	defer prepared.Close()
	s, err := t.cluster.Client.Submit(t.Context(), prepared.Submission(strings.ToLower(rand.Text()), ""))
	must(t.T, err)
	t.wantJob(s.GetJob())
}

// sweep tries the command and a Go program. A sweep takes no folds, and must say so.
func (t trial) sweep() {
	must(t.T, os.WriteFile("sweep.yaml", append(contentOf(t.T, "job.yaml"), "sweep: {parameters: {seed: [1, 2]}}"...), 0o644))
	line := "job sweep sweep.yaml --addr " + t.cluster.Addresses()
	if strings.Contains(t.file, "folds") {
		wantAll(t.T, 2, line, "folds")
		return
	}
	if !strings.Contains(t.file, "validation") { // it holds a split out to rank its trials
		validated, err := dryRun(t.T, "job.yaml", "--validation", "0.1")
		must(t.T, err)
		t.recipe = validated.RecipeHash[:16]
	}
	id := strings.TrimSpace(command(t.T, strings.Fields(line)...))
	t.wantJob(job.TrialID(id, 1, 2))
	sweep, err := prepare.ReadSweepFile("sweep.yaml", nil)
	must(t.T, err)
	prepared, err := train.PrepareSweep(t.Context(), sweep, train.Options{})
	must(t.T, err)
	defer prepared.Close()
	r, err := t.cluster.Client.SubmitSweep(t.Context(), prepared.Submission(strings.ToLower(rand.Text()), ""))
	must(t.T, err)
	t.wantJob(r.Trials[0].Job)
}

// post submits a job file in the web UI's form. repeats is the job whose file it is, or "".
func (t trial) post(file, repeats string) (id string, page string) {
	form := url.Values{"file": {file}}
	r, w := httptest.NewRequest("POST", "/submit?job="+repeats, strings.NewReader(form.Encode())), httptest.NewRecorder()
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	ui := web.New(t.cluster.Client)
	ui.Downloads = true
	ui.ServeHTTP(w, r)
	_, id, _ = strings.Cut(w.Header().Get("Location"), "job=")
	return id, w.Body.String()
}

// webForm repeats a job, and then types the feature for a set that was uploaded without it. The form
// opens no path, so it must refuse the features that name one.
func (t trial) webForm() {
	dataOf := func(s runs.StatusJSON) job.Data {
		return decode[job.Recipe](t.T, string(s.Recipe)).Data
	}
	earlier := t.submitted()
	id, page := t.post(earlier.JobFile, earlier.Job)
	if id == "" {
		t.Fatalf("the form does not repeat the job:\n%s", page)
	}
	t.wantJob(id)

	plain := dataOf(t.submitted("--folds", "0", "--validation", "auto"))
	byDigest := regexp.MustCompile(`\{dir: \w+`).ReplaceAllString(string(contentOf(t.T, "job.yaml")), fmt.Sprintf("{name: %q", plain.Manifest))
	id, page = t.post(byDigest, "")
	switch namesPath := strings.Contains(t.file, "earlier") || strings.Contains(t.file, "deep"); {
	case namesPath && (id != "" || !strings.Contains(page, "coordinator job submit")):
		t.Errorf("the form has submitted %q, want a refusal with a remedy:\n%s", id, page)
	case !namesPath && id == "":
		t.Errorf("the form refuses the job:\n%s", page)
	case !namesPath:
		t.wantJob(id)
	}
}

func (t trial) scaling() {
	r := decode[lab.ScalingResult](t.T, command(t.T, "bench", "scaling", "job.yaml", "--addr", t.cluster.Addresses(), "--seconds", "1", "--set", "optimizer.lr=0.001", "-o", "json"))
	if len(r.Points) != 1 || r.Points[0].ImagesPerSec <= 0 {
		t.Errorf("no throughput: %+v", r)
	}
	wantJobs(t.T, t.cluster, 0)
}

func (t trial) chaos() {
	worker := filepath.Join(testenv.BuildPrograms(t.T), "worker")
	r := decode[chaos.Report](t.T, command(t.T, "chaos", "job.yaml", "--kill-worker", "--times", "1", "--replicas", "1", "--workers", "1", "--worker-bin", worker, "--set", "epochs=60", "-o", "json"))
	res, _ := trained(t.T, "train", "--job", "job.yaml", "--epochs", "60", "--out", t.TempDir(), "-o", "json")
	if !r.Passed || r.Digest != res.Digest {
		t.Errorf("digest %s, want %s: %v", r.Digest, res.Digest, r.Problems)
	}
}

func TestEachCallerTakesEachFeature(t *testing.T) {
	amongFeatures(t)
	idle := clustertest.Start(t, clustertest.Config{Replicas: 2})
	working := sync.OnceValue(func() *clustertest.Cluster {
		c := clustertest.Start(t, clustertest.Config{Replicas: 2, Workers: 1})
		awaitWorkers(c, 1)
		return c
	})
	for _, caller := range []struct {
		name           string
		try            func(trial)
		quick, workers bool
	}{
		{"submit", trial.submit, true, false},
		{"Go", trial.goProgram, false, false},
		{"sweep", trial.sweep, false, false},
		{"web form", trial.webForm, false, false},
		{"train", trial.train, false, false},
		{"scaling", trial.scaling, false, true},
		{"chaos", trial.chaos, false, false},
	} {
		t.Run(caller.name, func(t *testing.T) {
			skip.Case(t, caller.quick)
			if caller.name == "chaos" { // two clusters of processes for each feature
				skip.Large(t)
			}
			cluster := idle
			if caller.workers {
				cluster = working()
			}
			for _, f := range features {
				t.Run(f.name, func(t *testing.T) {
					must(t, os.WriteFile("job.yaml", []byte(f.file+"\nbatch: 4\nmicro_batches: 2\nepochs: 8\n"), 0o644))
					caller.try(trial{f, t, cluster})
				})
			}
		})
	}
}
