package commands

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"github.com/spf13/cobra"

	"convoy/client"
	"convoy/cmd/internal/cli/commands/benchcmd"
	"convoy/cmd/internal/cli/page"
	"convoy/internal/lab"
	"convoy/internal/lab/chaos"
	"convoy/internal/test/hubtest"
	"convoy/internal/test/skip"
	"convoy/internal/test/testenv"
	"convoy/internal/text/layout"
	"convoy/keys"
	"convoy/test/clustertest"
)

// A tour runs commands, and checks their JSON against the schema and their text against the width.
type tour struct {
	*testing.T
	schemas *jsonschema.Compiler
	schema  string          // its path
	seen    map[string]bool // definitions
}

func newTour(t *testing.T) tour {
	path, err := filepath.Abs(schemaFile)
	must(t, err)
	t.Setenv("COLUMNS", "80")
	schemas := jsonschema.NewCompiler()
	schemas.AssertFormat()
	return tour{t, schemas, path, map[string]bool{}}
}

// eachCommand visits c and all below it.
func eachCommand(c *cobra.Command, visit func(*cobra.Command)) {
	visit(c)
	for _, sub := range c.Commands() {
		eachCommand(sub, visit)
	}
}

func definitionOf(c *cobra.Command) string { return strings.ReplaceAll(commandName(c), " ", "-") }

// copied matches a line with only a command, a link or the path of downloaded weights, which stay whole.
var copied = regexp.MustCompile("^ *(`[^`]*`\\S*|.*coordinator (train --job|model \\w+) (runs|calibrated).*|https?://\\S+|weights +\\S+)$")

func (t tour) fits(command, text string) {
	t.Helper()
	for line := range strings.SplitSeq(text, "\n") {
		if layout.Width(line) > layout.Standard && !copied.MatchString(line) {
			t.Errorf("%s prints %d columns:\n%s", command, layout.Width(line), line)
		}
	}
}

// valid checks one value, and returns it if it is an object.
func (t tour) valid(definition, text string) map[string]any {
	t.Helper()
	s, err := t.schemas.Compile(t.schema + "#/$defs/" + definition)
	must(t.T, err)
	v, err := jsonschema.UnmarshalJSON(strings.NewReader(text))
	if err = cmp.Or(err, s.Validate(v)); err != nil {
		t.Errorf("%s: %v\n%s", definition, err, text)
	}
	t.seen[definition] = true
	object, _ := v.(map[string]any)
	return object
}

func (t tour) run(code int, line string) (stdout, stderr string) {
	t.Helper()
	got, stdout, stderr := ran(t.T, strings.Fields(line)...)
	if got != code {
		t.Fatalf("%s: exit code %d, want %d\n%s%s", line, got, code, stdout, stderr)
	}
	return stdout, stderr
}

func (t tour) json(code int, line string) map[string]any {
	t.Helper()
	stdout, _ := t.run(code, line+" -o json")
	c, _, err := root().Find(strings.Fields(line))
	must(t.T, err)
	switch name := definitionOf(c); {
	case name == "job-ledger" || name == "job-logs":
		for row := range strings.Lines(stdout) {
			t.valid(name, row)
		}
		return nil
	case strings.Contains(line, ".yaml --dry-run"):
		return t.valid(name+"-dry-run", stdout)
	case strings.HasPrefix(line, "train --sweep"):
		return t.valid("train-sweep", stdout)
	case strings.HasPrefix(line, "job cancel --where"):
		return t.valid("job-cancel-where", stdout)
	case line == "job web --link":
		return t.valid("job-web-link", stdout)
	default:
		return t.valid(name, stdout)
	}
}

func (t tour) text(code int, line string) {
	t.Helper()
	stdout, stderr := t.run(code, line)
	t.Logf("$ %s\n%s%s", line, stdout, stderr)
	t.fits(line, stdout+stderr)
}

// both runs commands that can be repeated, as JSON and as text.
func (t tour) both(code int, lines ...string) {
	t.Helper()
	for _, line := range lines {
		t.json(code, line)
		t.text(code, line)
	}
}

// fails checks the exit code, and the error for scripts.
func (t tour) fails(code int, kind, line string) {
	t.Helper()
	_, stderr := t.run(code, line+" -o json")
	last := t.valid("error", stderr[strings.LastIndex(stderr, "\n{")+1:])
	if last["error"] != kind || fmt.Sprint(last["exit_code"]) != strconv.Itoa(code) {
		t.Errorf("%s: %v, want %s", line, last, kind)
	}
}

// completes waits until Tab offers a name. One attempt can run into its time limit.
func (t tour) completes(c *clustertest.Cluster, line, name string) {
	t.Helper()
	c.Eventually(line+" completes to "+name, func(context.Context) bool {
		return slices.Contains(strings.Fields(command(t.T, strings.Split("__complete "+line, " ")...)), name)
	})
}

const tourJob = `name: a-long-name-for-one-experiment
model: {layers: [{type: conv, out: 2, kernel: 3}, {type: flatten}, {type: linear, out: 10}]}
data: {dir: bars, validation: 0.25}
epochs: 1
batch: 8
optimizer: {lr: 0.01}
`

const tourSweep = tourJob + `sweep:
  method: grid
  parameters: {optimizer.lr: [0.0123, 0.1], optimizer.momentum: [0.9], optimizer.weight_decay: [0.0005], schedule.type: [cosine]}
`

// notToured are the commands without a result, and those of TestCommandsThatStartPrograms.
var notToured = []string{"serve", "nats", "up", "chaos", "scaling"}

// TestEveryCommand fails for a command without -o json, or that no part of the tour runs.
func TestEveryCommand(test *testing.T) {
	skip.Long(test)
	t := newTour(test)
	t.Chdir(t.TempDir())
	must(test, errors.Join(writeIDX("bars", 40, 20), os.WriteFile("job.yaml", []byte(tourJob), 0o644), os.WriteFile("sweep.yaml", []byte(tourSweep), 0o644)))
	c := startPageCluster(test).Cluster
	t.Setenv(client.AddressVariable, c.Addresses())
	t.keys(c)
	t.tokens(c)
	t.folders(c)
	t.jobs(c)
	t.operations(c)
	t.unreachable()
	eachCommand(root(), func(c *cobra.Command) {
		if group := c.HasSubCommands() && c.Use == c.Name(); !group && c.Runnable() && !slices.Contains(notToured, c.Name()) && !t.seen[definitionOf(c)] {
			t.Errorf("%s needs -o json, an entry in outputs, and a place in this test", c.CommandPath())
		}
	})
}

func TestHelpFits(test *testing.T) {
	t := newTour(test)
	t.Setenv(client.AddressVariable, "") // help shows them as defaults
	t.Setenv(keys.Variable, "")
	eachCommand(root(), func(c *cobra.Command) {
		help, _ := t.run(0, commandName(c)+" --help")
		t.fits(c.CommandPath(), help)
	})
}

func (t tour) keys(c *clustertest.Cluster) {
	t.json(0, "keys init first")
	t.text(0, "keys init second")
	t.json(0, "keys add first user ada")
	t.text(0, "keys add first coordinator the-third-machine-in-room-204")
	t.completes(c, "keys revoke first ", "ada")
	t.run(0, "keys add "+c.Authority.Dir+" admin guide gone")
	t.Setenv(keys.Variable, filepath.Join(c.Authority.Dir, "guide"))
	t.both(0, "keys list first", "keys revoke "+c.Authority.Dir+" gone")
}

func (t tour) tokens(c *clustertest.Cluster) {
	t.Setenv(keys.ConfigVariable, t.TempDir())
	t.both(0, "token enable "+c.Authority.Dir)
	made := t.json(0, "token create --role user")
	address, _, _ := strings.Cut(c.Addresses(), ",")
	t.both(0, fmt.Sprint("login ", address, " --name visitor --token ", made["token"]), "token list",
		fmt.Sprint("token revoke ", made["token_id"]), "cluster evict visitor", "logout")
}

func (t tour) folders(c *clustertest.Cluster) {
	const run = "runs/手書き数字の実験その一"
	published(t.T)
	t.json(0, "data converter")
	t.both(0, "data check bars")
	t.json(0, "data import bars -o set")
	t.text(0, "data import bars -o json") // the only -o is the folder
	t.json(0, "train --job job.yaml --out "+run)
	t.text(0, "train --job job.yaml --lr 1e-7 --momentum 0.5 --batch 16 --seed 2 --weight-decay 0.001")
	t.both(0, "version", "data fetch fashion-mnist -o fetched", "data verify json", "data sample set -n 1 -o one.png",
		"job tag "+run+" baseline second-attempt without-augmentation", "job note "+run+" "+strings.Repeat("過学習、", 30),
		"job list runs", "job list runs --columns digest,notes,ended", "job compare runs", "job history "+run, "job verify "+run,
		"job plot "+run+" -o curves.svg", "job report "+run+" -o run.html", "train --sweep sweep.yaml --workers 1",
		"model list", "model summary resnet18 --batch 8", "model summary densenet121", "model eval "+run, "model predict "+run+" one.png --as-is",
		"model embed "+run+" one.png -o one.npy", "model explain "+run+" one.png -o map.png",
		"model features "+run+" --filters -o kernels.png", "model export "+run+" -o net.onnx",
		"model calibrate "+run+" -o calibrated.safetensors", "model predict calibrated.safetensors one.png", "model compare "+run+" calibrated.safetensors --data bars",
		"bench step --batch 8 --seconds 0.001 --layer-times", "bench infer --model lenet --seconds 0.001", "bench kernels --model lenet --batch 2 --seconds 0.001",
		"bench cores --model lenet --batch 16 --threads 2,8 --seconds 0.001 --plot cores.svg")
	t.both(1, "job diff "+run+" runs/a-long-name-for-one-experiment-1")
	hubtest.Start(t.T, "org/net", map[string][]byte{"model.safetensors": []byte("weights")})
	t.both(0, "model fetch org/net")
	t.fails(2, "bad_input", "train --no-such-flag")
	t.completes(c, "job diff runs/", run)
	t.completes(c, "model features "+run+" --layer ", "Flatten")
}

func (t tour) jobs(c *clustertest.Cluster) {
	t.json(0, "job submit job.yaml --dry-run")
	done := t.json(0, "job submit job.yaml")["job"].(string)
	t.both(0, "job watch "+done, "job status "+done, "job status --why "+done, "job ledger "+done, "job logs "+done, "job model "+done)
	waits := t.json(0, "job submit job.yaml --set workers.min=4")["job"].(string)
	t.both(0, "job pause "+waits, "job resume "+waits, "job list", "cluster status", "data list")
	t.both(0, "job update "+waits+" --set priority=1", "job cancel --where phase=queued --dry-run", "cluster drain w1 --reason fan")
	t.completes(c, "cluster undrain ", "w1")
	t.both(0, "cluster undrain w1")
	t.completes(c, "job cancel ", waits)
	t.json(0, "job cancel "+waits)
	t.fails(4, "cancelled", "job watch "+waits)
	t.fails(1, "failed", "job watch nothing")

	won := t.json(0, "job sweep sweep.yaml")["sweep"].(string)
	lost := t.json(0, "job sweep sweep.yaml --set workers.min=4")["sweep"].(string)
	t.json(0, "job sweep cancel "+lost)
	t.fails(4, "cancelled", "job sweep watch "+lost)
	t.both(0, "job sweep sweep.yaml --dry-run", "job sweep watch "+won, "job sweep status "+won, "job sweep list")
	t.completes(c, "job sweep status ", won)
	if table, _ := t.run(0, "job compare "+won); !strings.Contains(table, won+"-1") || !strings.Contains(table, won+"-2") {
		t.Errorf("the comparison of a sweep lacks a trial:\n%s", table)
	}
	if _, advice := t.run(1, "job delete "+won); !strings.Contains(advice, "--where sweep="+won) {
		t.Errorf("deleting a sweep by its id: %s", advice)
	}
	t.completes(c, "data delete ", "bars")
	t.both(0, "job usage", "job delete --dry-run "+done, "data delete --dry-run bars", "cluster retention --max-jobs 1 --dry-run")
}

// interrupting ends a command when it has printed its result.
type interrupting struct {
	printed   bytes.Buffer
	interrupt func()
}

func (w *interrupting) Write(p []byte) (int, error) {
	w.interrupt()
	return w.printed.Write(p)
}

func (t tour) operations(c *clustertest.Cluster) {
	ctx, cancel := context.WithCancel(t.Context())
	links := &interrupting{interrupt: cancel}
	must(t.T, run(ctx, []string{"job", "web", "--http", page.AnyPage, "-o", "json"}, links, t.Output()))
	t.valid("job-web", links.printed.String())
	t.both(0, "healthcheck --timeout 1m", "job web --link", "cluster backup all.tar", "cluster restore all.tar --check",
		"cluster transfer-leader "+c.Leader(),
		"cluster add third="+testenv.ReserveAddress(t)+"/"+testenv.ReserveAddress(t))
	t.completes(c, "cluster remove ", "third")
	t.json(0, "cluster remove third")
	c.StopReplica("r2")
	t.both(1, "cluster recover --store "+filepath.Join(c.Dir, "r2"))
	t.json(0, "cluster recover --yes --store "+filepath.Join(c.Dir, "r2"))
}

// unreachable runs every command that has --addr against a port where nothing listens.
func (t tour) unreachable() {
	t.Setenv(client.AddressVariable, testenv.ReserveAddress(t))
	t.both(3, "doctor", "healthcheck")
	t.fails(2, "bad_input", "train --weights job")
	special := map[string]string{
		"bench scaling": "job.yaml --addr " + testenv.ReserveAddress(t), "cluster add": "d=" + testenv.ReserveAddress(t) + "/" + testenv.ReserveAddress(t), "job diff": "a b", "job list": " ", "job web": "--link", "job plot": "a -o a.svg",
		"job report": "a -o a.html", "job submit": "job.yaml", "job sweep": "sweep.yaml", "job update": "a --set priority=1", "keys revoke": "first ada", "token enable": "first", "model export": "a -o a.onnx",
		"model calibrate": "a", "model compare": "a b --data digits", "model predict": "a one.png", "model embed": "a one.png -o a.npy", "model explain": "a one.png -o a.png", "model features": "a --filters -o a.png",
	}
	eachCommand(root(), func(c *cobra.Command) {
		name, argument := commandName(c), ""
		if c.Use != c.Name() {
			argument = "a"
		}
		if c.Flag("addr") != nil && c.Flag("output") != nil && name != "cluster recover" && name != "cluster restore" {
			line := name + " " + cmp.Or(special[name], argument)
			code, kind := 3, "unreachable"
			if strings.HasPrefix(name, "model ") { // a mistyped folder is more likely
				code, kind = 2, "bad_input"
			}
			t.text(code, line)
			t.fails(code, kind, line)
		}
	})
}

// TestCommandsThatStartPrograms completes the tour, and runs each command only once.
func TestCommandsThatStartPrograms(test *testing.T) {
	skip.Long(test)
	t := newTour(test)
	bin, dir := testenv.BuildPrograms(t), t.TempDir()
	must(t.T, errors.Join(writeIDX(filepath.Join(dir, "bars"), 400, 20), os.WriteFile(filepath.Join(dir, "job.yaml"), []byte(tourJob), 0o644)))
	start := func(definition, line string) string {
		c := exec.CommandContext(t.Context(), filepath.Join(bin, "coordinator"), strings.Fields(line+" --replicas 1 -o json")...)
		c.Dir, c.Stderr, c.Env = dir, t.Output(), append(os.Environ(), "TMPDIR="+dir)
		out, _ := c.Output() // chaos prints its report even if the job was too short for the fault
		t.valid(definition, string(out))
		return string(out)
	}
	var out bytes.Buffer
	w := layout.Fitted(&out)
	report := decode[chaos.Report](t.T, start("chaos", "chaos job.yaml --duplicate --workers 1 --times 1 --set epochs=4"))
	report.Logs = ""
	must(t.T, benchcmd.PrintChaos(w, report))
	must(t.T, benchcmd.PrintScaling(w, decode[lab.ScalingResult](t.T, start("bench-scaling", "bench scaling --workers 1 --batch 8 --seconds 1 --simulate-compute 5ms"))))
	times := decode[lab.Times](t.T, start("bench-scaling-to-accuracy", "bench scaling job.yaml --to-accuracy 0.01 --local-steps 4 --workers 2 --seconds 1"))
	if len(times.Estimates) != 2 || times.Estimates[1].Basis != lab.Simulated {
		t.Errorf("estimates %+v, want one from a cluster", times.Estimates)
	}
	must(t.T, benchcmd.PrintTimes(w, times))
	t.fits("chaos or bench scaling", out.String())
}
