package commands

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime/debug"
	"strings"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"
	"go.uber.org/goleak"

	"convoy/cmd/internal/cli"
	"convoy/internal/formats/rundir"
	"convoy/internal/lab/local"
	"convoy/internal/system/failpoint"
	"convoy/internal/system/sleep"
	"convoy/internal/test/testenv"
)

// leakChecked fails a run of tests that passed but left goroutines behind.
type leakChecked struct{ m *testing.M }

func (l leakChecked) Run() int {
	debug.SetGCPercent(400) // a small heap with much garbage
	code := testenv.WithOwnConfig(l.m.Run)
	if err := errors.Join(goleak.Find(), testenv.RemovePrograms()); code == 0 && err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return code
}

func TestMain(m *testing.M) {
	// Some commands start their own program again, as a coordinator or as a worker.
	if namesCommand := len(os.Args) > 1 && !strings.HasPrefix(os.Args[1], "-"); namesCommand || os.Args[0] == local.WorkerName {
		program()
	}
	_ = os.Unsetenv("COLUMNS") // the tests expect the output of a pipe
	testscript.Main(leakChecked{m}, map[string]func(){"coordinator": program})
}

// brakeVariable names a file. While it exists, each step of a test's own process takes a quarter of a
// second longer.
const brakeVariable = "TEST_BRAKE"

// program is `coordinator` in the processes that tests start.
func program() {
	if brake := os.Getenv(brakeVariable); brake != "" {
		failpoint.OnStep("", func(ctx context.Context, _ int) {
			if rundir.Exists(brake) {
				sleep.For(ctx, 250*time.Millisecond)
			}
		})
	}
	os.Exit(Main())
}

// writeIDX writes the four files of an easy data set of 28 × 28 images: class k
// has a bright bar at row 2k.
func writeIDX(dir string, train, test int) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	for prefix, n := range map[string]int{"train": train, "t10k": test} {
		images := []byte{0, 0, 8, 3, 0, 0, byte(n >> 8), byte(n), 0, 0, 0, 28, 0, 0, 0, 28}
		labels := []byte{0, 0, 8, 1, 0, 0, byte(n >> 8), byte(n)}
		for i := range n {
			class := i % 10
			image := make([]byte, 28*28)
			for x := range 28 {
				image[(2*class+i%3)*28+x] = byte(200 + i%50)
			}
			// A serial number in the last rows keeps the images from being copies of each other, also when mirrored.
			for x, serial := 0, 1+2*i+len(prefix)%2<<12; x < 26; x++ {
				image[25*28+x] = byte(serial >> (x / 2) & 1 * 100)
				image[26*28+x] = image[25*28+x]
			}
			images = append(images, image...)
			labels = append(labels, byte(class))
		}
		for name, content := range map[string][]byte{"images-idx3-ubyte": images, "labels-idx1-ubyte": labels} {
			if err := os.WriteFile(filepath.Join(dir, prefix+"-"+name), content, 0o644); err != nil {
				return err
			}
		}
	}
	return nil
}

// ran runs a command and returns its exit code and what it wrote.
func ran(t *testing.T, args ...string) (code int, stdout, stderr string) {
	t.Helper()
	var out, errs bytes.Buffer
	code = cli.Exit("coordinator", &errs, run(t.Context(), args, &out, &errs))
	if err := wrongAdviceOf(args, errs.String()); err != nil {
		t.Errorf("%q: %v\n%s", args, err, &errs)
	}
	return code, out.String(), errs.String()
}

// decode reads a JSON value into T.
func decode[T any](t *testing.T, text string) (v T) {
	t.Helper()
	if err := json.Unmarshal([]byte(text), &v); err != nil {
		t.Fatalf("%v: %s", err, text)
	}
	return v
}

// command runs a command that succeeds and returns its stdout.
func command(t *testing.T, args ...string) string {
	t.Helper()
	var stdout, stderr bytes.Buffer
	if err := run(t.Context(), args, &stdout, &stderr); err != nil {
		t.Fatalf("%v: %v", args, err)
	}
	return stdout.String()
}
