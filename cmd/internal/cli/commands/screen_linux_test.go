package commands

import (
	"io"
	"os"
	"regexp"
	"strings"
	"testing"

	"convoy/internal/text/layout"
)

var screenToken = regexp.MustCompile(`(?s)\x1b\[[0-9;?]*[A-Za-z]|.`)

// finalScreen runs a command on a terminal, and returns the text that it leaves there. It fails if a
// line is wider than the terminal.
func finalScreen(t *testing.T, line string) string {
	t.Helper()
	term := onTerminal(t, "unset COLUMNS; TERM=xterm exec "+line)
	written, _ := io.ReadAll(term.screen) // a closed terminal ends with an error
	if err := term.command.Wait(); err != nil {
		t.Fatalf("%s: %v\n%s", line, err, written)
	}
	rows, x, y := [][]string{nil}, 0, 0
	for _, token := range screenToken.FindAllString(string(written), -1) {
		switch {
		case token == "\r":
			x = 0
		case token == "\n":
			y++
			if y == len(rows) {
				rows = append(rows, nil)
			}
		case token == "\x1b[A":
			y--
		case token == "\x1b[K":
			rows[y] = rows[y][:x]
		case token == "\x1b[J":
			rows = append(rows[:y], rows[y][:x])
		case token[0] == '\x1b': // a style
		case x < len(rows[y]):
			rows[y][x], x = token, x+1
		default:
			rows[y], x = append(rows[y], token), x+1
		}
	}
	var screen string
	for _, row := range rows {
		text := strings.Join(row, "")
		if layout.Width(text) > 80 {
			t.Errorf("%s: the terminal breaks %q", line, text)
		}
		screen += text + "\n"
	}
	return screen
}

var epochRow = regexp.MustCompile(`(?m)^\d+ +\d`)

func TestARunLeavesACalmScreen(t *testing.T) {
	t.Chdir(t.TempDir())
	writeShades(t, "set", 20)
	const run = "a-folder-with-a-rather-long-name"
	screen := finalScreen(t, "coordinator train --model lenet-relu --data set --epochs 12 --threads 1 --out "+run)
	if n := len(epochRow.FindAllString(screen, -1)); n < 2 || n > 3 || !strings.Contains(screen, "\n…\n") || !strings.Contains(screen, "job history "+run) {
		t.Errorf("want the first, the best and the last epoch, and the way to the others:\n%s", screen)
	}
	if strings.Count(screen, "  epoch ") != 1 || strings.Count(screen, "\n    coordinator ") > 4 || strings.Contains(screen, "for example") {
		t.Errorf("want one line of progress, and few notes and suggestions:\n%s", screen)
	}
	eval := regexp.MustCompile(`coordinator model eval .*\\\n.*`).FindString(screen)
	if pasted := finalScreen(t, eval+" >/dev/null"); eval == "" || contentOf(t, "mistakes.png") == nil {
		t.Errorf("no continued command that works: %s\n%s", pasted, screen)
	}

	for _, whole := range []string{"train --resume " + run + " | cat", "train --resume " + run + " -o wide", "job history " + run} {
		term := onTerminal(t, "coordinator "+whole)
		printed, _ := term.read()
		must(t, term.command.Wait())
		if n := len(epochRow.FindAllString(printed, -1)); n != 12 || strings.Contains(printed, "\x1b") {
			t.Errorf("%s prints %d of 12 epochs, or an escape code:\n%s", whole, n, printed)
		}
	}
}

func TestASweepLeavesNoLineForEachEpoch(t *testing.T) {
	t.Chdir(t.TempDir())
	writeShades(t, "set", 20)
	must(t, os.WriteFile("sweep.yaml", []byte("model: lenet-relu\ndata: set\nepochs: 3\nsweep: {method: grid, parameters: {seed: [1, 2]}}\n"), 0o644))
	if screen := finalScreen(t, "coordinator train --sweep sweep.yaml --workers 1 --threads 1"); strings.Contains(screen, "trial 1/2") || !strings.Contains(screen, "winner") {
		t.Errorf("want only the sweep's table:\n%s", screen)
	}
	wantAll(t, 0, "train --sweep sweep.yaml --workers 1 --threads 1", "trial 1/2  epoch 3")
}

func TestMistypedRunsAreNoMatterOfTheCluster(t *testing.T) {
	t.Chdir(t.TempDir())
	writeShades(t, "set", 20)
	command(t, strings.Fields("train --model lenet-relu --data set --epochs 1 --threads 1 --out runs/large")...)
	t.Setenv("CONVOY_ADDR", "127.0.0.1:1")
	for _, flag := range []string{"--teacher large", "--teacher lagre", "--weights large"} {
		if printed := wantAll(t, 2, "train --data set "+flag, "did you mean runs/large?"); strings.Contains(printed, "coordinator serve") {
			t.Errorf("%s: %s", flag, printed)
		}
	}
}
