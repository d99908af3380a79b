//go:build released

package released

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"convoy/internal/test/binaries"
)

// A release is a commit that this checkout is compared with.
type release struct {
	commit           string
	format           int    // the version of what it stores
	source, programs string // folders
}

var releases = []*release{{commit: "ab39832", format: 1}, {commit: "1e7accf", format: 2}}

// each runs a test for every release.
func each(t *testing.T, test func(*testing.T, *release)) { since(t, 1, test) }

// since runs a test for the releases whose format has at least this version.
func since(t *testing.T, format int, test func(*testing.T, *release)) {
	t.Parallel()
	for _, r := range releases {
		if r.format >= format {
			t.Run(r.commit, func(t *testing.T) { test(t, r) })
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
	dir, err := os.MkdirTemp("", "convoy-released-")
	if err != nil {
		return 1, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir), binaries.Clean()) }()
	for _, r := range releases {
		if err := r.build(filepath.Join(dir, r.commit)); err != nil {
			return 1, err
		}
	}
	return m.Run(), nil
}

// build unpacks the release into a folder and compiles it.
func (r *release) build(dir string) error {
	r.source, r.programs = filepath.Join(dir, "source"), filepath.Join(dir, "bin")
	if err := os.MkdirAll(r.source, 0o700); err != nil {
		return err
	}
	for _, step := range []string{
		"git cat-file -e " + r.commit + "^{commit} 2>/dev/null || git fetch --quiet --unshallow",
		`git -C "$(git rev-parse --show-toplevel)" archive ` + r.commit + ` | tar -x -C "` + r.source + `"`,
		`cd "` + r.source + `" && go build -ldflags "-s -w" -o "` + r.programs + `/" ./cmd/coordinator ./cmd/worker`,
	} {
		c := exec.Command("bash", "-o", "pipefail", "-c", step)
		if out, err := c.CombinedOutput(); err != nil {
			return fmt.Errorf("commit %s is needed, in a clone with its history: %s: %w\n%s", r.commit, step, err, out)
		}
	}
	return nil
}

// said is how a program ended and what it printed.
type said struct {
	code           int
	stdout, stderr string
}

// ask runs a program in a folder. name is coordinator or worker.
func ask(t *testing.T, bin, name, dir string, args ...string) said {
	t.Helper()
	c := exec.CommandContext(t.Context(), filepath.Join(bin, name), args...)
	var stdout, stderr bytes.Buffer
	c.Dir, c.Stdout, c.Stderr = dir, &stdout, &stderr
	c.Env = append(os.Environ(), "TERM=dumb", "COLUMNS=10000") // one line for each flag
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

// write puts a file into a folder.
func write(t *testing.T, dir, name, text string) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}
