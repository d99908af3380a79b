package commands

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"image"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"convoy/cmd/internal/cli"
	"convoy/digest"
	"convoy/internal/formats/picture"
	"convoy/internal/test/skip"
	"convoy/internal/test/testenv"
)

// TestScript runs testdata/script: what a user types and what comes back.
func TestScript(t *testing.T) { runScripts(t, "testdata/script") }

func TestLongScript(t *testing.T) {
	skip.Long(t)
	runScripts(t, "testdata/script/long")
}

func runScripts(t *testing.T, dir string) {
	dir, err := filepath.Abs(dir)
	must(t, err)
	t.Chdir(t.TempDir()) // restores the working directory, which runHere changes
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); usersSetting.MatchString(name) {
			t.Setenv(name, "")
		}
	}
	variables := map[string]string{
		"CONVOY_ADDR":    testenv.ReserveAddress(t), // a mistyped name must not reach a cluster on this machine
		"HF_HUB_OFFLINE": "1",                       // nor Hugging Face
		"HOME":           t.TempDir(),
		"GOMAXPROCS":     os.Getenv("GOMAXPROCS"),
		"CLOSED1":        testenv.ReserveAddress(t),
		"CLOSED2":        testenv.ReserveAddress(t),
	}
	for name, value := range variables {
		t.Setenv(name, value)
	}
	testscript.Run(t, testscript.Params{
		Dir:                 dir,
		RequireExplicitExec: true,
		Setup: func(env *testscript.Env) error {
			for name, value := range variables {
				env.Setenv(name, value)
			}
			return nil
		},
		Cmds: map[string]func(*testscript.TestScript, bool, []string){
			"exits":    exits,
			"idx":      idx,
			"pictures": pictures,
			"digit":    digit,
			"scans":    scans,
			"nowhere":  nowhere,
			"forge":    forge,
			"same":     sameMatch,
			"without":  without,
		},
	})
}

// usersSetting matches the variables that scripts must not inherit.
var usersSetting = regexp.MustCompile(`^(CONVOY|HF|XDG)_`)

// exits checks the exit code of a command: exits 2 coordinator train --lr x.
//
// The command runs in the test's process, because starting a process costs more than most commands.
// `exits 2 exec coordinator …` starts one. A command needs that to see what `env` has set, or to show
// what is written directly to the process's streams.
func exits(ts *testscript.TestScript, neg bool, args []string) {
	want, err := strconv.Atoi(args[0])
	ts.Check(err)
	runner, line := runHere, args[1:]
	if line[0] == "exec" {
		runner, line = runProcess, line[1:]
	}
	if line[0] != "coordinator" {
		ts.Fatalf("usage: exits CODE [exec] coordinator ARGUMENTS")
	}
	code, stderr := runner(ts, line[1:])
	if (code == want) == neg {
		ts.Fatalf("exit code %d, want %d", code, want)
	}
	ts.Check(wrongAdviceOf(line[1:], stderr))
}

func runProcess(ts *testscript.TestScript, args []string) (code int, stderr string) {
	err := ts.Exec("coordinator", args...)
	if exit, is := errors.AsType[*exec.ExitError](err); is {
		code, err = exit.ExitCode(), nil
	}
	ts.Check(err)
	return code, ts.ReadFile("stderr")
}

// workingDirectory lets scripts, which run in parallel, take turns.
var workingDirectory sync.Mutex

func runHere(ts *testscript.TestScript, args []string) (code int, stderr string) {
	workingDirectory.Lock()
	defer workingDirectory.Unlock()
	ts.Check(os.Chdir(ts.MkAbs(".")))
	defer func() { ts.Check(os.Chdir(os.TempDir())) }() // the script's folder is removed when it ends
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	var errs bytes.Buffer
	code = cli.Exit("coordinator", &errs, run(ctx, args, ts.Stdout(), &errs))
	_, err := ts.Stderr().Write(errs.Bytes())
	ts.Check(err)
	return code, errs.String()
}

// sameMatch compares what a pattern, or its group, finds first in two files: same PATTERN A B.
func sameMatch(ts *testscript.TestScript, neg bool, args []string) {
	pattern := regexp.MustCompile(args[0])
	a, b := pattern.FindStringSubmatch(ts.ReadFile(args[1])), pattern.FindStringSubmatch(ts.ReadFile(args[2]))
	if a == nil || b == nil || (a[len(a)-1] == b[len(b)-1]) == neg {
		ts.Fatalf("%q and %q", a, b)
	}
}

// without copies the lines of a file that do not contain a text: without TEXT FROM TO.
func without(ts *testscript.TestScript, _ bool, args []string) {
	lines := slices.DeleteFunc(slices.Collect(strings.Lines(ts.ReadFile(args[1]))), func(line string) bool { return strings.Contains(line, args[0]) })
	ts.Check(os.WriteFile(ts.MkAbs(args[2]), []byte(strings.Join(lines, "")), 0o644))
}

// idx writes a small data set into a folder: idx DIR TRAIN TEST.
func idx(ts *testscript.TestScript, _ bool, args []string) {
	train, err := strconv.Atoi(args[1])
	ts.Check(err)
	test, err := strconv.Atoi(args[2])
	ts.Check(err)
	ts.Check(writeIDX(ts.MkAbs(args[0]), train, test))
}

// pictures writes N grey pictures into a folder: pictures DIR N.
func pictures(ts *testscript.TestScript, _ bool, args []string) {
	n, err := strconv.Atoi(args[1])
	ts.Check(err)
	dir := ts.MkAbs(args[0])
	ts.Check(os.MkdirAll(dir, 0o755))
	for i := range n {
		img := image.NewGray(image.Rect(0, 0, 16, 16))
		for at := range img.Pix {
			img.Pix[at] = byte(i*at + len(dir))
		}
		copy(img.Pix, digest.Of([]byte(args[0])).String()[:8]) // no folder has copies of another's
		b, err := picture.PNG(img)
		ts.Check(err)
		ts.Check(os.WriteFile(filepath.Join(dir, fmt.Sprintf("%d.png", i)), b, 0o644))
	}
}
