//go:build released

package released

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"convoy/internal/test/binaries"
	"convoy/internal/test/patience"
)

// A release is a commit that this checkout is compared with.
type release struct {
	commit                  string
	format                  int          // the version of what it stores
	cache, source, programs string       // folders; the first holds the others
	built                   func() error // compiles the coordinator and the worker, once
}

var releases = []*release{
	{commit: "ab39832", format: 1},
	{commit: "1e7accf", format: 2},
	{commit: "6ad6f9c3", format: 3},
	{commit: "89bc9c8b", format: 4},
	{commit: "e5f2694d", format: 5},
}

// each runs a test for every release.
func each(t *testing.T, test func(*testing.T, *release)) { since(t, 1, test) }

// since runs a test for the releases whose format has at least this version.
func since(t *testing.T, format int, test func(*testing.T, *release)) {
	between(t, format, math.MaxInt, test)
}

// between runs a test for the releases with the formats from first to last.
func between(t *testing.T, first, last int, test func(*testing.T, *release)) {
	t.Parallel()
	for _, r := range releases {
		if first <= r.format && r.format <= last {
			t.Run(r.commit, func(t *testing.T) {
				must(t, r.built())
				test(t, r)
			})
		}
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
	defer func() { err = errors.Join(err, binaries.Clean()) }()
	for _, r := range releases {
		if err := r.unpack(filepath.Join(cache, "convoy-checks", "released", r.commit)); err != nil {
			return 1, err
		}
	}
	return m.Run(), nil
}

// unpack puts the release's source into a folder. The folder stays, so that the next run finds the
// programs up to date.
func (r *release) unpack(dir string) error {
	r.cache, r.source, r.programs = dir, filepath.Join(dir, "source"), filepath.Join(dir, "bin")
	r.built = sync.OnceValue(func() error { return r.compile("./cmd/coordinator", "./cmd/worker") })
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

func (r *release) compile(programs ...string) error {
	args := []string{"-C", r.source, "build", "-buildvcs=false", "-ldflags", "-s -w", "-o", r.programs + "/"}
	if out, err := exec.Command("go", append(args, programs...)...).CombinedOutput(); err != nil {
		return fmt.Errorf("build commit %s: %w\n%s", r.commit, err, out)
	}
	return nil
}

// eventually reports whether a condition comes true. Its limit only ends a test that hangs.
func eventually(holds func() bool) bool {
	for limit, again := time.After(patience.Limit), time.Tick(10*time.Millisecond); !holds(); {
		select {
		case <-again:
		case <-limit:
			return false
		}
	}
	return true
}

// said is how a program ended and what it printed.
type said struct {
	code           int
	stdout, stderr string
}

// ask runs a program in a folder. Without bin, it finds the program on the path.
func ask(t *testing.T, bin, name, dir string, args ...string) said {
	t.Helper()
	c := exec.CommandContext(t.Context(), filepath.Join(bin, name), args...)
	var stdout, stderr bytes.Buffer
	c.Dir, c.Stdout, c.Stderr = dir, &stdout, &stderr
	c.Env = append(os.Environ(), "TERM=dumb", "COLUMNS=10000") // one line for each flag
	if bin != "" {
		c.Env = append(c.Env, "GOMAXPROCS=1") // the tests fill the cores, so further threads would only poll
	}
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

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// write puts a file into a folder.
func write(t *testing.T, dir, name, text string) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}
