//go:build long

package lab

import (
	"math"
	"slices"
	"strings"
	"testing"

	"convoy/internal/formats/picture"
)

func TestTimesHaveAChartForEachLink(t *testing.T) {
	times := Times{Accuracy: 0.9, Runs: []TrainedRun{{Folder: "a", Needed: 3}, {Folder: "b", Epochs: 5}}}
	for folder, seconds := range map[string]float64{"a": 1200, "b": math.NaN()} {
		times.Estimates = append(times.Estimates,
			TimeEstimate{Folder: folder, Workers: 1, Basis: Alone, Seconds: seconds},
			TimeEstimate{Folder: folder, Workers: 8, Link: "10mbit", Basis: Simulated, Seconds: 2 * seconds},
			TimeEstimate{Folder: folder, Workers: 8, Link: "1gbit", Basis: Simulated, Seconds: seconds / 4})
	}
	panels := times.Panels()
	if len(panels) != 2 || panels[1].Title != "minutes on 1gbit (simulated)" {
		t.Fatalf("%+v", panels)
	}
	reached, missed := panels[1].Series[0], panels[1].Series[1]
	if !slices.Equal(reached.Points, []picture.Point{{X: 1, Y: 20}, {X: 8, Y: 5}}) || !strings.Contains(missed.Name, "not reached in 5 epochs") {
		t.Errorf("%+v", panels[1])
	}
}
