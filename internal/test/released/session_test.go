//go:build released

package released

import (
	"encoding/json"
	"fmt"
	"image"
	"image/color"
	"image/png"
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"convoy/internal/test/binaries"
	"convoy/internal/test/testports"
)

// shape collects the fields of JSON text, each with the kinds of value that it had.
func shape(t *testing.T, command, text string, into map[string]bool) {
	t.Helper()
	d := json.NewDecoder(strings.NewReader(text))
	for {
		var v any
		err := d.Decode(&v)
		if err == io.EOF {
			return
		} else if err != nil {
			t.Fatalf("%s prints no JSON: %v\n%s", command, err, text)
		}
		fields(command, v, into)
	}
}

func fields(at string, v any, into map[string]bool) {
	switch v := v.(type) {
	case map[string]any:
		for key, value := range v {
			fields(at+"."+key, value, into)
		}
	case []any:
		for _, value := range v {
			fields(at+"[]", value, into)
		}
	case nil:
	default:
		into[fmt.Sprintf("%s %T", at, v)] = true
	}
}

// complete reports whether a job's status has all fields that it gets while the job trains.
// Until then some are null or left out, depending on how fast the machine is.
func complete(status string) bool {
	var s struct {
		TrainLoss    *float64 `json:"train_loss"`
		TestAccuracy *float64 `json:"test_accuracy"`
		Digest       string   `json:"digest"`
		Checkpoint   string   `json:"checkpoint_sha256"`
	}
	err := json.Unmarshal([]byte(status), &s)
	return err == nil && s.TrainLoss != nil && s.TestAccuracy != nil && s.Digest != "" && s.Checkpoint != ""
}

// occasional finds what a program may show or not, as it happens: the reason why a job
// waits, and counts of what was lost or refused, whose names package metrics tests. For a
// reason that is always shown there is `job submit`.
var occasional = regexp.MustCompile(`^(job [^s].*|job s[^u].*|cluster .*)\.(reason|problem) string$|^metric convoy_(repairs|bus_refused|refused)_total`)

// series finds the metrics of a page with their labels.
var series = regexp.MustCompile(`(?m)^(convoy_\w+)(?:\{(.*)\})? `)

var label = regexp.MustCompile(`(\w+)="`)

func scrape(t *testing.T, addr string, into map[string]bool) {
	t.Helper()
	answer, err := http.Get("http://" + addr + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	page, err := io.ReadAll(answer.Body)
	if err != nil {
		t.Fatal(err)
	}
	_ = answer.Body.Close() // it is read
	for _, m := range series.FindAllStringSubmatch(string(page), -1) {
		var labels []string
		for _, l := range label.FindAllStringSubmatch(m[2], -1) {
			labels = append(labels, l[1])
		}
		into["metric "+m[1]+"{"+strings.Join(labels, ",")+"}"] = true
	}
}

// picture draws a seven.
func picture(t *testing.T, path string) {
	t.Helper()
	img := image.NewGray(image.Rect(0, 0, 28, 28))
	for i := range 18 {
		img.SetGray(5+i, 5, color.Gray{255})
		img.SetGray(5+i, 6, color.Gray{255})
		img.SetGray(22-i/2, 5+i, color.Gray{255})
		img.SetGray(21-i/2, 5+i, color.Gray{255})
	}
	f, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	if err := png.Encode(f, img); err != nil {
		t.Fatal(err)
	}
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
}

const jobFile = "name: small\nmodel: lenet-relu\ndata: digits\nepochs: 1\n"

// laterCommands are those of format 2. Some write the same file twice, as scripts do.
var laterCommands = []string{
	"job status FIRST --why -o json",
	"job tag FIRST kept -o json",
	"job note FIRST good -o json",
	"job compare FIRST SECOND -o json",
	"job logs FIRST -o json",
	"job usage -o json",
	"job model FIRST --best --out best.safetensors -o json",
	"job model FIRST --best --out best.safetensors",
	"job report FIRST -o report.html",
	"job report FIRST -o report.html",
	"job plot run --out curves.svg",
	"job sweep sweep.yaml --dry-run -o json",
	"job sweep sweep.yaml --watch -o json",
	"job sweep list -o json",
	"job delete SECOND --yes -o json",
	"cluster retention --max-jobs 100 --yes -o json",
	"cluster backup backup.tar -o json",
	"cluster backup backup.tar",
	"model export run -o model.onnx -o json",
	"model export run -o model.onnx",
	"data sample digits -n 4 -o four.png -o json",
	"data sample digits -n 4 -o four.png",
	"keys init keys -o json",
	"keys add keys user ada -o json",
	"keys list keys -o json",
	"version -o json",
}

// visit notes how the page answers at each of its routes.
func visit(t *testing.T, page, job string, into map[string]bool) {
	t.Helper()
	for _, route := range []string{
		"GET /", "GET /jobs", "GET /sweep", "GET /network", "GET /log", "GET /ledger", "GET /submit", "GET /events", "GET /absent",
		"POST /submit", "POST /pause", "POST /resume", "POST /cancel", "POST /cancel-sweep",
	} {
		method, path, _ := strings.Cut(route, " ")
		request, err := http.NewRequestWithContext(t.Context(), method, "http://"+page+path+"?job="+job, nil)
		if err != nil {
			t.Fatal(err)
		}
		answer, err := http.DefaultClient.Do(request)
		if err != nil {
			t.Fatal(err)
		}
		_ = answer.Body.Close() // only the head is compared
		into[fmt.Sprintf("%s: %d %s", route, answer.StatusCode, answer.Header.Get("Content-Type"))] = true
	}
}

// session uses a release as people and their scripts do, and returns the fields of
// its JSON, its metrics, and its exit codes.
func session(t *testing.T, bin string, format int) map[string]bool {
	c, got, page := newCluster(t), map[string]bool{}, testports.Address(t)
	if format >= 2 {
		c.flags = []string{"--http", page}
	}
	c.start(t, bin)
	write(t, c.dir, "job.yaml", jobFile)
	picture(t, filepath.Join(c.dir, "seven.png"))
	var ids []string // of the jobs, which the commands name FIRST and SECOND
	use := func(args ...string) string {
		t.Helper()
		command := strings.Join(args, " ")
		if slices.Contains([]string{"cluster", "job"}, args[0]) && !slices.Contains(args, "run") {
			args = append(args, "--addr", c.addr)
		}
		for i, a := range args {
			if n := slices.Index([]string{"FIRST", "SECOND"}, a); n >= 0 {
				args[i] = ids[n]
			}
		}
		s := ask(t, bin, "coordinator", c.dir, args...)
		got[fmt.Sprintf("%s: exit code %d", command, s.code)] = true
		if s.code != 0 && s.stderr == "" {
			t.Errorf("%s fails in silence", command)
		}
		if slices.Contains(args, "json") {
			shape(t, command, s.stdout, got)
		}
		return s.stdout
	}
	submit := func(args ...string) {
		t.Helper()
		var job struct{ Job string }
		if err := json.Unmarshal([]byte(use(append([]string{"job", "submit", "job.yaml", "-o", "json"}, args...)...)), &job); err != nil {
			t.Fatal(err)
		}
		ids = append(ids, job.Job)
	}
	// What succeeds.
	use("job", "submit", "job.yaml", "--dry-run", "-o", "json")
	submit()
	submit("--set", "epochs=100")
	use("job", "watch", "FIRST", "-o", "json")
	for status := ""; !complete(status); {
		if t.Context().Err() != nil {
			t.Fatalf("the second job has not trained an epoch: %s", status)
		}
		status = ask(t, bin, "coordinator", c.dir, "job", "status", ids[1], "-o", "json", "--addr", c.addr).stdout
	}
	use("cluster", "status", "-o", "json") // while everybody has a job
	use("job", "list", "-o", "json")
	use("job", "pause", "SECOND", "-o", "json")
	use("job", "resume", "SECOND", "-o", "json")
	use("job", "status", "FIRST", "-o", "json")
	use("job", "history", "FIRST", "-o", "json")
	use("job", "ledger", "FIRST", "-o", "json")
	use("job", "logs", "FIRST")
	use("job", "model", "FIRST")
	use("job", "cancel", "SECOND")
	use("train", "--job", "job.yaml", "--out", "run", "--no-progress", "-o", "json")
	use("job", "history", "run", "-o", "json")
	use("job", "verify", "run", "--steps", "3", "-o", "json")
	use("job", "diff", "run", "run", "-o", "json")
	use("job", "plot", "run", "--out", "curves.svg")
	use("model", "eval", "run", "-o", "json")
	use("model", "predict", "run", "seven.png", "-o", "json")
	use("model", "summary", "lenet", "-o", "json")
	use("model", "list", "-o", "json")
	use("bench", "step", "--model", "lenet", "-o", "json")
	if format >= 2 {
		write(t, c.dir, "sweep.yaml", sweepFile)
		for _, command := range laterCommands {
			use(strings.Fields(command)...)
		}
		visit(t, page, ids[0], got)
	}
	scrape(t, c.metrics, got)
	scrape(t, c.workerMetrics, got)
	// What does not.
	use("job", "status", "nobody")
	use("job", "status")
	use("job", "submit", "absent.yaml")
	use("job", "submit", "job.yaml", "--set", "epochz=1")
	use("train", "--model", "resnet-5000")
	use("train", "--epochs", "0")
	use("train", "--resume", "absent")
	use("train", "--job", "job.yaml", "--out", "run", "--no-progress")
	use("model", "predict", "run", "absent.png")
	use("data", "verify", "absent")
	use("nonsense")
	c.stop(t)
	return got
}

func TestJSONExitCodesAndMetrics(t *testing.T) { each(t, testJSONExitCodesAndMetrics) }

func testJSONExitCodesAndMetrics(t *testing.T, old *release) {
	before := session(t, old.programs, old.format)
	if len(before) < 200 {
		t.Errorf("only %d fields, metrics and exit codes were seen", len(before))
	}
	gone := slices.DeleteFunc(slices.Sorted(maps.Keys(before)), occasional.MatchString)
	// Some fields exist only in a phase that a command may just miss, so they get further sessions.
	for try := 0; try < 3 && len(gone) > 0 && !t.Failed(); try++ {
		now := session(t, binaries.Build(t), old.format)
		gone = slices.DeleteFunc(gone, func(what string) bool { return now[what] })
		if slices.ContainsFunc(gone, func(what string) bool { return strings.Contains(what, ": exit code ") }) {
			break
		}
	}
	for _, what := range gone {
		t.Errorf("gone: %s", what)
	}
}
