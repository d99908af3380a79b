package commands

import (
	"bufio"
	"encoding/json"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"

	"convoy/cmd/internal/cli"
	"convoy/internal/runs"
)

// attached is a command whose parent is the test.
type attached struct {
	t       *testing.T
	process *exec.Cmd
	stdin   io.WriteCloser
	events  *bufio.Reader
}

func startAttached(t *testing.T, args ...string) attached {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	a := attached{t: t, process: exec.CommandContext(t.Context(), self, args...)}
	a.process.Env = append(os.Environ(), cli.ParentVariable+"=events")
	if a.stdin, err = a.process.StdinPipe(); err != nil {
		t.Fatal(err)
	}
	stdout, err := a.process.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := a.process.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = a.process.Wait() }) // the context has killed it, if it still ran
	a.events = bufio.NewReader(stdout)
	return a
}

// until returns the value of the next event of a kind, and the output before it. The kind "" is the
// command's end. Any other failure fails the test.
func (a attached) until(kind string) (value, output string) {
	a.t.Helper()
	for {
		line, err := a.events.ReadString('\n')
		if err != nil && kind == "" {
			return "", output
		} else if err != nil {
			a.t.Fatalf("no event %q: %v", kind, err)
		}
		switch event := decode[map[string]json.RawMessage](a.t, line); {
		case event[kind] != nil:
			return string(event[kind]), output
		case event["output"] != nil:
			output += decode[string](a.t, string(event["output"]))
		case event["failure"] != nil:
			a.t.Fatal(line)
		}
	}
}

func (a attached) failure() cli.Failure {
	a.t.Helper()
	value, _ := a.until("failure")
	a.until("")
	_ = a.process.Wait()
	f := decode[cli.Failure](a.t, value)
	if code := a.process.ProcessState.ExitCode(); code != f.ExitCode {
		a.t.Errorf("exit code %d after %s", code, value)
	}
	return f
}

func TestParentInterruptsByClosingStdin(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := writeIDX("bars", 100, 20); err != nil {
		t.Fatal(err)
	}
	var reached uint64
	for range 2 { // the second command continues the run
		a := startAttached(t, "train", "--model=lenet-relu", "--data=bars", "--epochs=10000", "--batch=1", "--threads=1", "--out=run")
		for step := uint64(0); step <= reached; {
			value, _ := a.until("status")
			step = decode[runs.StatusJSON](t, value).Step
			if done, is := decode[map[string]any](t, value)["work_done"].(float64); !is || step > 0 && done <= 0 {
				t.Fatalf("the status has no value for the progress bar: %s", value)
			}
		}
		if err := a.stdin.Close(); err != nil {
			t.Fatal(err)
		}
		if f := a.failure(); f.ExitCode != 130 || !strings.Contains(f.Message, "which is saved") {
			t.Fatalf("%+v", f)
		}
		reached = decode[runs.StatusJSON](t, command(t, "job", "status", "run", "-o", "json")).CheckpointStep
	}
}

func TestParentRepeatsAndAsksForPredictions(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := writeIDX("bars", 100, 20); err != nil {
		t.Fatal(err)
	}
	train := []string{"train", "--model=lenet-relu", "--data=bars", "--epochs=1", "--threads=1", "--out=run", "-o=json"}
	first := decode[runs.Result](t, command(t, train...))
	if _, again := startAttached(t, train...).until(""); decode[runs.Result](t, again).Digest != first.Digest {
		t.Errorf("the repeated command gives %s, want the digest %s", again, first.Digest)
	}
	if f := startAttached(t, append(train, "--seed=2")...).failure(); !strings.Contains(f.Message, "seed is 1, not 2") {
		t.Errorf("another seed: %+v", f)
	}

	const images = "bars/t10k-images-idx3-ubyte"
	want := command(t, "model", "predict", "run", images, "-o=jsonl")
	a := startAttached(t, "model", "predict", "run", "-", "-o=jsonl")
	for _, path := range []string{images, "missing.png", images} {
		if _, err := io.WriteString(a.stdin, path+"\x00\x00"); err != nil {
			t.Fatal(err)
		}
		failure, got := a.until("answered")
		if readable := path == images; readable != (failure == "null") || readable && got != want {
			t.Errorf("%s: failure %s, output %s", path, failure, got)
		}
	}

	if err := writeIDX("bars", 110, 20); err != nil {
		t.Fatal(err)
	}
	if f := startAttached(t, train...).failure(); !strings.Contains(f.Message, "have changed") {
		t.Errorf("other images: %+v", f)
	}
}
