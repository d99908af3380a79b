//go:build long

package modelcmd

import (
	"strings"
	"testing"

	"convoy/internal/evaluate/scoring"
	"convoy/internal/target"
	"convoy/internal/text/layout"
	"convoy/models"
)

func TestSummaryIsOneTableAt80Columns(t *testing.T) {
	for _, m := range models.All() {
		s, err := scoring.Summarize(m, scoring.SummaryOptions{Input: m.Input, Classes: DefaultClasses})
		if err != nil {
			t.Fatal(err)
		}
		var out, notes strings.Builder
		if err := printSummary(layout.Screen{Stream: &out, Width: 80, Notes: &notes}, s, target.One); err != nil {
			t.Fatal(err)
		}
		_, table, _ := strings.Cut(out.String(), "\nLAYER ")
		headings, rows, _ := strings.Cut(table, "\n")
		if strings.Contains(rows, "\nLAYER ") || !strings.HasPrefix(strings.Join(strings.Fields(headings), " "), "TYPE OUTPUT PARAMETERS MACS") {
			t.Errorf("%s is not one table with the main columns:\n%.800s", m.Name, &out)
		}
	}
}
