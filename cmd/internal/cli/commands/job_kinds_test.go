package commands

import (
	"bufio"
	"context"
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"convoy/cmd/internal/cli/page"
	"convoy/internal/formats/rundir"
	"convoy/internal/system/platform"
	"convoy/internal/test/skip"
)

// kindsJob is the second trial of kindsSweep, which wins.
const (
	kindsJob   = "model:\n  layers: [{type: conv, out: 2, kernel: 5}, {type: flatten}, {type: linear, out: 10}]\ndata: {dir: set, validation: 0.25}\nbatch: 16\nepochs: 2\ntags: [good]\noptimizer: {lr: 0.05}\n"
	kindsSweep = kindsJob + "name: search\nsweep: {method: grid, metric: loss, parameters: {optimizer.lr: [0.000001, 0.05]}}\n"
)

// trainKinds writes the files of a job and a sweep, and trains both into the folder runs.
func trainKinds(t *testing.T) {
	t.Chdir(t.TempDir())
	must(t, writeIDX("set", 80, 10))
	must(t, os.WriteFile("job.yaml", []byte(kindsJob), 0o644))
	must(t, os.WriteFile("sweep.yaml", []byte(kindsSweep), 0o644))
	command(t, "train", "--job", "job.yaml", "--threads", "1", "--out", "runs/one")
	command(t, "train", "--sweep", "sweep.yaml", "--workers", "1", "--threads", "1", "--out", "runs/many")
}

// valuesOf returns the values of some keys, from anywhere in a command's JSON.
func valuesOf(t *testing.T, output string, keys []string) map[string][]any {
	found := map[string][]any{}
	var walk func(v any)
	walk = func(v any) {
		switch v := v.(type) {
		case []any:
			for _, element := range v {
				walk(element)
			}
		case map[string]any:
			for _, key := range slices.Sorted(maps.Keys(v)) {
				if slices.Contains(keys, key) {
					found[key] = append(found[key], v[key])
				} else {
					walk(v[key])
				}
			}
		}
	}
	for d := json.NewDecoder(strings.NewReader(output)); d.More(); {
		var v any
		must(t, d.Decode(&v))
		walk(v)
	}
	if len(found) != len(keys) {
		t.Errorf("want the keys %q in %s", keys, output)
	}
	return found
}

// TestEveryKindOfNameGivesTheSameAnswer trains one recipe as a job, as a run, and as the winner of
// a sweep of each kind.
func TestEveryKindOfNameGivesTheSameAnswer(t *testing.T) {
	skip.Long(t)
	address, natsURL := served(t)
	t.Setenv("CONVOY_ADDR", address)
	trainKinds(t)
	command(t, "job", "sweep", "sweep.yaml")
	if code, _, stderr := ran(t, "job", "history", "search"); code != 2 || !strings.Contains(stderr, "no winner yet") {
		t.Errorf("a sweep that waits: exit code %d, %s", code, stderr)
	}
	startWorker(t, address, natsURL)
	command(t, "job", "sweep", "watch", "search")
	command(t, "job", "submit", "job.yaml", "--watch", "--set", "name=set") // the data's folder must not hide it
	must(t, os.WriteFile("a.pgm", []byte("P5 28 28 255\n"+strings.Repeat("ab", 392)), 0o644))

	const results = "phase step epoch digest test_loss recipe_hash checkpoint_sha256 best tags"
	const job, run, sweep, sweepFolder = "set", "runs/one", "search", "runs/many"
	all, single, sweeps := []string{job, run, sweep, sweepFolder}, []string{job, run}, []string{sweep, sweepFolder}
	for _, c := range []struct {
		line, keys string
		names      []string
	}{
		{"job status NAME", results, all},
		{"job watch NAME", results, all},
		{"job history NAME", "epoch lr train_loss test_loss test_accuracy", all},
		{"job ledger NAME --steps 1:", "step chain gradient_digest", all},
		{"job verify NAME --threads 1", "verified verified_steps", all},
		{"job diff NAME runs/one", "equal common_steps recipes_known", all},
		{"job model NAME -o out.safetensors", "checkpoint_step checkpoint_sha256", all},
		{"job model NAME --best -o out.safetensors", "checkpoint_step checkpoint_sha256", all},
		{"job tag NAME new", "tags", all},
		{"job note NAME text", "notes", all},
		{"job list NAME", "digest test_loss", single},
		{"job list NAME", "digest test_loss", sweeps},
		{"job compare NAME", "digest test_loss", single},
		{"job compare NAME", "digest test_loss settings", sweeps},
		{"job sweep status NAME", "phase trial settings outcome test_loss digest", sweeps},
		{"job sweep watch NAME", "phase trial settings outcome test_loss digest", sweeps},
		{"job sweep list NAME", "phase trial digest ended_trial_count", sweeps},
		{"model eval NAME --threads 1", "test_loss class_scores", all},
		{"model eval NAME --best --threads 1", "test_loss class_scores", all},
		{"model predict NAME a.pgm", "probability", all},
		{"model features NAME a.pgm --layer 0 -o out.png", "file", all},
		{"model export NAME -o out.onnx", "bytes", all},
		{"model summary NAME", "params macs layers", all},
	} {
		var first map[string][]any
		for i, name := range c.names {
			code, stdout, stderr := ran(t, strings.Fields(strings.Replace(c.line, "NAME", name, 1)+" -o json")...)
			got := valuesOf(t, stdout, strings.Fields(c.keys))
			if i == 0 {
				first = got
			}
			if code != 0 || !reflect.DeepEqual(got, first) || strings.Contains(stderr, "its winner") != (i >= 2) {
				t.Errorf("%s for %s: exit code %d, %v, want %v\n%s", c.line, name, code, got, first, stderr)
			}
		}
	}
	state := valuesOf(t, command(t, "job", "status", job, "-o", "json"), []string{"digest"})["digest"][0].(string)
	curves := strings.Fields(command(t, "job", "plot", job, "-o", "curves.svg"))[7:]
	for _, name := range all {
		command(t, "job", "report", name, "--best", "-o", "report.html")
		if report := string(contentOf(t, "report.html")); !strings.Contains(report, state) || !strings.Contains(report, "test examples right") {
			t.Errorf("the report of %s lacks the digest or the network", name)
		}
		if log := command(t, "job", "logs", name, "--follow"); !strings.Contains(log, state) {
			t.Errorf("the log of %s: %s", name, log)
		}
		if why := command(t, "job", "status", name, "--why"); !strings.Contains(why, "is finished") {
			t.Errorf("--why of %s: %s", name, why)
		}
		if got := strings.Fields(command(t, "job", "plot", name, "-o", "curves.svg"))[7:]; !slices.Equal(got, curves) {
			t.Errorf("the plot of %s: %q, want %q", name, got, curves)
		}
	}
}

func TestThePageOfFolders(t *testing.T) {
	skip.Long(t)
	trainKinds(t)
	must(t, os.Rename("runs/one", "elsewhere"))
	ctx, stop := context.WithCancel(t.Context())
	said, stderr := io.Pipe()
	go func() {
		_ = stderr.CloseWithError(run(ctx, []string{"job", "web", "runs", "--http", page.AnyPage}, io.Discard, stderr))
	}()
	lines := bufio.NewScanner(said)
	lines.Scan()
	_, link, _ := strings.Cut(lines.Text(), "the page is at ")
	lines.Scan()
	defer func() {
		stop()
		_, _ = io.Copy(io.Discard, said)
	}()
	want := func(code int, path string, form url.Values, texts ...string) {
		t.Helper()
		answer := browse(t, link+path, form)
		_, body, _ := strings.Cut(bodyOf(t, answer), "</script>")
		if answer.StatusCode != code || strings.Contains(body, `method="post"`) || slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(body, text) }) {
			t.Errorf("%s: %s, want %d, no buttons and %q\n%s", path, answer.Status, code, texts, body)
		}
	}
	sweep := filepath.Join("runs", "many")
	trial := filepath.Join(sweep, "trial-2")
	job := "?job=" + url.QueryEscape(trial)
	want(http.StatusOK, "", nil, "Newest sweeps", trial)
	want(http.StatusOK, "sweep?sweep="+url.QueryEscape(sweep), nil, "The winner is", "<polyline")
	want(http.StatusOK, job, nil, "the best is", "<polyline")
	want(http.StatusOK, "network"+job, nil, "test examples right")
	want(http.StatusOK, "log"+job, nil, "finished after")
	want(http.StatusOK, "ledger"+job, nil, "<b>validation</b>")
	want(http.StatusNotFound, "?job=elsewhere", nil, "there is no run")
	want(http.StatusForbidden, "submit", nil)
	want(http.StatusMethodNotAllowed, "cancel"+job, url.Values{})

	// A run that starts later: it has no result, and a process holds its folder.
	must(t, os.Remove(filepath.Join("elsewhere", rundir.Result)))
	if code, _, stderr := ran(t, "job", "watch", "elsewhere"); code != 1 || !strings.Contains(stderr, "train --resume elsewhere") {
		t.Errorf("an interrupted run: exit code %d, %s", code, stderr)
	}
	must(t, os.Rename("elsewhere", "runs/late"))
	lock, err := os.Open(filepath.Join("runs/late", rundir.Lock))
	must(t, err)
	defer func() { must(t, lock.Close()) }()
	must(t, platform.Lock(lock))
	updates := bufio.NewScanner(browse(t, link+"events?view=jobs", nil).Body)
	updates.Buffer(nil, 1<<20)
	for !strings.Contains(updates.Text(), `id=\"run-runs`) {
		if !updates.Scan() {
			t.Fatal("the stream ended without the running run")
		}
	}
}
