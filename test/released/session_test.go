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
	"syscall"
	"testing"

	"convoy/internal/test/testenv"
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

// occasional finds what a program shows only at some moments. TestSchema and the tests of
// package metrics cover these names.
var occasional = regexp.MustCompile(strings.Join([]string{
	`^(job [^s].*|job s[^u].*|cluster .*)\.(reason|problem) string$`, // why something waits; `job submit` always says it
	`^metric convoy_(repairs|bus_refused|refused)_total`,             // counts of what was lost or refused
	`\.timing\.(remedies|workers\[\]\.waits_for)`,                    // what limits a step
	`^job (list|pause|resume) .*\.(timing|sums|scaling)\b`,           // `job status` shows them for a job that runs
}, "|"))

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

// firstCommands are those of release 1.
var firstCommands = []string{
	"job list -o json",
	"job pause SECOND -o json",
	"job resume SECOND -o json",
	"job cancel SECOND",
	"job submit job.yaml --dry-run -o json",
	"job status FIRST -o json",
	"job history FIRST -o json",
	"job ledger FIRST -o json",
	"job logs FIRST",
	"job model FIRST",
	"train --job job.yaml --out run --no-progress -o json",
	"job history run -o json",
	"job verify run --steps 3 -o json",
	"job diff run run -o json",
	"job plot run --out curves.svg",
	"model eval run -o json",
	"model predict run seven.png -o json",
	"model summary lenet -o json",
	"model list -o json",
	"bench step --model lenet -o json",
	// These fail.
	"job status nobody",
	"job status",
	"job submit absent.yaml",
	"job submit job.yaml --set epochz=1",
	"train --model resnet-5000",
	"train --epochs 0",
	"train --resume absent",
	"train --job job.yaml --out run --no-progress",
	"model predict run absent.png",
	"data verify absent",
	"nonsense",
}

// laterCommands are those of release 2. Some write the same file twice, as scripts do.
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

// visit notes how a server answers at some routes.
func (s *session) visit(addr string, routes ...string) {
	for _, route := range routes {
		method, path, _ := strings.Cut(route, " ")
		request, err := http.NewRequestWithContext(s.t.Context(), method, "http://"+addr+path+"?job="+s.jobs[0], nil)
		must(s.t, err)
		s.request(route, request)
	}
}

// request notes the status and the type of an answer, and its fields if it is JSON.
func (s *session) request(name string, request *http.Request) {
	answer, err := http.DefaultClient.Do(request)
	must(s.t, err)
	kind := answer.Header.Get("Content-Type")
	s.seen[fmt.Sprintf("%s: %d %s", name, answer.StatusCode, kind)] = true
	if strings.HasPrefix(kind, "application/json") {
		body, err := io.ReadAll(answer.Body)
		must(s.t, err)
		shape(s.t, name, string(body), s.seen)
	}
	must(s.t, answer.Body.Close())
}

// A session uses one release as people and their scripts do.
type session struct {
	*cluster
	t      *testing.T
	bin    string
	number int             // of the last release whose commands are used
	page   string          // the address of the web UI
	jobs   []string        // the IDs for which commands write FIRST and SECOND
	seen   map[string]bool // JSON fields, metrics, exit codes and HTTP answers
}

// observe runs all that a release offers, and returns what it saw.
func observe(t *testing.T, bin string, number int) map[string]bool {
	s := &session{cluster: newCluster(t), t: t, bin: bin, number: number, page: testenv.ReserveAddress(t), seen: map[string]bool{}}
	if number >= 2 {
		s.flags = []string{"--http", s.page}
	}
	s.start(t, bin)
	for _, part := range []func(){s.release1, s.release2, s.release3, s.release4, s.release5, s.release6, s.release7}[:number] {
		part()
		scrape(t, s.metrics, s.seen)
		scrape(t, s.workerMetrics, s.seen)
	}
	s.stop(t)
	return s.seen
}

func (s *session) ask(command string) said {
	args := strings.Fields(command)
	if slices.Contains([]string{"cluster", "job"}, args[0]) && !slices.Contains(args, "run") {
		args = append(args, "--addr", s.addr)
	}
	for i, a := range args {
		if n := slices.Index([]string{"FIRST", "SECOND"}, a); n >= 0 {
			args[i] = s.jobs[n]
		}
	}
	return ask(s.t, s.bin, "coordinator", s.dir, args...)
}

// use runs commands, notes their exit codes and fields, and returns the last one's output.
func (s *session) use(commands ...string) (stdout string) {
	for _, command := range commands {
		answer := s.ask(command)
		s.seen[fmt.Sprintf("%s: exit code %d", command, answer.code)] = true
		if answer.code != 0 && answer.stderr == "" {
			s.t.Errorf("%s fails in silence", command)
		}
		if strings.Contains(command, " json") {
			shape(s.t, command, answer.stdout, s.seen)
		}
		stdout = answer.stdout
	}
	return stdout
}

// await repeats a command until its answer has some fields, and notes that answer.
func (s *session) await(command string, fields ...string) {
	var answer said
	has := map[string]bool{}
	if !eventually(func() bool {
		clear(has)
		answer = s.ask(command)
		shape(s.t, command, answer.stdout, has)
		return answer.code == 0 && !slices.ContainsFunc(fields, func(f string) bool { return !has[command+"."+f] })
	}) {
		s.t.Fatalf("%s never has all of %q: %+v", command, fields, answer)
	}
	maps.Copy(s.seen, has)
}

func (s *session) submit(flags string) {
	var job struct{ Job string }
	must(s.t, json.Unmarshal([]byte(s.use("job submit job.yaml -o json"+flags)), &job))
	s.jobs = append(s.jobs, job.Job)
}

func (s *session) release1() {
	write(s.t, s.dir, "job.yaml", jobFile)
	picture(s.t, filepath.Join(s.dir, "seven.png"))
	must(s.t, s.worker.Process.Signal(syscall.SIGSTOP)) // so both jobs wait when they are submitted
	s.submit("")
	s.submit(" --set epochs=10000")
	must(s.t, s.worker.Process.Signal(syscall.SIGCONT))
	s.use("job watch FIRST -o json")
	status := []string{"train_loss float64", "test_accuracy float64", "digest string", "checkpoint_sha256 string"}
	members := []string{"replicas[].job string", "workers[].job string"}
	if s.number >= 2 {
		status = append(status, "best.checkpoint_sha256 string", "timing.workers[].worker string")
		// Estimates appear only after the leader has timed the steps for a while. On a fast machine,
		// that is later than the end of the first epoch.
		status = append(status, "scaling string")
	}
	if s.number >= 3 {
		members = append(members, "workers[].ranges[].high float64")
	}
	if s.number >= 4 {
		status = append(status, "seconds_left float64")
	}
	s.await("job status SECOND -o json", status...)
	s.await("cluster status -o json", members...)
	s.use(firstCommands...)
}

func (s *session) release2() {
	write(s.t, s.dir, "sweep.yaml", sweepFile)
	s.use(laterCommands...)
	s.visit(s.page, "GET /", "GET /jobs", "GET /sweep", "GET /network", "GET /log", "GET /ledger", "GET /submit", "GET /events", "GET /absent",
		"POST /submit", "POST /pause", "POST /resume", "POST /cancel", "POST /cancel-sweep")
}

func (s *session) release3() {
	photos(s.t, s.dir)
	s.use(
		"data check photos -o json",
		"model predict run photos -o jsonl",
		"model embed run seven.png -o features.npy -o json",
		"model explain run seven.png -o map.png -o json",
		"bench infer --model lenet --seconds 0.1 -o json",
	)
	s.visit(s.page, "GET /mistakes", "GET /photo", "POST /photo")

	addr := testenv.ReserveAddress(s.t)
	s.process(s.t, s.bin, "coordinator", "model", "serve", "run", "--listen", addr)
	if !eventually(func() bool { return s.ask("healthcheck --url http://"+addr+"/health").code == 0 }) {
		s.t.Fatal("the model is not served")
	}
	s.visit(addr, "GET /model", "GET /health", "POST /predict")
	for _, path := range []string{"/predict", "/explain"} {
		photo, err := os.Open(filepath.Join(s.dir, "seven.png")) // the client closes it
		must(s.t, err)
		request, err := http.NewRequestWithContext(s.t.Context(), http.MethodPost, "http://"+addr+path, photo)
		must(s.t, err)
		s.request("a photo to "+path, request)
	}
	scrape(s.t, addr, s.seen)
}

func (s *session) release4() {
	s.use(
		"model calibrate run -o json",
		"model predict run/calibrated.safetensors seven.png -o json",
		"model eval run/calibrated.safetensors -o json",
		"data check photos --label-pattern ^(...)/ --exclude 1.png --group-pattern /([0-9]) -o json",
		"data import photos --resize 32 --out imported -o json",
		// These fail.
		"data import photos --labels absent.csv --out absent",
		"model calibrate absent",
	)
}

func (s *session) release5() {
	noisyPhotos(s.t, s.dir, 60)
	write(s.t, s.dir, "folds.yaml", foldsJob)
	s.use(
		"job submit folds.yaml --out folds.safetensors -o json",
		"job status folds -o json",
		"job model folds --out final.safetensors -o json",
		"train --job folds.yaml --out folds-run --no-progress -o json",
		"model eval folds-run -o json",
		"train --job folds.yaml --folds 0 --teacher folds-run --unlabelled-data photos --out student --no-progress -o json",
		"model export run --with-preprocessing -o whole.onnx -o json",
		// These fail.
		"train --job folds.yaml --folds 1",
		"train --job folds.yaml --teacher ./absent",
	)
	s.visit(s.page, "GET /suspects")
}

func (s *session) release6() {
	flawedPhotos(s.t, s.dir)
	write(s.t, s.dir, "module.yaml", moduleJob+"data: flawed\n")
	s.use(
		"job list -o json", // with the jobs of folds
		"data check flawed --skip-broken -o json",
	)
	// These images train, so the test keeps two of each class. With one, the AUC has no interval.
	write(s.t, s.dir, "flawed/convoy-corrections.csv", "file,label,exclude\nc0/2.ppm,c1,\nc1/1.ppm,c1,yes\n")
	s.use(
		"train --job module.yaml --skip-broken --out flawed-run --no-progress -o json",
		"model eval flawed-run --roc roc.svg -o json",
	)
	flawedPhotos(s.t, s.dir)
	s.use(
		"model compare folds-run student --data flawed --skip-broken --picture changes.png -o json",
		"model predict folds-run noise --sort-into sorted -o json",
		"bench infer --job module.yaml --input 3x64x64 --classes 2 --layer-times --seconds 0.1 -o json",
		// These fail.
		"train --job module.yaml",
		"train --job folds.yaml --corrections absent.csv",
		"model compare folds-run",
	)
	s.visit(s.page, "GET /example", "POST /correct")
}

func (s *session) release7() {
	measurements(s.t, s.dir)
	write(s.t, s.dir, "regression.yaml", regressionJob)
	s.use(
		"train --job regression.yaml --out regression-run --no-progress -o json",
		"model eval regression-run --plot predicted.png -o json",
		"model predict regression-run noise -o json",
		"model calibrate folds-run --positive c1 --sensitivity 0.9 -o json",
		"model eval folds-run/calibrated.safetensors --positive c1 -o json",
		"job submit --data noise --effort 1 --dry-run -o json",
		"job submit regression.yaml --image-list images.csv --dry-run",
		// These fail.
		"train --job regression.yaml --target-column absent",
		"train --job folds.yaml --positive absent",
		"train --effort 99",
	)
}

func TestJSONExitCodesAndMetrics(t *testing.T) {
	t.Parallel()
	now := observe(t, testenv.BuildPrograms(t), newest)
	for _, old := range releases {
		t.Run(old.String(), func(t *testing.T) {
			before := recall(t, old, t.TempDir(), func(old *built) map[string]bool { return observe(t, old.programs, old.number) })
			if len(before) < 200 {
				t.Errorf("only %d fields, metrics and exit codes were seen", len(before))
			}
			for _, what := range slices.Sorted(maps.Keys(before)) {
				if !now[what] && !occasional.MatchString(what) {
					t.Errorf("gone: %s", what)
				}
			}
		})
	}
}
