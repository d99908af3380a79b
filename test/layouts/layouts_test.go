//go:build long

package layouts

import (
	"fmt"
	"strings"
	"testing"

	"convoy/internal/job/reading"
	"convoy/internal/text/layout"
)

// sample has the seeds of `make test-long`. `make layouts` takes more.
var sample = SampleFlags(80)

func TestLayouts(t *testing.T) { judgeAll(t, sample) }

func TestRowsForPatients(t *testing.T) {
	negative := *sample
	negative.Count = 1 + sample.Count/20
	negative.First = -sample.First/20 - negative.Count
	judgeAll(t, &negative)
}

func judgeAll(t *testing.T, sample *Sample) {
	known, err := parseKnownFaults(knownFaultsText)
	if err != nil {
		t.Fatal(err)
	}
	sample.Each(t, func(l *Layout, root string, report *Report) {
		v := l.Judge(
			func(r reading.Reading) Result { return Read(t.Context(), root, r) },
			func(jobFile string) Result { return Resume(t.Context(), jobFile) })
		report.Count(l, "without flags: "+l.Outcome(v.First))
		if strings.Count(layout.Lines(v.First.Stop, layout.Standard), "\n") >= 24 {
			report.Count(l, "without flags: stops with more than a screen")
		}
		if v.Truth != nil && v.Truth.Steps > 0 {
			report.Count(l, fmt.Sprint("right after offers: ", v.Truth.Steps))
		}
		for _, kind := range known[l.name()] {
			report.Count(l, "known fault: "+kind)
		}
		for _, f := range known.unexpected(l, v.Faults) {
			report.Fail(l, f)
		}
		if sample.Count == 1 {
			t.Logf("%s\n%s", l, l.Describe(v.First))
		}
	})
}
