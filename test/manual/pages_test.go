//go:build unix

package manual

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"image"
	"image/color"
	"image/png"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"convoy/internal/test/binaries"
	"convoy/internal/test/s3test"
	"convoy/internal/test/skip"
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
	if slices.ContainsFunc(slices.Concat(before, steps), func(s step) bool { return strings.Contains(s.command, "--pretrained") }) {
		skip.Offline(t)
	}
	p := sandbox(t)
	if p.s3 = slices.ContainsFunc(slices.Concat(before, steps), func(s step) bool { return strings.Contains(s.command, "s3://") }); p.s3 {
		s3.PutFolder("pets", filepath.Join(p.dir, "pets"))
	}
	sh, edits := startShell(t, p), []edit(nil)
	for _, s := range before {
		if out, failed := sh.run(t, s.command); failed {
			t.Fatalf("%s builds on `%s`, which fails:\n%s", page, s.command, out)
		}
	}
	for _, s := range steps {
		out, failed := sh.run(t, s.command)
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

// workspace is where a reader types: a folder with the examples, and the programs.
type workspace struct {
	dir, bin, goRun string
	s3              bool // the shell gets the variables of s3test
}

func sandbox(t *testing.T) workspace {
	t.Helper()
	p := workspace{dir: t.TempDir(), bin: binaries.Build(t)}
	examples, err := filepath.Abs("../../examples")
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(examples, filepath.Join(p.dir, "examples")); err != nil {
		t.Fatal(err)
	}
	for class, shade := range map[string]color.Gray{"cat": {60}, "dog": {190}} {
		for i := range 30 {
			draw(t, filepath.Join(p.dir, "pets", class, fmt.Sprintf("%d.png", i)), 40, func(x, y int) bool { return (x/20 == i%2 && y/20 == i/15) != (x == i && y == 0) }, shade)
		}
	}
	draw(t, filepath.Join(p.dir, "seven.png"), 28, func(x, y int) bool {
		down := x - 20 + (y-5)/2 // from the line's foot
		return x > 6 && x < 21 && (y == 5 || y == 6) || y > 6 && y < 23 && (down == 0 || down == -1)
	}, color.Gray{255})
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

// draw makes an image of black and one shade.
func draw(t *testing.T, path string, side int, lit func(x, y int) bool, shade color.Gray) {
	t.Helper()
	img := image.NewGray(image.Rect(0, 0, side, side))
	for i := range side * side {
		if lit(i%side, i/side) {
			img.SetGray(i%side, i/side, shade)
		}
	}
	var text bytes.Buffer
	if err := errors.Join(png.Encode(&text, img), os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, text.Bytes(), 0o600)); err != nil {
		t.Fatal(err)
	}
}
