package nn

import (
	"fmt"
	"slices"
	"testing"

	"convoy/internal/test/skip"
	"convoy/internal/test/testenv"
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

func TestNodesOfABatch(t *testing.T) {
	for _, c := range []struct {
		why                                  string
		width, side, examples, cuts, threads int
		streamed                             bool
		want                                 int
	}{
		{"a small network has one for each thread", 16, 2, 8, 8, 4, false, 4},
		{"and more if they fit the cache better", 16, 2, 256, 8, 1, true, 8},
		{"threads take several each", 128, 32, 128, 8, 2, false, 8},
		{"but not many", 128, 32, 128, 32, 1, false, 8},
		{"a streamed gradient has one for each team", 128, 32, 128, 8, 2, true, 2},
		{"also with an odd number of threads", 128, 32, 128, 8, 5, true, 4},
		{"a micro-batch is never divided", 128, 32, 128, 2, 16, false, 2},
		{"two threads need few products for weights that the cache holds", 128, 4, 32, 8, 2, false, 2},
		{"too few products for each weight", 640, 4, 32, 8, 2, false, 1},
		{"but enough for large teams", 128, 4, 64, 8, 16, false, 2},
	} {
		net := convolutions(t, c.width, c.side)
		b := batchOf(net, c.examples, c.cuts)
		if c.streamed {
			b.Final = func(int) {}
		}
		if got := net.NewPass(pool(t, c.threads)).numBatchBlocks(b); got != c.want {
			t.Errorf("%s: %d nodes, want %d", c.why, got, c.want)
		}
	}
}

// undivided returns the gradient by a single team.
func undivided(t *testing.T, net *Net, params []float32, b Batch, length int) ([]float32, Sums) {
	p, grad := net.NewPass(pool(t, 1)), make([]float32, length)
	p.beginPass(params, true)
	return grad, p.gradientOnOneThreadTeam(b, newGradBuffer(b.Form, grad, net.numParams, len(b.Labels)))
}

// TestTeamsKeepTheBits: a pass goes from teams to one team and back as the size of a worker's node
// changes, and its weights change in between.
func TestTeamsKeepTheBits(t *testing.T) {
	skip.Under(t, skip.Emulation, "teams are the same everywhere")
	net := convolutions(t, 128, 24)
	for _, threads := range []int{1, 2, 3, 7, 16} {
		t.Run(fmt.Sprint(threads), func(t *testing.T) {
			skip.Case(t, threads == 3)
			params, p := initial(net), net.NewPass(pool(t, threads))
			for _, cuts := range [][]int{{0, 4, 8, 12, 16}, {0, 2}, {0, 0, 0, 0, 5, 9, 9, 9, 16}, {0, 1, 1, 16, 16}} {
				b := batchOf(net, cuts[len(cuts)-1], 1)
				b.Cuts, params[0] = cuts, params[0]+1
				if nodes := p.numBatchBlocks(b); (nodes > 1) != (len(cuts) > 2) {
					t.Fatalf("%d threads: cuts %v give %d nodes", threads, cuts, nodes)
				}
				want, sums := undivided(t, net, params, b, len(params))
				if got := make([]float32, len(params)); p.Gradient(params, b, got) != sums || !sameBits(got, want) {
					t.Errorf("%d threads, cuts %v: the gradient differs", threads, cuts)
				}
			}
		})
	}
}

func TestTeamsAllocateNothing(t *testing.T) {
	skip.Under(t, skip.Emulation, "teams are the same everywhere")
	net := convolutions(t, 128, 16)
	params, b, p := initial(net), batchOf(net, 16, 4), net.NewPass(pool(t, 2))
	grad := make([]float32, len(params))
	if n := testenv.FewAllocs(func() { p.Gradient(params, b, grad) }); n != 0 || p.numBatchBlocks(b) < 2 {
		t.Errorf("%v allocations a pass in %d nodes, want none in several", n, p.numBatchBlocks(b))
	}
}

// TestTeamsStreamTheGradient: what Final reports has its last bits, rows of factors too, and Final may
// use the pool.
func TestTeamsStreamTheGradient(t *testing.T) {
	skip.Under(t, skip.Emulation, "teams are the same everywhere")
	net := build(t, Chain{
		Conv{Out: 32, Kernel: 3, Pad: 1},
		ReLU{},
		Conv{Out: 64, Kernel: 3, Pad: 1},
		ReLU{},
		Conv{Out: 64, Kernel: 3, Pad: 1},
		ReLU{},
		MaxPool{Kernel: 16},
		Flatten{},
		Linear{Out: 512},
		Dropout{Rate: 0.5},
		Linear{Out: 3},
	}, Shape{32, 32, 32})
	params, b := initial(net), batchOf(net, 16, 4)
	b.Form = net.Form(16)
	want, _ := undivided(t, net, params, b, b.Form.Len(16))
	for _, threads := range []int{2, 3, 8} {
		threads := pool(t, threads)
		p, got, reports := net.NewPass(threads), make([]float32, len(want)), []int{len(want)}
		b.Final = func(from int) {
			reports = append(reports, from)
			threads.Run(2, func(int) {
				if !sameBits(got[from:], want[from:]) {
					t.Errorf("the gradient is reported as final from %d on, and differs", from)
				}
			})
		}
		if p.numBatchBlocks(b) < 2 || b.Form.Row == 0 {
			t.Fatalf("%d nodes and rows of %d, want teams and factors", p.numBatchBlocks(b), b.Form.Row)
		}
		p.Gradient(params, b, got)
		if slices.Reverse(reports); len(reports) < 2 || !slices.IsSorted(reports) || !sameBits(got, want) {
			t.Errorf("%d threads: the reports are %v, or the gradient differs", threads.Threads(), reports)
		}
	}
}

func TestTeamsEvaluateAsOneThreadDoes(t *testing.T) {
	skip.Under(t, skip.Emulation, "teams are the same everywhere")
	net := convolutions(t, 128, 16)
	params, b := initial(net), batchOf(net, 37, 4)
	want := net.NewPass(pool(t, 1)).Evaluate(params, b)
	for _, threads := range []int{2, 7, 16} {
		p := net.NewPass(pool(t, threads))
		if got := p.Evaluate(params, b); got != want || len(p.teams.passByTeam) < 2 {
			t.Errorf("%d threads in %d teams: %+v, want %+v", threads, len(p.teams.passByTeam), got, want)
		}
	}
}

func TestALimitedPassDoesWithoutSplitMemory(t *testing.T) {
	for _, c := range []struct{ width, nodes int }{{16, 4}, {128, 1}} {
		net := convolutions(t, c.width, 32)
		p := net.NewPass(pool(t, 2))
		p.LimitEvaluation(8)
		if got, bytes := p.numBatchBlocks(batchOf(net, 128, 8)), net.SplitMemory(128, 8, 2); got != c.nodes || (bytes == 0) != (got > 1) {
			t.Errorf("width %d: %d nodes, want %d; teams take %d bytes", c.width, got, c.nodes, bytes)
		}
	}
}
