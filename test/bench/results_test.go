//go:build long

package main

import (
	"errors"
	"os"
	"slices"
	"strings"
	"testing"
)

const committed folder = "results"

// The committed pages show the committed figures.
func TestPagesAreCurrent(t *testing.T) {
	for _, name := range pages {
		want, err := committed.page(name)
		got, failed := os.ReadFile(committed.pagePath(name))
		if err := errors.Join(err, failed); err != nil || string(got) != want {
			t.Errorf("%s.md differs from its raw files (%v): run `go run ./test/bench`", name, err)
		}
	}
}

func TestTheScalingChartIsCurrent(t *testing.T) {
	want, err := committed.wholeJobChart()
	got, failed := os.ReadFile("../../" + wholeJobPlot)
	if err := errors.Join(err, failed); err != nil || string(got) != string(want) {
		t.Errorf("%s differs from its raw files (%v): run `go run ./test/bench`", wholeJobPlot, err)
	}
}

func TestEachTableComesFromOneCommitAndMachine(t *testing.T) {
	all, err := choose([]string{everything})
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range all {
		records, err := committed.records(p)
		if err != nil || len(records) != len(p.subjects) {
			t.Errorf("%s has %d of %d subjects (%v): run `make bench PARTS=%[1]s`", p.name, len(records), len(p.subjects), err)
		}
		checkOneCleanOrigin(t, p.name, records)
	}
}

func checkOneCleanOrigin(t *testing.T, name string, records []record) {
	t.Helper()
	if origins := originsOf(records); len(origins) != 1 || strings.HasSuffix(origins[0].Revision, dirty) {
		t.Errorf("%s was measured %v: run `make bench PARTS=%[1]s` on one machine, without local changes", name, origins)
	}
}

func committedReadme(t *testing.T) (string, readmeFigures) {
	t.Helper()
	text, err := os.ReadFile("../../" + readmePath)
	figures, failed := committed.readmeFigures()
	if err := errors.Join(err, failed); err != nil {
		t.Fatal(err)
	}
	return string(text), figures
}

func TestReadmeShowsTheResultsOfOneCommit(t *testing.T) {
	text, figures := committedReadme(t)
	checkOneCleanOrigin(t, readmeAlias, figures.records)
	if figures.fill(text) != text {
		t.Errorf("%s differs from the raw files: run `go run ./test/bench`", readmePath)
	}
	if chart, err := os.ReadFile("../../" + speedChartPath); err != nil || string(chart) != figures.speedChart() {
		t.Errorf("%s differs from the raw files (%v): run `go run ./test/bench`", speedChartPath, err)
	}
}

// A figure that somebody typed beside a link to the results would escape the comparison above.
func TestReadmeLinksToResultsOnlyInGeneratedSections(t *testing.T) {
	text, figures := committedReadme(t)
	for name := range figures.sections() {
		text = withSection(text, name, "")
	}
	for line := range strings.Lines(text) {
		if strings.Contains(line, "test/bench/results/") {
			t.Errorf("generate this line in readme.go:\n%s", line)
		}
	}
}

// README's accuracies are medians of three seeds.
func TestReadmeAccuraciesHaveThreeSeeds(t *testing.T) {
	_, figures := committedReadme(t)
	for _, r := range figures.rows["effort"] {
		if seeds := len(r.Figures["accuracy"]); seeds < 3 && slices.Max(r.Figures["seconds"]) < longRun.Seconds() {
			t.Errorf("%v has %d seeds", r.Labels, seeds)
		}
	}
	for _, r := range figures.rows["fine-tuning"] {
		if seeds := len(r.Figures["convoy"]); seeds < 3 {
			t.Errorf("%v has %d seeds", r.Labels, seeds)
		}
	}
}
