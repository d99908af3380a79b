package manual

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"image"
	"image/color"
	"image/png"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"convoy/internal/test/binaries"
	"convoy/internal/test/skip"
)

func TestMain(m *testing.M) {
	code := m.Run()
	if err := binaries.Clean(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		code = 1
	}
	os.Exit(code)
}

// documents returns README and the pages of docs, by their path from the top.
func documents(t *testing.T) map[string]string {
	t.Helper()
	top := os.DirFS("../../..")
	pages, err := fs.Glob(top, "docs/*/*.md")
	if err != nil || len(pages) < 5 {
		t.Fatalf("%d pages, %v", len(pages), err)
	}
	all := map[string]string{}
	for _, page := range append(pages, "README.md") {
		text, err := fs.ReadFile(top, page)
		if err != nil {
			t.Fatal(err)
		}
		all[page] = string(text)
	}
	return all
}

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
	if err := os.WriteFile(filepath.Join("../../..", page), []byte(strings.Join(lines, "\n")), 0o644); err != nil { //nolint:gosec // pages are for everybody
		t.Fatal(err)
	}
}

// TestTranscripts runs each page's console blocks in one folder, one after the other,
// and wants every line that the page shows.
func TestTranscripts(t *testing.T) {
	skip.Long(t) // the commands train for a minute
	if runtime.GOOS == "windows" {
		t.Skip("the commands are a shell's")
	}
	var commands atomic.Int32
	t.Run("pages", func(t *testing.T) { // ends when all of them have
		for page, text := range documents(t) {
			t.Run(page, func(t *testing.T) {
				t.Parallel()
				commands.Add(int32(testPage(t, page, text)))
			})
		}
	})
	if n := commands.Load(); n < 20 {
		t.Errorf("only %d commands were found", n)
	}
}

// testPage runs the commands of a page and returns their number.
func testPage(t *testing.T, page, text string) (commands int) {
	transcripts := slices.DeleteFunc(blocks(text), func(b block) bool { return b.info != "console" })
	if len(transcripts) == 0 {
		return 0
	}
	home, edits := sandbox(t), []edit(nil)
	for _, b := range transcripts {
		for _, s := range b.steps() {
			commands++
			out, err := home.run(t, s.command)
			if *update {
				from := s.line + strings.Count(s.command, "\n") // the line behind the command
				edits = append(edits, edit{from, from + len(s.shown), renewed(s.shown, out)})
				continue
			}
			if line, lacks := missing(s.shown, out); lacks {
				t.Errorf("%s:%d: `%s` does not print\n%s\nbut (%v)\n%s", page, s.line, s.command, line, err, out)
			}
		}
	}
	if *update {
		rewrite(t, page, text, edits)
	}
	return commands
}

// place is where a reader types: a folder with the examples, and the programs.
type place struct{ dir, bin, goRun string }

func sandbox(t *testing.T) place {
	t.Helper()
	p := place{dir: t.TempDir(), bin: binaries.Build(t)}
	examples, err := filepath.Abs("../../../examples")
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(examples, filepath.Join(p.dir, "examples")); err != nil {
		t.Fatal(err)
	}
	for class, shade := range map[string]color.Gray{"cat": {60}, "dog": {190}} {
		for i := range 30 {
			draw(t, filepath.Join(p.dir, "pets", class, fmt.Sprintf("%d.png", i)), 40, func(x, y int) bool { return x/20 == i%2 && y/20 == i/15 }, shade)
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

// draw makes a picture of black and one shade.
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

// run runs a shell's command. One that trains without progress is silent for as long as the
// machine needs: only the limit of go test bounds it.
func (p place) run(t *testing.T, command string) (string, error) {
	t.Helper()
	command = strings.ReplaceAll(command, "go run ./cmd/coordinator", p.goRun)
	c := exec.CommandContext(t.Context(), "sh", "-c", command)
	c.Dir = p.dir
	c.Env = append(os.Environ(), "PATH="+p.bin+string(filepath.ListSeparator)+os.Getenv("PATH"), "TERM=dumb", "COLUMNS=80",
		"GOMAXPROCS=1") // the pages run side by side
	out, err := c.CombinedOutput()
	return string(out), err
}

// typed is a command line of Convoy in a block, up to what the shell takes.
var typed = regexp.MustCompile(`(?m)^(?:\$ )?(?:time )?(go run \./cmd/coordinator|coordinator|worker)((?: [^|&;>#\n]*)?)`)

// TestCommandsExist asks for the help of every other command that is shown, with its
// flags: a flag that is gone or misspelt is an error before that.
func TestCommandsExist(t *testing.T) {
	bin, seen := binaries.Build(t), map[string]bool{}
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
				c.Dir, c.Env = t.TempDir(), append(os.Environ(), "P=x", "R=x") // README's variables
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

func TestMissing(t *testing.T) {
	const out = "job lenet-5dw7y7\nepoch 1/3  loss 2.3  5 images/s\nepoch 2/3  loss 1.1  7 images/s\ndigest abc\n"
	for shown, want := range map[string]string{
		"job lenet-aaaaaa\n…\ndigest abc":             "",
		"epoch 2/3  loss 1.1  9999 images/s":          "",
		"digest abd":                                  "digest abd",
		"digest abc\njob lenet-5dw7y7":                "job lenet-ID",
		"epoch 1/3 loss 2.4 5 images/s\n\ndigest abc": "epoch 1/3 loss 2.4 N images/s",
	} {
		if got, _ := missing(strings.Split(shown, "\n"), out); got != want {
			t.Errorf("%q misses %q, want %q", shown, got, want)
		}
	}
}
