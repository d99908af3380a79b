package commands

import (
	"bytes"
	"encoding/xml"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"

	"convoy/internal/evaluate"
	"convoy/internal/formats/csvout"
	"convoy/internal/test/skip"
)

const (
	// odd is a name that would forge a line, colour it, turn it around, and end a quotation or a tag.
	odd = "-x\nFORGED\r\x1b[31m\u009b\u202e <b>&'\"$HOME`\\"
	// odder is not even UTF-8, which JSON cannot hold.
	odder = odd + "\xff"
)

var forgedLine = regexp.MustCompile(`(?m)^\s*FORGED`)

func wantText(t *testing.T, what, text string) {
	t.Helper()
	acts := func(r rune) bool { return r != '\n' && r != '\t' && unicode.In(r, unicode.Cc, unicode.Cf) }
	if !utf8.ValidString(text) || strings.ContainsFunc(text, acts) || forgedLine.MatchString(text) {
		t.Errorf("%q has a name that is not text:\n%q", what, text)
	}
}

// shown runs a command, checks all that it prints, and returns that.
func shown(t *testing.T, code int, args ...string) string {
	t.Helper()
	got, stdout, stderr := ran(t, args...)
	if got != code {
		t.Fatalf("%q: exit code %d, want %d\n%q", args, got, code, stderr)
	}
	wantText(t, strings.Join(args, " "), stdout+stderr)
	return stdout + stderr
}

// pasted returns the arguments that a shell makes of the first command in a text that begins so.
func pasted(t *testing.T, text, begin string) []string {
	t.Helper()
	found := regexp.MustCompile(" (" + begin + "[^`\n]*)").FindStringSubmatch(text)
	if found == nil {
		t.Fatalf("no command %s in %q", begin, text)
	}
	words, err := exec.Command("bash", "-c", `printf '%s\0' `+found[1]).Output()
	if err != nil {
		t.Fatal(err)
	}
	return strings.Split(strings.TrimSuffix(string(words), "\x00"), "\x00")
}

// inOddFolder enters a folder with a job file and a set of pictures, and returns one of them.
func inOddFolder(t *testing.T) (picture string) {
	if _, err := exec.LookPath("bash"); err != nil || runtime.GOOS != "linux" {
		t.Skip("needs bash, and a file system that takes any name")
	}
	put := func(path, content string) {
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(content), 0o644)); err != nil {
			t.Fatal(err)
		}
	}
	home := filepath.Join(t.TempDir(), odder)
	put(filepath.Join(home, "job.yaml"), "model:\n  layers: [{type: conv, out: 2, kernel: 3}, {type: flatten}, {type: linear, out: 2}]\nbatch: 8\nepochs: 1\nnotes: \"<b>\\u202e\"\n")
	t.Chdir(home)
	for k, class := range []string{odd, "plain"} {
		for i := range 10 {
			picture = "./" + filepath.Join(odder, class, string(rune('a'+i))+odder+".pgm")
			put(picture, "P5 8 8 255\n"+strings.Repeat(string([]byte{byte(i), byte(100 * k)}), 32))
		}
	}
	put(filepath.Join(odder, odd, odder+".txt"), "no picture")
	return picture
}

func TestNamesStayText(t *testing.T) {
	skip.Long(t)
	picture := inOddFolder(t)
	set, run, further, file := "./"+odder, "./"+odder+"run", odder+"further", odder+"file"
	trained := shown(t, 0, "train", "--job", "job.yaml", "--data", set, "--threads", "1", "--out", odder+"run", "--tensorboard", file)
	digest := regexp.MustCompile(`digest +\w{64}`).FindString(trained)
	_, steps, _ := strings.Cut(trained, "What next?")
	shown(t, 0, pasted(t, steps, "model eval")...)
	for _, args := range [][]string{
		{"train", "--job", filepath.Join(run, "job.yaml"), "--threads", "1"},
		pasted(t, shown(t, 2, "train", "--out", run), "train --resume"),
	} {
		if again := shown(t, 0, args...); digest == "" || !strings.Contains(again, digest) {
			t.Errorf("%q does not end with %q:\n%s", args, digest, again)
		}
	}
	shown(t, 0, "train", "--resume", odder+"run", "--epochs", "2", "--threads", "1", "--out", further)
	shown(t, 1, "job", "diff", run, "./"+further)
	shown(t, 0, append(pasted(t, shown(t, 0, "keys", "init", "--", odder+"keys"), "keys add")[:3], "user", "ada")...)

	for _, line := range []string{
		"job list .", "job list . --columns notes,data.dir", "job status RUN", "job status RUN --why", "job watch RUN", "job logs RUN", "job model RUN -o FILE.safetensors", "job history RUN", "job ledger RUN", "job verify RUN", "job tag RUN keep", "job note RUN",
		"job diff RUN RUN", "job compare RUN MORE --out FILE.svg", "job plot RUN MORE -o FILE-2.svg", "job report RUN -o FILE.html",
		"job submit RUN/job.yaml --dry-run", "job submit RUN/job.yaml --dry-run --set model.weights=RUN",
		"model eval RUN --confusion FILE.png", "model predict RUN PICTURE", "model features RUN PICTURE --layer 0 -o FILE.png",
		"model predict RUN SET -o FILE.csv", "model embed RUN SET -o FILE.npy",
		"model export RUN -o FILE.onnx", "data sample SET -o FILE.png", "data import SET -o FILE-set", "data verify FILE-set",
	} {
		args := strings.Fields(line)
		for i := range args {
			args[i] = strings.NewReplacer("RUN", run, "MORE", "./"+further, "SET", set, "PICTURE", picture, "FILE", "./"+file).Replace(args[i])
		}
		shown(t, 0, args...)
		if !slices.Contains(args, "import") {
			shown(t, 0, append(args, "-o", "json")...)
		}
	}
	if exact := decode[evaluate.EvaluationJSON](t, command(t, "model", "eval", run, "-o", "json")); exact.Classes[0].Name != odd {
		t.Errorf("JSON has the class %q", exact.Classes[0].Name)
	}
	for _, path := range []string{file + ".svg", file + "-2.svg", file + ".html", file + ".csv", file + ".files.csv", filepath.Join(run, "job.yaml"), filepath.Join(further, "job.yaml"), filepath.Join(run, "log.jsonl")} {
		wantFile(t, path)
	}
}

func wantFile(t *testing.T, path string) {
	t.Helper()
	content := contentOf(t, path)
	wantText(t, path, strings.TrimPrefix(string(content), csvout.Mark))
	if ending := filepath.Ext(path); (ending == ".svg" || ending == ".html") && bytes.Contains(content, []byte("<b>&")) {
		t.Errorf("%q has a name's markup", path)
	}
	for d := xml.NewDecoder(bytes.NewReader(content)); filepath.Ext(path) == ".svg"; {
		if _, err := d.Token(); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			t.Fatalf("%q: %v", path, err)
		}
	}
}

func TestNamesThatNoClusterHas(t *testing.T) {
	t.Parallel()
	address, _ := served(t)
	for _, line := range []string{"job status", "job logs", "data delete --yes"} {
		shown(t, 1, append(strings.Fields(line), "--addr", address, "--", odd)...)
		if text := shown(t, 2, append(strings.Fields(line), "--addr", address, "--", odder)...); !strings.Contains(text, "a name is not UTF-8") {
			t.Errorf("%s: %s", line, text)
		}
	}
}

func TestNamesInErrorsStayText(t *testing.T) {
	skip.Long(t)
	picture := inOddFolder(t)
	for _, name := range []string{"./" + odder + "/absent", "./" + odder, picture} {
		for _, line := range []string{
			"train --job X", "train --resume X", "train --sweep X", "train --weights X", "train --model X", "train --set X", "train --data-dir X/a", "train X/a",
			"job history X", "job ledger X", "job verify X", "job diff X X", "job plot X -o a.svg", "job report X -o a.html", "job tag X a", "job submit X/a", "job submit --job X",
			"model eval X", "model predict X X", "model summary X", "model export X -o a.onnx", "model export a.pt -o X/a/b.onnx",
			"data verify X", "data import X -o X", "cluster restore X --check", "keys list X", "keys add X user ada", "job list --tls X", "X",
		} {
			for _, format := range []string{"text", "json"} {
				args := append(strings.Fields(line), "--output", format)
				for i := range args {
					args[i] = strings.ReplaceAll(args[i], "X", name)
				}
				code, stdout, stderr := ran(t, args...)
				if wantText(t, line, stdout+stderr); code == 0 {
					t.Errorf("%q succeeds", args)
				}
			}
		}
	}
}
