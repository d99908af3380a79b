//go:build long

// Package resolutions records how jobs get their defaults, so that a change of the code that chooses
// them can be shown to change no job.
//
// A seed draws one combination of settings, data set, weights and teacher, and an entry point that
// prepares it. The result is a text with the resolved job, its recipe's hash, the origins of its values
// and all notices, or the error. The text is the same on every machine, and in any order of the seeds.
// testdata has the texts of the first seeds and of a few rare cases, and two hashes for each of 2,500 seeds.
//
// If a job changes on purpose, record all seeds again:
//
//	TEST_LARGE=1 go test -tags long ./test/resolutions -resolutions.update
//
// To see what has changed, dump the texts before and after the change, and compare the folders with
// `diff -r`. The seeds need not be recorded ones:
//
//	TEST_LARGE=1 go test -tags long ./test/resolutions -run AllSeeds -resolutions.first 17 -resolutions.seeds 1 -resolutions.dump FOLDER
package resolutions

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"runtime/debug"
	"strings"
	"testing"

	"convoy/internal/test/skip"
)

const (
	// The seeds up to quickSeeds draw nothing that is slow to prepare, and their whole texts are recorded.
	quickSeeds    = 40
	recordedSeeds = 2500

	whySkipped = "the jobs are prepared one after another, and hardly use the kernels"
)

var (
	first  = flag.Uint64("resolutions.first", 1, "the first seed of TestAllSeeds")
	seeds  = flag.Uint64("resolutions.seeds", recordedSeeds, "the number of seeds of TestAllSeeds")
	dump   = flag.String("resolutions.dump", "", "a folder into which TestAllSeeds writes each seed's text, instead of comparing its hashes")
	update = flag.Bool("resolutions.update", false, "record the results in testdata")
)

func TestQuickSeeds(t *testing.T) {
	skip.Under(t, skip.Race|skip.Bochs, whySkipped)
	path := absolute(t, "testdata/quick.txt")
	w := newWorkspace(t)
	var texts []string
	for seed := uint64(1); seed <= quickSeeds; seed++ {
		texts = append(texts, w.resolve(seed).text())
	}
	compareTexts(t, path, texts)
}

// compareTexts compares whole texts with their record in a file. Each text begins with its description.
func compareTexts(t *testing.T, path string, texts []string) {
	const separator = "\n========\n"
	if *update {
		writeFile(t, path, []byte(strings.Join(texts, separator)))
	}
	recorded := strings.Split(readFile(t, path), separator)
	if len(recorded) != len(texts) {
		t.Fatalf("%s has %d texts, want %d", path, len(recorded), len(texts))
	}
	for i, got := range texts {
		if got != recorded[i] {
			t.Errorf("%s, in this text:\n%s", firstDifference(got, recorded[i]), got)
		}
	}
}

func TestAllSeeds(t *testing.T) {
	skip.Large(t)
	if *update && (*first != 1 || *seeds != recordedSeeds) {
		t.Fatal("-resolutions.update records all seeds: leave out -resolutions.first and -resolutions.seeds")
	}
	defer debug.SetGCPercent(debug.SetGCPercent(400)) // The heap is small, and most of it is garbage.
	path, dumpDir := absolute(t, "testdata/hashes.txt"), absolute(t, *dump)
	w := newWorkspace(t)
	var lines []string
	refused := 0
	for seed := *first; seed < *first+*seeds; seed++ {
		r := w.resolve(seed)
		lines = append(lines, fmt.Sprintf("%d %s\n", seed, r.hashes()))
		if r.refused {
			refused++
		}
		if *dump != "" {
			writeFile(t, filepath.Join(dumpDir, fmt.Sprintf("%05d.txt", seed)), []byte(r.text()))
		}
	}
	t.Logf("%d of %d seeds end with an error", refused, len(lines))
	switch {
	case *update:
		writeFile(t, path, []byte(strings.Join(lines, "")))
	case *dump == "":
		compareHashes(t, lines, strings.SplitAfter(readFile(t, path), "\n"))
	}
}

// compareHashes compares the lines of the chosen seeds with the record. It passes over unrecorded seeds.
func compareHashes(t *testing.T, lines, recorded []string) {
	if len(recorded) != recordedSeeds+1 { // The last newline is followed by an empty element.
		t.Fatalf("the record has %d seeds, want %d", len(recorded)-1, recordedSeeds)
	}
	for i, got := range lines {
		if seed := *first + uint64(i); seed >= 1 && seed <= recordedSeeds && got != recorded[seed-1] {
			t.Errorf("seed, hash of the job, and hash of origins and notices are %q, want %q", got, recorded[seed-1])
		}
	}
	if t.Failed() {
		t.Log("to see what has changed, run this test with -resolutions.dump before and after the change")
	}
}

// firstDifference describes the first line in which two texts differ.
func firstDifference(got, want string) string {
	gotLines, wantLines := strings.Split(got, "\n"), strings.Split(want, "\n")
	for i := range min(len(gotLines), len(wantLines)) {
		if gotLines[i] != wantLines[i] {
			return fmt.Sprintf("line %d is %q, want %q", i+1, gotLines[i], wantLines[i])
		}
	}
	return fmt.Sprintf("it has %d lines, want %d", len(gotLines), len(wantLines))
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func absolute(t *testing.T, path string) string {
	t.Helper()
	path, err := filepath.Abs(path)
	must(t, err)
	return path
}

func readFile(t *testing.T, path string) string {
	t.Helper()
	content, err := os.ReadFile(path)
	must(t, err)
	return string(content)
}

// writeFile also creates the file's folder.
func writeFile(t *testing.T, path string, content []byte) {
	t.Helper()
	must(t, os.MkdirAll(filepath.Dir(path), 0o777))
	must(t, os.WriteFile(path, content, 0o666))
}
