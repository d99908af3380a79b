package commands

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"convoy/internal/test/skip"
	"convoy/internal/test/testenv"
)

// terminal is a shell command in a pseudo-terminal of 80 columns.
type terminal struct {
	t        *testing.T
	command  *exec.Cmd
	keyboard *os.File
	screen   *bufio.Reader
}

func onTerminal(t *testing.T, line string) terminal {
	t.Helper()
	outer, err := os.OpenFile("/dev/ptmx", os.O_RDWR|syscall.O_NOCTTY, 0)
	if err != nil {
		t.Skip("no pseudo-terminals: ", err)
	}
	t.Cleanup(func() { _ = outer.Close() })
	fd := int(outer.Fd())
	must(t, unix.IoctlSetPointerInt(fd, unix.TIOCSPTLCK, 0))
	must(t, unix.IoctlSetWinsize(fd, unix.TIOCSWINSZ, &unix.Winsize{Row: 24, Col: 80}))
	number, err := unix.IoctlGetUint32(fd, unix.TIOCGPTN)
	must(t, err)
	inner, err := os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|syscall.O_NOCTTY, 0)
	must(t, err)
	ctx, _ := testenv.PatientContext(t)
	c := exec.CommandContext(ctx, "sh", "-c", line)
	c.Env, c.Stdin, c.Stdout, c.Stderr = append(os.Environ(), "CI="), inner, inner, inner
	c.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	must(t, c.Start())
	must(t, inner.Close())
	return terminal{t, c, outer, bufio.NewReader(outer)}
}

const offerPrompt = "or press Enter to stop: "

// read returns what appears up to the next prompt, or up to the end.
func (term terminal) read() (text string, asked bool) {
	for !strings.HasSuffix(text, offerPrompt) {
		more, err := term.screen.ReadString(' ')
		if text += strings.ReplaceAll(more, "\r", ""); err != nil {
			return text, false
		}
	}
	return text, true
}

// answer waits for a prompt, and types what keys returns for the text before it.
func (term terminal) answer(keys func(shown string) string) {
	term.t.Helper()
	shown, asked := term.read()
	if !asked {
		term.t.Fatalf("%s asks nothing:\n%s", term.command, shown)
	}
	_, err := term.keyboard.WriteString(keys(shown))
	must(term.t, err)
}

func typing(keys string) func(string) string { return func(string) string { return keys } }

// picking types the number of the offer that has these flags.
func picking(flags string) func(string) string {
	offer := regexp.MustCompile(`(?s).*\n  (\d+)\) .*?\n    ` + regexp.QuoteMeta(flags) + `\n.*|.*`)
	return func(shown string) string { return offer.ReplaceAllString(shown, "$1") + "\n" }
}

// ends expects no further prompt, an exit code, and a text.
func (term terminal) ends(code int, want string) {
	term.t.Helper()
	shown, asked := term.read()
	if asked {
		_ = term.command.Process.Kill()
	}
	_ = term.command.Wait() // its state has the code
	if got := term.command.ProcessState.ExitCode(); got != code || !strings.Contains(shown, want) {
		term.t.Errorf("%s exits with %d, want %d and %q:\n%s", term.command, got, code, want, shown)
	}
}

const splitFlags = "--train-from treino --test-from teste"

// inAmbiguousFolder makes a folder the working directory, whose set fotos and job file stop every command.
func inAmbiguousFolder(t *testing.T) {
	t.Chdir(t.TempDir())
	for i := range 36 {
		split := []string{"treino", "treino", "teste"}[i%3]
		glowing(t, fmt.Sprintf("fotos/%s/%s/%d.png", split, []string{"gato", "rato"}[i%2], i), 1+i%2, 16, uint64(i))
	}
	must(t, os.WriteFile("job.yaml", []byte("model: lenet-relu\ndata: fotos\nepochs: 1\nbatch: 8\n"), 0o644))
}

func TestPickingAnOffer(t *testing.T) {
	inAmbiguousFolder(t)
	flagged, _ := trained(t, strings.Fields("train --job job.yaml --out flagged -o json "+splitFlags)...)
	term := onTerminal(t, "exec coordinator train --job job.yaml --out picked")
	term.answer(picking(splitFlags))
	term.ends(0, flagged.Digest)
	if got, want := contentOf(t, "picked/job.yaml"), contentOf(t, "flagged/job.yaml"); string(got) != string(want) {
		t.Errorf("the job file is\n%s\nwant\n%s", got, want)
	}

	term = onTerminal(t, "exec coordinator data check -- fotos")
	var menu string
	term.answer(func(shown string) string { menu = shown; return "0\n" })
	term.answer(typing("99\n"))
	term.answer(typing("yes\n"))
	term.answer(typing(picking(splitFlags)(menu)))
	term.ends(0, "Next time, add:\n    "+splitFlags+"\n")
}

func TestSeveralQuestions(t *testing.T) {
	t.Chdir(t.TempDir())
	table := "file,animal,light,split\n"
	for i := range 40 {
		glowing(t, fmt.Sprintf("set/%d.png", i), 0, 16, uint64(i))
		table += fmt.Sprintf("%d.png,%s,%s,%s\n", i, []string{"cat", "dog"}[i%2], []string{"dim", "bright"}[i/2%2], []string{"treino", "ajuste", "teste"}[i/28+i/32])
	}
	must(t, os.WriteFile("set/labels.csv", []byte(table), 0o644))
	term := onTerminal(t, "exec coordinator data import set -o imported")
	term.answer(typing("1\n"))
	term.answer(typing("1\n"))
	term.ends(0, "Next time, add:\n    --train-from treino --val-from ajuste --test-from teste --label-column animal --split-column split")
}

func TestPickingNoOffer(t *testing.T) {
	skip.Long(t)
	inAmbiguousFolder(t)
	const check = "coordinator data check fotos"
	for _, keys := range []string{"\n", "\x04", "\x03"} {
		term := onTerminal(t, "exec "+check)
		term.answer(typing(keys))
		term.ends(2, "\ncoordinator: data set")
	}
	for _, line := range []string{
		check + " -o json",
		check + " </dev/null",
		check + " 2>&1 | cat; exit 2",
		"CI=true " + check,
		"set -m; " + check + " & wait $!",
		"cat job.yaml | coordinator train --job=/dev/fd/3 3<&0 </dev/tty",
		"CONVOY_TASK=0 CONVOY_TASKS=1 CONVOY_ALLOCATION=a coordinator train --job job.yaml --distributed --listen 127.0.0.1:0 --out run",
	} {
		onTerminal(t, line).ends(2, "\n    "+splitFlags+"\n")
	}
}

// TestEveryCommandTakesItsOffers checks that the last offer is only flags, and that the right one ends
// the ambiguity.
func TestEveryCommandTakesItsOffers(t *testing.T) {
	inAmbiguousFolder(t)
	must(t, os.WriteFile("sweep.yaml", []byte("model: lenet-relu\ndata: fotos\nsweep: {method: grid, parameters: {seed: [1, 2]}}"), 0o644))
	command(t, strings.Fields("data import fotos -o set "+splitFlags)...)
	command(t, strings.Fields("train --model lenet-relu --data set --epochs 1 --batch 8 --out run")...)
	offers := func(line string) string {
		_, _, stderr := ran(t, strings.Fields(line)...)
		_, list, _ := strings.Cut(stderr, "what is meant:\n")
		return list
	}
	want := offers("data check fotos")
	for line, after := range map[string]string{
		"job submit job.yaml --dry-run":     "train_from: ",
		"job sweep sweep.yaml --dry-run":    "data.train_from",
		"data sample fotos -o sample.png":   "test examples 12",
		"model eval run --data fotos":       "accuracy",
		"model summary job.yaml":            "2 classes",
		"job verify run --data fotos":       "verified",
		"doctor --job job.yaml --role user": "",
		"chaos job.yaml --worker-bin none":  "--worker-bin",
		"bench scaling job.yaml --to-accuracy 0.5 --calculate --link-rate 1gbit --set simulate_compute_ms=1": "it learns nothing",
	} {
		if got := offers(line); got != want || !strings.Contains(got, splitFlags) {
			t.Errorf("%s offers\n%s\nwant\n%s", line, got, want)
		}
		_, stdout, stderr := ran(t, strings.Fields(line+" "+splitFlags)...)
		if !strings.Contains(stdout+stderr, after) || strings.Contains(stderr, "--train-from") {
			t.Errorf("%s %s: want %q:\n%s%s", line, splitFlags, after, stdout, stderr)
		}
	}
}
