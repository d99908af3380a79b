package main

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"
)

// result is the line of `go test` for one package.
type result struct {
	dir    string
	passed bool
	took   time.Duration
}

var resultLine = regexp.MustCompile(`(?m)^(ok  |FAIL)\t` + modulePrefix + `(\S+)\t(\S+)`)

func parseResults(output string) (results []result) {
	for _, m := range resultLine.FindAllStringSubmatch(output, -1) {
		if took, err := time.ParseDuration(m[3]); err == nil {
			results = append(results, result{dir: m[2], passed: m[1] != "FAIL", took: took})
		}
	}
	return results
}

// slowest returns a table of the ten packages that ran longest, or "" for a single package.
func slowest(results []result) string {
	if len(results) < 2 {
		return ""
	}
	results = slices.SortedStableFunc(slices.Values(results), func(a, b result) int { return cmp.Compare(b.took, a.took) })
	lines := []string{"\nThe slowest packages:\n"}
	for _, r := range results[:min(10, len(results))] {
		lines = append(lines, fmt.Sprintf("%7.1f s  %s\n", r.took.Seconds(), r.dir))
	}
	return strings.Join(lines, "")
}

// skipped says how many of a check's units are left out. .ci/run repeats these lines at its end.
func skipped(name string, all, due int) string {
	switch due {
	case all:
		return ""
	case 0:
		return fmt.Sprintf("SKIPPED: %s, which has passed with the same inputs\n", name)
	}
	return fmt.Sprintf("SKIPPED: %d of %d packages of %s, which have passed with the same inputs\n", all-due, all, name)
}
