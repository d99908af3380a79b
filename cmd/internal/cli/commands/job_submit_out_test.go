package commands

import (
	"archive/zip"
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"convoy/internal/formats/rundir"
	"convoy/internal/test/skip"
	"convoy/test/clustertest"
)

// zipOf writes an archive of a folder.
func zipOf(t *testing.T, dir, path string) {
	file, err := os.Create(path)
	must(t, err)
	archive := zip.NewWriter(file)
	must(t, errors.Join(archive.AddFS(os.DirFS(dir)), archive.Close(), file.Close()))
}

func TestSubmitGivesTheReportAndTheNextSteps(t *testing.T) {
	skip.Long(t)
	joinsNothingYet(t)
	c := clustertest.Start(t, clustertest.Config{Replicas: 3, Workers: 1})
	at := " --addr " + c.Addresses()
	zipOf(t, "bars", "bars.zip")
	const settings = " bars.zip --model lenet-relu --pretrained=false --epochs 2 --batch 8"
	local := typed(t, "train --out run"+settings)
	remote := typed(t, "job submit --out bars.safetensors"+settings+at)
	digestIn := regexp.MustCompile(`(?m)^digest +(\w{64})`).FindStringSubmatch
	want := digestIn(local)[1]
	if got := digestIn(remote)[1]; got != want {
		t.Errorf("digest %s, want that of train, %s", got, want)
	}
	if report, err := os.ReadFile("bars-report.html"); err != nil || !strings.Contains(string(report), want[:12]) || !strings.Contains(string(report), "<img") {
		t.Errorf("the report lacks the digest or the pictures: %v", err)
	}

	_, localSteps, _ := strings.Cut(local, "What next?")
	_, steps, _ := strings.Cut(remote, "What next?")
	headings := regexp.MustCompile(`(?m)^  \S.*`).FindAllString
	if got, want := headings(steps, -1), headings(localSteps, -1); len(want) == 0 || !slices.Equal(got, want) {
		t.Errorf("the next steps are\n%s\nwant those of train:\n%s", steps, localSteps)
	}
	for _, step := range regexp.MustCompile(`(?m)^    coordinator (.*)`).FindAllStringSubmatch(steps, -1) {
		switch line := step[1]; {
		case strings.HasPrefix(line, "model predict"):
			if line != "model predict bars.safetensors IMAGE" {
				t.Errorf("the step does not use the downloaded model: %s", line)
			}
		case strings.Contains(line, "--effort"), strings.HasPrefix(line, "job submit") && !strings.Contains(line, "--model"): // it would download weights
		case strings.HasPrefix(line, "job submit"):
			typed(t, line+" --dry-run")
		default:
			typed(t, line)
		}
	}

	if again := typed(t, "job submit run --watch"+at); digestIn(again)[1] != want {
		t.Errorf("a run's folder gives another model:\n%s", again)
	}
	must(t, os.WriteFile("kept-report.html", []byte("my own page"), 0o644))
	code, _, said := ran(t, strings.Fields("job submit --out kept.safetensors"+settings+at)...)
	if own, _ := os.ReadFile("kept-report.html"); code != 0 || string(own) != "my own page" || !strings.Contains(said, "the report was not written") {
		t.Errorf("exit code %d, and the user's file has %q:\n%s", code, own, said)
	}
}

func TestSubmitTakesTheSweepOfTrain(t *testing.T) {
	skip.Long(t)
	joinsNothingYet(t)
	c := clustertest.Start(t, clustertest.Config{Replicas: 3, Workers: 1})
	at := " --addr " + c.Addresses()
	zipOf(t, "bars", "bars.zip")
	must(t, os.WriteFile("sweep.yaml", []byte(strings.Replace(tourSweep, "dir: bars, ", "", 1)), 0o644))
	typed(t, "train bars.zip --sweep sweep.yaml --out run")
	typed(t, "job submit bars.zip --sweep sweep.yaml --out winner.safetensors"+at)
	trained, errTrained := os.ReadFile(filepath.Join("run", rundir.Model))
	fetched, errFetched := os.ReadFile("winner.safetensors")
	if err := errors.Join(errTrained, errFetched); err != nil || !bytes.Equal(trained, fetched) || !rundir.Exists("winner-report.html") {
		t.Errorf("the winner differs from that of train, or has no report: %v", err)
	}
	if a, b := typed(t, "job sweep sweep.yaml bars.zip --dry-run"), typed(t, "job sweep sweep.yaml --data bars.zip --dry-run"); a != b {
		t.Errorf("the argument gives\n%s\nand --data gives\n%s", a, b)
	}
}
