package scoring

import (
	"errors"
	"testing"

	"convoy/internal/data/core"
	"convoy/internal/system/host"
)

// TestLittleMemory: a network that does not fit is refused, and one that barely does evaluates
// an example at a time with the same result.
func TestLittleMemory(t *testing.T) {
	set, err := core.Import(core.Manifest{Name: "grey", Classes: 10, Channels: 1, Height: 32, Width: 32}, colours(40), colours(20))
	if err != nil {
		t.Fatal(err)
	}
	path := write(t, "lenet5", set.Manifest)
	tr := mustOpen(t, path)
	want, err := tr.Evaluate(t.Context(), pool(t, 1), set, EvalOptions{})
	if err != nil {
		t.Fatal(err)
	}
	tr.footprint.example = host.Memory() / 6
	if got, err := tr.Evaluate(t.Context(), pool(t, 1), set, EvalOptions{}); err != nil || tr.perPass(20) != 1 || got.LossSum != want.LossSum {
		t.Errorf("%d in a pass: loss %v, want %v; %v", tr.perPass(20), got.LossSum, want.LossSum, err)
	}
	defer func(before func() int64) { host.Memory = before }(host.Memory)
	host.Memory = func() int64 { return 32<<20 + tr.footprint.fixed/2 }
	if _, err := Open(path); !errors.As(err, &host.Shortage{}) {
		t.Errorf("%v, want a shortage", err)
	}
}
