//go:build long

package main

import (
	"strings"
	"testing"
)

// The worst network has the lowest ratio, not the lowest speed.
func TestDrawnNetworksTable(t *testing.T) {
	network := func(name string, ours, theirs float64) row {
		return row{[]string{name, "3x8x8", "4", "2"}, map[string][]float64{"convoy": {ours}, "pytorch": {theirs}}}
	}
	all := []row{network("a", 30, 10), network("b", 500, 1000), network("c", 200, 100)}
	got := markdown(drawnNetworksPart().columns, []row{pooled(all), slowestFirst(all)[0]})
	if want := "| all 3, one turn each |  |  |  | **2.00 (0.50–3.00)** |\n| b | 3x8x8 | 4 | 2 | **0.50** |\n"; !strings.HasSuffix(got, want) {
		t.Errorf("the table is\n%swant it to end with\n%s", got, want)
	}
}
