package commands

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"convoy/cmd/internal/cli/commands/modelcmd"
	"convoy/internal/lists"
	"convoy/internal/text"
)

// briefLevels predicts the images of writeLevels, and returns the line of the first one and the summary.
func briefLevels(t *testing.T) (first, summary string) {
	t.Helper()
	lines, summary, _ := strings.Cut(command(t, "model", "predict", "run", "set"), "\n\n")
	if n := strings.Count(lines, "\n") + 1; n != 200 {
		t.Fatalf("200 images have %d lines", n)
	}
	first, _, _ = strings.Cut(lines, "\n")
	return first, strings.Join(strings.Fields(summary), " ")
}

func TestManyImagesGetOneLineEachAndASummary(t *testing.T) {
	writeLevels(t, "label", illIfDark)
	command(t, strings.Fields(trainLevels)...)
	all := predictLevels(t, "run")
	best := all[0].Predictions[0]
	n := len(lists.Where(all, func(p modelcmd.PredictionJSON) bool { return p.Predictions[0].Name == best.Name }))
	first, summary := briefLevels(t)
	if want := fmt.Sprintf("%s: %s (%s)", all[0].Image, best.Name, text.Percent(best.Probability)); first != want {
		t.Errorf("the first line is %q, want %q", first, want)
	}
	if want := fmt.Sprintf(" %d %s %s", n, text.Percent(float64(n)/200), best.Name); !strings.HasPrefix(summary, "200 images:") || !strings.Contains(summary, want) {
		t.Errorf("the summary %q lacks %q", summary, want)
	}
	for _, args := range []string{"set --top 2", "set --all-scores", "set -o wide", "set/0.pgm set/1.pgm"} {
		if out := wantAll(t, 0, "model predict run "+args, "0.pgm, 28×28\n"); strings.Contains(out, "images:") {
			t.Errorf("%s prints a summary", args)
		}
	}
	must(t, os.WriteFile("set/broken.png", []byte("no image"), 0o644))
	wantAll(t, 2, "model predict run set", "200 images, and 1 unreadable file:\n")
}

func TestSummaryCountsEveryLabel(t *testing.T) {
	writeLevels(t, "labels", func(level, noise int) string { return illIfDark(level, noise) + "|any" })
	command(t, strings.Fields(trainLevels+"--label-separator |")...)
	counts := map[string]int{}
	for _, p := range predictLevels(t, "run") {
		for _, label := range *p.Labels {
			counts[label]++
		}
	}
	_, summary := briefLevels(t)
	for label, n := range counts {
		if want := fmt.Sprintf(" %d %s %s", n, text.Percent(float64(n)/200), label); len(counts) < 2 || !strings.Contains(summary, want) {
			t.Errorf("the summary %q lacks %q, or a second label", summary, want)
		}
	}
}

func TestSummaryHasTheRangeOfValues(t *testing.T) {
	writeLevels(t, "size", func(level, _ int) string { return fmt.Sprint(level) })
	command(t, strings.Fields(trainLevels+"--target-column size")...)
	values := lists.Map(predictLevels(t, "run"), func(p modelcmd.PredictionJSON) float64 { return p.Values[0].Value })
	var sum float64
	for _, v := range values {
		sum += v
	}
	first, summary := briefLevels(t)
	want := fmt.Sprintf("200 images: TARGET MEAN MIN MAX size %.1f %.1f %.1f", sum/200, slices.Min(values), slices.Max(values))
	if !regexp.MustCompile(`0\.pgm: size [-0-9.]+( \(outside the training range\))?$`).MatchString(first) || summary != want {
		t.Errorf("the first line is %q and the summary %q, want %q", first, summary, want)
	}
}
