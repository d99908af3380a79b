package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"convoy/bench/report"
	"convoy/bench/scaling"
)

func TestChoose(t *testing.T) {
	for names, want := range map[string]int{"": len(all), "none": 0, "real real-nin bytes-loss": 5} {
		if chosen, err := choose(strings.Fields(names)); err != nil || len(chosen) != want {
			t.Errorf("%q are %d series (%v), want %d", names, len(chosen), err, want)
		}
	}
	if _, err := choose([]string{"nin"}); err == nil || !strings.Contains(err.Error(), "simulated-nin") {
		t.Errorf("%v, want a list of the series", err)
	}
}

// The page shows the stored series beside the model, and leaves out the others.
func TestPage(t *testing.T) {
	dir := t.TempDir()
	s := settings{page: filepath.Join(dir, "page.md"), raw: dir, hostSpeed: 1}
	p := scaling.Point{
		Replicas: 3, Workers: 8, Batch: 256, MicroBatches: 8, AddedBy: scaling.ByWorkers, SpeedUp: 8,
		ImagesPerSec: 512, Min: 256, Max: 640, StepMS: 500, BesidesMS: 250, Traffic: &scaling.Traffic{BusiestGradients: 2.2},
	}
	r := scaling.Result{Model: "nin", Link: "1gbit", SimulateMS: 250, Points: []scaling.Point{p}}
	if err := report.WriteRaw(filepath.Join(dir, "simulated-nin.json"), raw{Results: []scaling.Result{r}}); err != nil {
		t.Fatal(err)
	}
	if err := s.writePage(); err != nil {
		t.Fatal(err)
	}
	page, err := os.ReadFile(s.page)
	if err != nil {
		t.Fatal(err)
	}
	// A worker sends 2⅛ gradients of 7.97 MB, which takes 135 ms, and has 32 messages.
	for text, want := range map[string]bool{
		"sleep 250 ms": true, "512 (256–640) *663*": true, "250 (150–750) *136*": true, "2.20 *2.12*": true, "real arithmetic": false,
	} {
		if strings.Contains(string(page), text) != want {
			t.Errorf("the page should have %q: %v\n%s", text, want, page)
		}
	}
}
