//go:build long

package main

import (
	"errors"
	"os"
	"regexp"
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
			t.Errorf("%s.md differs from its raw files (%v): run `go run ./bench`", name, err)
		}
	}
}

func TestTheScalingChartIsCurrent(t *testing.T) {
	want, err := committed.wholeJobChart()
	got, failed := os.ReadFile("../" + wholeJobPlot)
	if err := errors.Join(err, failed); err != nil || string(got) != string(want) {
		t.Errorf("%s differs from its raw files (%v): run `go run ./bench`", wholeJobPlot, err)
	}
}

// simulating are the parts whose workers sleep. They change with the simulation, and no other table
// is compared with them. So each names its own commit.
var simulating = []string{"sleeping", "simulation", "whole-job"}

func TestAllFiguresComeFromOneCleanCommit(t *testing.T) {
	checkOneCleanCommit(t, func(p part) bool {
		return p.page != networksPage && p.page != effortPage && !slices.Contains(simulating, p.name)
	})
	for _, name := range simulating {
		checkOneCleanCommit(t, func(p part) bool { return p.name == name })
	}
}

// The page of networks that are not built in names its own commit.
func TestNetworksComeFromOneCleanCommit(t *testing.T) {
	checkOneCleanCommit(t, func(p part) bool { return p.page == networksPage })
}

// Its subjects take up to half an hour each, so only those are measured again whose recipes have changed.
func TestEffortComesFromCleanCommits(t *testing.T) {
	for _, revision := range revisionsOf(t, func(p part) bool { return p.page == effortPage }) {
		if strings.HasSuffix(revision, dirty) {
			t.Errorf("figures come from %s: run `make bench` without local changes", revision)
		}
	}
}

func checkOneCleanCommit(t *testing.T, includes func(part) bool) {
	t.Helper()
	if revisions := revisionsOf(t, includes); len(revisions) != 1 || strings.HasSuffix(revisions[0], dirty) {
		t.Errorf("the figures come from %v: run `make bench` at one commit without local changes", revisions)
	}
}

// revisionsOf returns the commits of some parts, and checks that each has all its subjects.
func revisionsOf(t *testing.T, includes func(part) bool) []string {
	t.Helper()
	all, err := choose([]string{everything})
	if err != nil {
		t.Fatal(err)
	}
	var revisions []string
	for _, p := range all {
		if !includes(p) {
			continue
		}
		records, err := committed.records(p)
		if err != nil || len(records) != len(p.subjects) {
			t.Errorf("%s has %d of %d subjects (%v): run `make bench`", p.name, len(records), len(p.subjects), err)
		}
		for _, r := range records {
			revisions = append(revisions, r.Origin.Revision)
		}
	}
	slices.Sort(revisions)
	return slices.Compact(revisions)
}

var (
	resultLink = regexp.MustCompile(`\(bench/results/(\w+)\.md#([\w-]+)\)`)
	codeSpan   = regexp.MustCompile("`[^`]*`")
	number     = regexp.MustCompile(`[ (*–](\d+(?:\.\d+)?)\b`) // not that of a name, such as ResNet-18
)

// A line of README that links to a table has only figures that stand there.
func TestReadmeQuotesTheResults(t *testing.T) {
	readme, err := os.ReadFile("../README.md")
	if err != nil {
		t.Fatal(err)
	}
	quoted := 0
	for line := range strings.Lines(string(readme)) {
		var known []string
		for _, link := range resultLink.FindAllStringSubmatch(line, -1) {
			known = append(known, numbers(section(t, link[1], link[2]))...)
		}
		if known == nil {
			continue
		}
		for _, n := range numbers(codeSpan.ReplaceAllString(line, "")) {
			if quoted++; !slices.Contains(known, n) {
				t.Errorf("%s is not in the table that this line links to:\n%s", n, line)
			}
		}
	}
	if quoted < 10 {
		t.Errorf("only %d figures were found", quoted)
	}
}

func numbers(text string) (all []string) {
	for _, m := range number.FindAllStringSubmatch(text, -1) {
		all = append(all, m[1])
	}
	return all
}

// section returns the text below a heading of a page.
func section(t *testing.T, page, anchor string) string {
	t.Helper()
	text, err := os.ReadFile(committed.pagePath(page))
	for s := range strings.SplitSeq(string(text), "\n## ") {
		heading, body, _ := strings.Cut(s, "\n")
		if strings.NewReplacer(" ", "-", ",", "").Replace(strings.ToLower(heading)) == anchor {
			return body
		}
	}
	t.Fatalf("%s.md has no section %s (%v)", page, anchor, err)
	return ""
}
