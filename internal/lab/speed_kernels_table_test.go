//go:build long

package lab

import (
	"strings"
	"testing"

	"convoy/internal/text/layout"
)

// Long names and shapes do not move the columns.
func TestKernelsTableIsAligned(t *testing.T) {
	t.Setenv("COLUMNS", "")
	var out strings.Builder
	table, err := NewKernelsTable(&out, KernelOptions{Model: "mobilenet-v4-small"})
	layers, failed := Layers("mobilenet-v4-small", 0)
	if err != nil || failed != nil {
		t.Fatal(err, failed)
	}
	for _, l := range layers {
		r := KernelRate{Seconds: 1.2345, Limit: &Limit{Bound: MemoryBound, Share: 1.02}}
		if err := table.Layer(LayerResult{Layer: l, Algorithm: l.ChosenAlgorithm(KernelOptions{}), Forward: r, BackwardWeights: r}); err != nil {
			t.Fatal(err)
		}
	}
	rows := strings.Split(strings.TrimSpace(out.String()), "\n")[1:]
	for _, row := range rows[1:] {
		if layout.Width(row) != layout.Width(rows[0]) || !strings.HasSuffix(row, " 1234.500 102% M") {
			t.Fatalf("not aligned:\n%s\n%s", rows[0], row)
		}
	}
}
