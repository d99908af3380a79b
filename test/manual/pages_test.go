//go:build unix

package manual

import (
	"flag"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"convoy/internal/test/s3test"
	"convoy/internal/test/skip"
	"convoy/internal/test/testenv"
)

var update = flag.Bool("update", false, "write what the commands print into the pages, instead of comparing it")

// edit replaces a page's lines from one up to another, counted from 0.
type edit struct {
	from, to int
	lines    []string
}

func rewrite(t *testing.T, page, text string, edits []edit) {
	t.Helper()
	lines := strings.Split(text, "\n")
	for _, e := range slices.Backward(edits) {
		lines = slices.Replace(lines, e.from, e.to, e.lines...)
	}
	if err := os.WriteFile(filepath.Join("../..", page), []byte(strings.Join(lines, "\n")), 0o644); err != nil { //nolint:gosec // pages are for everybody
		t.Fatal(err)
	}
}

// TestTranscripts runs each page's console blocks in one shell, one after the other,
// and wants every line that the page shows.
func TestTranscripts(t *testing.T) {
	skip.Long(t) // the commands train for a minute
	pages, commands, s3 := documents(t), 0, s3test.Start(t)
	t.Run("pages", func(t *testing.T) {
		for page, text := range pages {
			steps := transcript(text)
			if commands += len(steps); len(steps) > 0 {
				t.Run(path.Base(page), func(t *testing.T) {
					t.Parallel()
					testPage(t, s3, page, text, prerequisites(page, pages), steps)
				})
			}
		}
	})
	if commands < 40 {
		t.Errorf("only %d commands were found", commands)
	}
}

// testPage stops at the first wrong step, because the later ones may wait for what it should have done.
func testPage(t *testing.T, s3 *s3test.Server, page, text string, before, steps []step) {
	var grpcTools string
	if mentions(steps, "grpcurl") {
		if grpcTools = os.Getenv("TEST_GRPC_TOOLS"); grpcTools == "" {
			t.Skip("the page needs grpcurl and grpcio-tools: `make grpc-guide` installs them, and sets TEST_GRPC_TOOLS to their folders")
		}
	}
	p, all := sandbox(t), slices.Concat(before, steps)
	drawSamples(t, p.dir, all)
	if p.s3 = mentions(all, "s3://"); p.s3 && mentions(all, "pets") {
		s3.PutFolder("pets", filepath.Join(p.dir, "pets"))
	}
	saveScripts(t, p.dir, text)
	sh, edits := startShell(t, p), []edit(nil)
	if grpcTools != "" {
		sh.run(t, "PATH='"+grpcTools+"':$PATH")
	}
	if !skip.MayDownload() {
		sh.run(t, "export "+offline+"=1")
	}
	for _, s := range before {
		if out, failed := runOrSkip(t, sh, s); failed {
			t.Fatalf("%s builds on `%s`, which fails:\n%s", page, s.command, out)
		}
	}
	for _, s := range steps {
		out, failed := runOrSkip(t, sh, s)
		if failed && !s.showsError() {
			t.Fatalf("%s:%d: `%s` fails:\n%s", page, s.line, s.command, out)
		}
		if *update {
			from := s.line + strings.Count(s.command, "\n") // the line after the command
			edits = append(edits, edit{from, from + len(s.shown), renewed(s.shown, out)})
		} else if line, lacks := missing(s.shown, out); lacks {
			t.Fatalf("%s:%d: `%s` does not print\n%s\nbut\n%s", page, s.line, s.command, line, out)
		}
	}
	if *update {
		rewrite(t, page, text, edits)
	}
}

// namedScript matches the first line of a Python block that the page tells the reader to save.
var namedScript = regexp.MustCompile(`^# (\w+\.py)\b`)

// saveScripts writes those blocks of a page into a folder.
func saveScripts(t *testing.T, dir, page string) {
	t.Helper()
	for _, b := range blocks(page) {
		text := strings.Join(b.text, "\n") + "\n"
		if name := namedScript.FindStringSubmatch(text); name != nil && b.info == "python" {
			if err := os.WriteFile(filepath.Join(dir, name[1]), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// offline is the variable that forbids downloads of weights. The error for missing weights names it.
const offline = "HF_HUB_OFFLINE"

// runOrSkip runs a step, and skips the rest of the page if the step needs weights that it may not
// download. The program's own error says so, however the step names them.
func runOrSkip(t *testing.T, sh *shell, s step) (out string, failed bool) {
	t.Helper()
	if out, failed = sh.run(t, s.command); strings.Contains(out, offline) {
		skip.Offline(t)
	}
	return out, failed
}

// TestPagesSkipDownloads starts from published weights in each way.
func TestPagesSkipDownloads(t *testing.T) {
	skip.Long(t)
	t.Setenv("TEST_HUB", "")
	for _, command := range []string{
		"coordinator model predict resnet18 seven.png",
		"coordinator train --data pets --weights timm/resnet18.a1_in1k",
		"coordinator train pets --model resnet18",
		"coordinator train pets",
	} {
		var page *testing.T
		t.Run("", func(t *testing.T) {
			page = t
			testPage(t, nil, "page", "", nil, []step{{command: command}})
		})
		if !page.Skipped() {
			t.Errorf("`%s` was not skipped", command)
		}
	}
}

// workspace is where a reader types: a folder with the examples and the .proto files, and the programs.
type workspace struct {
	dir, bin, goRun string
	s3              bool // the shell gets the variables of s3test
}

func sandbox(t *testing.T) workspace {
	t.Helper()
	p := workspace{dir: t.TempDir(), bin: testenv.BuildPrograms(t)}
	for _, name := range []string{"examples", "api"} {
		source, err := filepath.Abs("../../" + name)
		if err == nil {
			err = os.Symlink(source, filepath.Join(p.dir, name))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	// The program knows by its folder that `go run` started it.
	p.goRun = filepath.Join(t.TempDir(), "go-build1", "coordinator")
	if err := os.Mkdir(filepath.Dir(p.goRun), 0o700); err != nil {
		t.Fatal(err)
	}
	program, err := os.ReadFile(filepath.Join(p.bin, "coordinator"))
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(p.goRun, program, 0o700); err != nil { //nolint:gosec // it is run
		t.Fatal(err)
	}
	return p
}
