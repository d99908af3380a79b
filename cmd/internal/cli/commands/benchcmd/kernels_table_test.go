package benchcmd

import (
	"strings"
	"testing"

	"convoy/internal/text/layout"
	"convoy/lab/speed"
)

// Long names and shapes do not move the columns.
func TestKernelsTableIsAligned(t *testing.T) {
	t.Setenv("COLUMNS", "")
	var out strings.Builder
	table, err := newKernelsTable(&out, speed.KernelOptions{Model: "mobilenet-v4-small"})
	layers, failed := speed.Layers("mobilenet-v4-small", 0)
	if err != nil || failed != nil {
		t.Fatal(err, failed)
	}
	for _, l := range layers {
		r := speed.Rate{MS: 1234.5, Limit: &speed.Limit{Bound: speed.Memory, Share: 1.02}}
		if err := table.Layer(speed.LayerResult{Layer: l, Algorithm: l.ChosenAlgorithm(speed.KernelOptions{}), Forward: r, BackwardWeights: r}); err != nil {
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
