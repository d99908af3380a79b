package manual

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"convoy/internal/test/skip"
	"convoy/internal/test/testenv"
)

func TestMain(m *testing.M) {
	code := m.Run()
	if err := testenv.RemovePrograms(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		code = 1
	}
	os.Exit(code)
}

var top = os.DirFS("../..")

// files returns the text of the repository's files with an ending, by their path from the top.
func files(t *testing.T, ending string) map[string]string {
	t.Helper()
	all := map[string]string{}
	err := fs.WalkDir(top, ".", func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && (path == ".git" || path == "bin" || path == "dist"):
			return fs.SkipDir
		case d.IsDir() || !strings.HasSuffix(path, ending):
			return nil
		}
		text, err := fs.ReadFile(top, path)
		all[path] = strings.ReplaceAll(string(text), "\r\n", "\n")
		return err
	})
	if err != nil || len(all) < 20 {
		t.Fatalf("%d files end in %s: %v", len(all), ending, err)
	}
	return all
}

// documents returns README and the pages of docs.
func documents(t *testing.T) map[string]string {
	t.Helper()
	all := files(t, ".md")
	maps.DeleteFunc(all, func(page, _ string) bool { return page != "README.md" && !strings.HasPrefix(page, "docs/") })
	return all
}

// typed is a command line of Convoy in a block, up to the first unquoted operator of the shell.
// A name followed by two spaces is a row of a table in a help text, and has no arguments.
var typed = regexp.MustCompile(`(?m)^(?:\$ )?(?:time )?(go run \./cmd/coordinator|coordinator|worker)((?: [^ |&;>#\n](?:"[^"\n]*"|'[^'\n]*'|[^|&;>#\n])*)?)`)

// TestCommandsExist asks for the help of every other command that is shown, with its
// flags: a flag that is gone or misspelt is an error before that.
func TestCommandsExist(t *testing.T) {
	skip.Long(t)
	bin, seen := testenv.BuildPrograms(t), map[string]bool{}
	for page, text := range documents(t) {
		for _, b := range blocks(text) {
			body := strings.ReplaceAll(strings.Join(b.text, "\n"), "\\\n", " ")
			for _, m := range typed.FindAllStringSubmatch(body, -1) {
				program, args := filepath.Base(m[1]), m[2]
				if seen[program+args] {
					continue
				}
				seen[program+args] = true
				c := exec.Command("sh", "-c", filepath.Join(bin, program)+args+" --help")
				c.Dir = t.TempDir()
				if out, err := c.CombinedOutput(); err != nil {
					var exit *exec.ExitError
					if !errors.As(err, &exit) {
						t.Fatal(err)
					}
					t.Errorf("%s: %s%s: %s", page, program, args, out)
				}
			}
		}
	}
	if len(seen) < 50 {
		t.Errorf("only %d commands were found", len(seen))
	}
}

// callsOpening matches a line of a script or a Go test that compares some output with a guide's first block.
var callsOpening = regexp.MustCompile(`(?m)^[^#\n]*\b(?:opening |manual\.CheckOpening\(.*")\S*(docs/guides/[\w-]+\.md)`)

// TestGuidesBeginWithAnExample wants a command and its output in the first block of each guide,
// and a test that compares that output: TestTranscripts, a script with the command opening, or a
// test that calls CheckOpening.
func TestGuidesBeginWithAnExample(t *testing.T) {
	scripted := map[string]bool{}
	scripts := files(t, ".sh")
	maps.Copy(scripts, files(t, "_test.go"))
	for _, script := range scripts {
		for _, m := range callsOpening.FindAllStringSubmatch(script, -1) {
			scripted[m[1]] = true
		}
	}
	for page, text := range documents(t) {
		if !strings.HasPrefix(page, "docs/guides/") {
			continue
		}
		switch all := blocks(text); {
		case len(all) == 0 || !slices.ContainsFunc(all[0].steps(), step.hasOutput):
			t.Errorf("%s does not begin with a command and its output", page)
		case all[0].info != "console" && !scripted[page]:
			t.Errorf("no test checks the first block of %s: mark it console, or let a script call test/manual/opening", page)
		}
	}
}

func TestCheckOpening(t *testing.T) {
	const guide = "# G\n```text\n$ start\n…\n$ run it\nhello …\n…\ndigest abc\n```\n```text\n$ later\nbye\n```"
	for _, c := range []struct{ guide, command, printed, want string }{
		{guide, "run it", "hello you\nmore\ndigest abc\n", ""},
		{guide, "it", "hello you\r\ndigest abc\r\n", ""},
		{guide, "run it", "hello you\ndigest abd\n", "line 5: `run it` does not print\ndigest abc"},
		{guide, "run it", "", "does not print\nhello …"},
		{guide, "run", "hello you\ndigest abc\n", "does not show `run`"},
		{guide, "start", "", "does not show `start`"},
		{guide, "later", "bye\n", "does not show `later`"},
		{"# G", "run it", "", "no block"},
	} {
		err := CheckOpening(c.guide, c.command, c.printed)
		if (err == nil) != (c.want == "") || !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("`%s` with %q: %v, want %q", c.command, c.printed, err, c.want)
		}
	}
}

func TestPrerequisites(t *testing.T) {
	const (
		tutorial = "# T\n## A\n```console\n$ a\n```\n## B c\n```console\n$ b\n```\n```text\n$ c\n```"
		guide    = "[the tutorial's b](../tutorial.md#b-c), [see also](../tutorial.md#a)"
	)
	if got := prerequisites("docs/guides/g.md", map[string]string{"docs/guides/g.md": guide, "docs/tutorial.md": tutorial}); len(got) != 1 || got[0].command != "b" {
		t.Errorf("steps %v, want only b", got)
	}
}

func TestMissing(t *testing.T) {
	const out = "job lenet-5dw7y7\nepoch 1/3  loss 2.3  5 images/s\nepoch 2/3  loss 1.1  7 images/s\ndigest abc\n"
	for shown, want := range map[string]string{
		"job lenet-aaaaaa\n…\ndigest abc":             "",
		"epoch 2/3  loss 1.1  9999 images/s":          "",
		"epoch 2/3 … images/s":                        "",
		"epoch 3/3 …":                                 "epoch 3/3 …",
		"digest ab":                                   "digest ab",
		"digest abd":                                  "digest abd",
		"digest abc\njob lenet-5dw7y7":                "job lenet-ID",
		"epoch 1/3 loss 2.4 5 images/s\n\ndigest abc": "epoch 1/3 loss 2.4 N images/s",
	} {
		if got, _ := missing(strings.Split(shown, "\n"), out); got != want {
			t.Errorf("%q misses %q, want %q", shown, got, want)
		}
	}
}
