package nn

import (
	"testing"

	"convoy/internal/test/allocs"
)

// convolutions is a network with 9·width² parameters, and a few more.
func convolutions(t *testing.T, width, side int) *Net {
	t.Helper()
	return build(t, Chain{
		Conv{Out: width, Kernel: 1},
		BatchNorm{},
		ReLU{},
		Conv{Out: width, Kernel: 3, Pad: 1},
		BatchNorm{},
		ReLU{},
		GlobalAvgPool{},
		Flatten{},
		Linear{Out: 3},
	}, Shape{3, side, side})
}

func TestWhichBatchesAreSplit(t *testing.T) {
	for _, c := range []struct {
		why                                        string
		width, side, examples, cuts, threads, want int
	}{
		{"a small network always is", 16, 2, 2, 2, 4, 2},
		{"threads take several leaves each", 128, 32, 128, 8, 2, 8},
		{"one thread takes what fits its cache", 128, 32, 128, 8, 1, 4},
		{"three threads share eight leaves well", 128, 32, 128, 8, 3, 8},
		{"five threads do not", 128, 32, 128, 8, 5, 1},
		{"a slow thread would hold up its only leaf", 128, 32, 128, 8, 8, 1},
		{"too few products for each weight", 128, 4, 128, 8, 2, 1},
		{"too many weights", 384, 32, 128, 8, 2, 1},
	} {
		net := convolutions(t, c.width, c.side)
		if got := net.NewPass(pool(t, c.threads)).leavesOf(batchOf(net, c.examples, c.cuts)); got != c.want {
			t.Errorf("%s: %d leaves, want %d", c.why, got, c.want)
		}
	}
}

// TestSplitOfABusyNetwork: a pass may go from a split to divided operators and back, as the size
// of a worker's node changes.
func TestSplitOfABusyNetwork(t *testing.T) {
	net := convolutions(t, 128, 24)
	params, b, p := initial(net), batchOf(net, 8, 4), net.NewPass(pool(t, 2))
	half := b.Slice(0, 4)
	half.Cuts = b.Cuts[:3]
	if net.small() || p.leavesOf(b) != 4 || p.leavesOf(half) != 1 {
		t.Fatalf("the batch has %d leaves and its half %d, want 4 and 1", p.leavesOf(b), p.leavesOf(half))
	}
	want, sums := divided(p, params, b)
	got := make([]float32, len(params))
	if p.Gradient(params, b, got) != sums || !sameBits(got, want) {
		t.Error("the split gradient is not the sum of its halves")
	}
	if n := allocs.Steady(func() { p.Gradient(params, b, got) }); n != 0 {
		t.Errorf("%v allocations a pass, want none", n)
	}
}

func TestALimitedPassDoesWithoutSplitMemory(t *testing.T) {
	for _, c := range []struct{ width, leaves int }{{16, 8}, {128, 1}} {
		net := convolutions(t, c.width, 32)
		p := net.NewPass(pool(t, 2))
		p.LimitEvaluation(8)
		if got, bytes := p.leavesOf(batchOf(net, 128, 8)), net.SplitMemory(128, 8, 2); got != c.leaves || (bytes == 0) != (got > 1) {
			t.Errorf("width %d: %d leaves, want %d; a split takes %d bytes", c.width, got, c.leaves, bytes)
		}
	}
}
