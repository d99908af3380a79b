package commands

import (
	"context"
	"encoding/binary"
	"encoding/csv"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"convoy/cmd/internal/cli/commands/modelcmd"
	"convoy/infer"
	"convoy/internal/formats/csvout"
	"convoy/internal/test/skip"
)

// inTree trains a small network in a new working folder, and fills the folder tree. It returns the
// files in their order. The third one is broken.
func inTree(t *testing.T) (*infer.Model, []string) {
	t.Chdir(t.TempDir())
	for colours, class := range map[int]string{1: "=red", 2: "grün", 4: "sky"} {
		for i := range 12 {
			glowing(t, fmt.Sprintf("set/%s/%d.png", class, i), colours, 8, uint64(i))
		}
	}
	must(t, os.WriteFile("job.yaml", []byte("model:\n  layers: [{type: conv, out: 2, kernel: 3}, {type: flatten}, {type: linear, out: 3}]\n"), 0o600))
	trained(t, strings.Fields("train --job job.yaml --data set --out run"+quickly)...)
	var files []string
	for i, name := range []string{"tree/a.png", "tree/b/c/a,b.png", "tree/b/d.png", "tree/ß.png"} {
		files = append(files, filepath.FromSlash(name))
		glowing(t, name, 1<<(i%3), 10+i, 0)
	}
	glowing(t, "tree/.thumbnails/a.png", 1, 8, 0)
	must(t, os.WriteFile(files[2], []byte("no image"), 0o600))
	m, err := infer.Open("run/model.safetensors", infer.Options{})
	must(t, err)
	return m, files
}

func tableOf(t *testing.T, text string) [][]string {
	t.Helper()
	rows, err := csv.NewReader(strings.NewReader(text)).ReadAll()
	must(t, err)
	return rows
}

func TestTreesOfImages(t *testing.T) {
	m, files := inTree(t)
	for name, test := range map[string]func(*testing.T, *infer.Model, []string){
		"formats": testPredictionFormats, "files": testPredictionFiles, "ends": testPredictionEnds, "embed": testEmbed, "explain": testExplainRefuses,
	} {
		t.Run(name, func(t *testing.T) { test(t, m, files) })
	}
}

// predicted returns the output for the tree, whose broken file must be named on stderr.
func predicted(t *testing.T, flags string) string {
	t.Helper()
	code, stdout, stderr := ran(t, strings.Fields("model predict run tree "+flags)...)
	if code != 2 || !strings.Contains(stderr, "d.png: this is a text file") {
		t.Errorf("%s: exit code %d, and\n%s", flags, code, stderr)
	}
	return stdout
}

func testPredictionFormats(t *testing.T, m *infer.Model, files []string) {
	rows, top := tableOf(t, predicted(t, "-o csv --all-scores")), tableOf(t, predicted(t, "-o csv --top 2 --threads 1"))
	lines, array := slices.Collect(strings.Lines(predicted(t, "-o jsonl --top 1"))), decode[[]modelcmd.PredictionJSON](t, predicted(t, "-o json"))
	if want := "[file label score error score_=red score_grün score_sky]"; fmt.Sprint(rows[0]) != want || len(rows) != 5 || len(top) != 8 || len(lines) != 4 || len(array) != 3 {
		t.Fatalf("%q\n%q\n%q\n%v", rows, top, lines, array)
	}
	number := func(p float64) string { return strconv.FormatFloat(p, 'g', -1, 64) }
	for i, file := range files {
		a, err := m.PredictFile(t.Context(), file)
		if err != nil {
			why := errors.Unwrap(err).Error()
			if line := decode[modelcmd.UnreadJSON](t, lines[i]); !slices.Equal(rows[i+1], []string{file, "", "", why, "", "", ""}) || line.Image != file || line.Error != why {
				t.Errorf("a broken file has %q and %s", rows[i+1], lines[i])
			}
			continue
		}
		best, second, p := a.Best(), a.Top(2)[1], a.Probabilities()
		want := []string{file, strings.Replace(best.Name, "=", "'=", 1), number(best.Probability), "", number(p[0]), number(p[1]), number(p[2])}
		at := slices.IndexFunc(top, func(row []string) bool { return row[0] == file })
		if !slices.Equal(rows[i+1], want) || !slices.Equal(top[at], want[:4]) || top[at+1][2] != number(second.Probability) {
			t.Errorf("%q and %q, want %q", rows[i+1], top[at:at+2], want)
		}
		line, element := decode[modelcmd.PredictionJSON](t, lines[i]), array[min(i, 2)]
		if line.Image != file || element.Image != file || len(line.Predictions) != 1 || len(element.Predictions) != 3 ||
			line.Predictions[0] != element.Predictions[0] || line.Predictions[0].Probability != best.Probability {
			t.Errorf("%+v and %+v, want %+v", line, element, best)
		}
	}
	says(t, 2, "model predict run tree --top 0", "want 1 or more")
	says(t, 2, "model predict run tree --top 2 --all-scores", "contradict")
	says(t, 2, "model predict run tree -o yaml", "ends in .csv", "or give -o a format")
}

func testPredictionFiles(t *testing.T, _ *infer.Model, _ []string) {
	for format, mark := range map[string]string{"csv": csvout.Mark, "jsonl": "", "json": ""} {
		for range 2 { // it replaces its own file
			says(t, 2, "model predict run tree -o all."+format, "3 images, and 1 unreadable file")
		}
		if got, want := string(contentOf(t, "all."+format)), mark+predicted(t, "-o "+format); got != want {
			t.Errorf("the file has\n%s\nwant\n%s", got, want)
		}
	}
	must(t, os.WriteFile("mine.csv", []byte("file,label\n"), 0o600))
	says(t, 2, "model predict run tree -o mine.csv", "--overwrite")
	says(t, 2, "model predict run tree/b/d.png -o none.csv", "text file")
	if _, err := os.Stat("none.csv"); err == nil {
		t.Error("a file without any answer was written")
	}
	if _, rows, _ := ran(t, "model", "predict", "run", "run/jobs", "tree/a.png", "-o", "csv"); !strings.Contains(rows, "has no images: name an image file\ntree/a.png,") {
		t.Errorf("a folder without images, and then an image:\n%s", rows)
	}
	many := strings.Repeat(" absent.png", 25)
	if _, _, stderr := ran(t, strings.Fields("model predict run"+many)...); strings.Count(stderr, "absent.png") != 25 || !strings.Contains(stderr, "25 of 25 files") {
		t.Errorf("25 absent files:\n%s", stderr)
	}
}

// closedPipe takes no output.
type closedPipe struct{}

func (closedPipe) Write([]byte) (int, error) { return 0, os.ErrClosed }

func testPredictionEnds(t *testing.T, _ *infer.Model, _ []string) {
	args := strings.Fields("model predict run -o json" + strings.Repeat(" set", 30))
	ctx, cancel := context.WithCancel(t.Context())
	out := &interrupting{interrupt: cancel}
	err := run(ctx, args, out, t.Output())
	if n := len(decode[[]modelcmd.PredictionJSON](t, out.printed.String())); !errors.Is(err, context.Canceled) || n != 1 {
		t.Errorf("an interruption at the first answer leaves %d: %v", n, err)
	}
	if err := run(t.Context(), args, closedPipe{}, t.Output()); !errors.Is(err, os.ErrClosed) {
		t.Errorf("with a closed output: %v", err)
	}
}

func testEmbed(t *testing.T, m *infer.Model, files []string) {
	for range 2 {
		says(t, 2, "model embed run tree -o f.npy", "f.npy: 4×72 features of 3 images, and 1 unreadable file; f.files.csv")
	}
	content, list := contentOf(t, "f.npy"), tableOf(t, string(contentOf(t, "f.files.csv")))
	var matrix [4][72]float32
	if n, err := binary.Decode(content[128:], binary.LittleEndian, &matrix); err != nil || 128+n != len(content) || len(list) != 5 {
		t.Fatalf("%d bytes, and %q: %v", len(content), list, err)
	}
	for i, file := range files {
		e, err := m.Embed(t.Context(), infer.File(file))
		right := slices.Equal(matrix[i][:], e.Features)
		if err != nil {
			right = !slices.ContainsFunc(matrix[i][:], func(x float32) bool { return !math.IsNaN(float64(x)) })
		}
		if !right || list[i+1][0] != file || (list[i+1][1] == "") != (err == nil) {
			t.Errorf("%s has %q and %v", file, list[i+1], matrix[i])
		}
	}
	says(t, 2, "model embed run tree", "with -o")
	says(t, 2, "model embed run tree -o f.csv", "ends in .npy")
}

func testExplainRefuses(t *testing.T, _ *infer.Model, _ []string) {
	says(t, 2, "model explain run tree/a.png -o map.png --class 3", "name one of =red, grün, sky")
	says(t, 2, "model explain run tree/b/d.png -o map.png", "text file")
	says(t, 2, "model explain run tree/a.png -o tree/a.png", "is an input")
}

func TestExplainDrawsTheChosenClass(t *testing.T) {
	skip.Long(t)
	inTree(t)
	says(t, 0, "model explain run tree/a.png -o map.png", "% =red", "the map of =red")
	best := contentOf(t, "map.png")
	for _, class := range []string{"SKY", "2"} {
		says(t, 0, "model explain run tree/a.png -o map.png --class "+class, "the map of sky")
	}
	if slices.Equal(best, contentOf(t, "map.png")) {
		t.Error("two classes have the same picture")
	}
}
