//go:build released

package released

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"convoy/internal/test/testenv"
)

var (
	runAll = flag.Bool("all", false, "build and run every release, and read no recording")
	record = flag.Bool("record", false, "write the recordings that are missing")
)

// A release is a commit whose stored data this checkout must open.
type release struct {
	number        int // also the version of what it stores
	commit        string
	cache, source string       // folders; the first holds the second
	compiled      func() error // compiles the coordinator and the worker, once
	unrecorded    bool         // recall runs the programs
}

var releases = []*release{
	{number: 1, commit: "ab39832"},
	{number: 2, commit: "1e7accf"},
	{number: 3, commit: "6ad6f9c3"},
	{number: 4, commit: "89bc9c8b"},
	{number: 5, commit: "e5f2694d"},
	{number: 6, commit: "c7ab978b"},
	{number: 7, commit: "0d7025d3"},
	{number: 8, commit: "f09ac499"},
}

// previous is the last release. Only its clusters upgrade to this checkout under a running job.
var previous = releases[len(releases)-1]

func (r *release) String() string { return fmt.Sprint("release ", r.number) }

// built is a release whose programs can run. Tests get one from live or recall.
type built struct {
	*release
	programs string // a folder
}

func (r *release) build(t *testing.T) *built {
	t.Helper()
	must(t, r.compiled())
	return &built{r, filepath.Join(r.cache, "bin")}
}

// each runs a test for every release.
func each(t *testing.T, test func(*testing.T, *release)) { since(t, 1, test) }

// since runs a test for a release and all later ones.
func since(t *testing.T, first int, test func(*testing.T, *release)) {
	between(t, first, previous.number, test)
}

// between runs a test for the releases from first to last.
func between(t *testing.T, first, last int, test func(*testing.T, *release)) {
	t.Parallel()
	for _, r := range releases[first-1 : last] {
		t.Run(r.String(), func(t *testing.T) { test(t, r) })
	}
}

// live marks a test that no recording can serve. It runs only with -all.
func live(test func(*testing.T, *built)) func(*testing.T, *release) {
	return func(t *testing.T, r *release) {
		if !*runAll {
			t.Skipf("needs the programs of %v: run `make released-all`", r)
		}
		running := *r
		running.unrecorded = true
		test(t, running.build(t))
	}
}

func TestMain(m *testing.M) {
	code, err := run(m)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		code = 1
	}
	os.Exit(code)
}

func run(m *testing.M) (code int, err error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return 1, err
	}
	defer func() { err = errors.Join(err, testenv.RemovePrograms()) }()
	for _, r := range releases {
		if err := r.unpack(filepath.Join(cache, "convoy-checks", "released", r.commit)); err != nil {
			return 1, err
		}
	}
	return testenv.WithOwnConfig(m.Run), nil
}

// unpack puts the release's source into a folder. The folder stays, so that the next run finds the
// source and the programs there.
func (r *release) unpack(dir string) error {
	r.cache = dir
	r.source = filepath.Join(dir, "source")
	r.compiled = sync.OnceValue(r.compile)
	const script = `
		if [ ! -d "$2" ]; then
			git cat-file -e "$1^{commit}" 2>/dev/null || git fetch --quiet --unshallow
			mkdir -p "$2.part"
			git -C "$(git rev-parse --show-toplevel)" archive "$1" | tar -x -C "$2.part"
			mv "$2.part" "$2"
		fi`
	if out, err := exec.Command("bash", "-eo", "pipefail", "-c", script, "unpack", r.commit, r.source).CombinedOutput(); err != nil {
		return fmt.Errorf("commit %s is needed, in a clone with its history: %w\n%s", r.commit, err, out)
	}
	return nil
}

// compile builds the release's programs, unless an earlier run has. Its flags are those of `make build`,
// so the libraries and all unchanged packages come from Go's build cache.
func (r *release) compile() error {
	programs := filepath.Join(r.cache, "bin")
	if _, err := os.Stat(programs); err == nil {
		return nil
	}
	build := exec.Command("go", "-C", r.source, "build", "-trimpath", "-buildvcs=false", "-ldflags", "-s -w", "-o", programs+".part/", "./cmd/coordinator", "./cmd/worker")
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		return fmt.Errorf("build commit %s: %w\n%s", r.commit, err, out)
	}
	return os.Rename(programs+".part", programs)
}

// eventually reports whether a condition comes true. Its limit only ends a test that hangs.
func eventually(holds func() bool) bool {
	for limit, again := time.After(testenv.PatienceLimit), time.Tick(10*time.Millisecond); !holds(); {
		select {
		case <-again:
		case <-limit:
			return false
		}
	}
	return true
}

// anonymous is the environment that keeps this machine out of the files that a program stores. A run
// records the absolute path of its data. With this PWD, that path holds wherever the test's folder is.
var anonymous = []string{"PWD=/proc/self/cwd", "CONVOY_USER=tester"}

// said is how a program ended and what it printed.
type said struct {
	code           int
	stdout, stderr string
}

// ask runs a program in a folder.
func ask(t *testing.T, bin, name, dir string, args ...string) said {
	t.Helper()
	return askWith(t, nil, bin, name, dir, args...)
}

// askWith is ask with further environment variables.
func askWith(t *testing.T, environment []string, bin, name, dir string, args ...string) said {
	t.Helper()
	c := exec.CommandContext(t.Context(), filepath.Join(bin, name), args...)
	var stdout, stderr bytes.Buffer
	c.Dir, c.Stdout, c.Stderr = dir, &stdout, &stderr
	c.Env = append(os.Environ(), "TERM=dumb", "COLUMNS=10000") // messages are not wrapped
	c.Env = append(c.Env, "GOMAXPROCS=1")                      // the tests fill the cores, so further threads would only poll
	c.Env = slices.Concat(c.Env, anonymous, environment)
	err := c.Run()
	if exit := (*exec.ExitError)(nil); err != nil && !errors.As(err, &exit) {
		t.Fatal(err)
	}
	return said{c.ProcessState.ExitCode(), stdout.String(), stderr.String()}
}

// succeed runs a program that has to succeed and returns its standard output.
func succeed(t *testing.T, bin, name, dir string, args ...string) string {
	t.Helper()
	s := ask(t, bin, name, dir, args...)
	if s.code != 0 {
		t.Fatalf("%s %s: exit code %d\n%s", name, strings.Join(args, " "), s.code, s.stderr)
	}
	return s.stdout
}

// commandIn returns a function that runs a coordinator's command line in dir, which has to succeed.
func commandIn(t *testing.T, dir string) func(bin, line string) string {
	return func(bin, line string) string {
		t.Helper()
		return succeed(t, bin, "coordinator", dir, strings.Fields(line)...)
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// write puts a file below a folder.
func write(t *testing.T, dir, name, text string) {
	t.Helper()
	path := filepath.Join(dir, name)
	must(t, os.MkdirAll(filepath.Dir(path), 0o700))
	must(t, os.WriteFile(path, []byte(text), 0o600))
}

func read(t *testing.T, path ...string) []byte {
	t.Helper()
	content, err := os.ReadFile(filepath.Join(path...))
	must(t, err)
	return content
}
