package protocol

import (
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"convoy/api"
	"convoy/digest"
	"convoy/gradient"
	"convoy/internal/cluster/state"
	"convoy/internal/numeric/tree"
	"convoy/internal/test/property"
	"convoy/job"
)

// collectForm is that of gradients with 5 sums, and 3 floats for each example.
var collectForm = &gradient.Form{Sums: 5, Row: 3}

// drawStep draws a step of a sequence with few examples, so that micro-batches are often
// empty.
func drawStep(t *rapid.T) (job.Sequence, int) {
	seq := job.Sequence{
		Train: rapid.IntRange(1, 40).Draw(t, "train"), Test: rapid.IntRange(1, 20).Draw(t, "test"), Epochs: 1,
		Batch: rapid.IntRange(1, 20).Draw(t, "batch"), MicroBatches: 1 << rapid.IntRange(0, 5).Draw(t, "log M"),
	}
	return seq, rapid.IntRange(0, seq.Len()-1).Draw(t, "step")
}

// leafOf is the gradient of micro-batch i: floats whose sum depends on the order.
func leafOf(seq job.Sequence, step, i int, dst []float32) bool {
	for k := range dst {
		dst[k] = float32(math.Sqrt(float64(i*31+k*7+1))) - 3
	}
	return state.ExampleCount(seq, step, i, i+1) > 0
}

// partialOf is a node as a worker computes it.
func partialOf(seq job.Sequence, step int, n tree.Node) ([]float32, digest.Sums) {
	s := digest.Sums{Examples: state.ExampleCount(seq, step, n.Low, n.High)}
	s.Correct, s.Top5, s.Loss = s.Examples/3, s.Examples/2, nodeLoss(seq, step, n)
	if seq.At(step).Evaluation {
		return nil, s
	}
	scratch := make([][]float32, 8)
	for i := range scratch {
		scratch[i] = make([]float32, collectForm.Sums)
	}
	data := make([]float32, collectForm.Sums)
	tree.Sum(n, data, scratch, func(i int, dst []float32) bool { return leafOf(seq, step, i, dst) })
	first, _ := seq.Positions(step, n.Low)
	for i := range s.Examples * collectForm.Row {
		data = append(data, float32(first*collectForm.Row+i))
	}
	return data, s
}

// nodeLoss adds up losses in the order of the tree, as for the gradient.
func nodeLoss(seq job.Sequence, step int, n tree.Node) float64 {
	if n.Leaf() {
		return float64(state.ExampleCount(seq, step, n.Low, n.High)) * math.Sqrt(float64(n.Low+2))
	}
	a, b := n.Children()
	return nodeLoss(seq, step, a) + nodeLoss(seq, step, b)
}

// piece is one chunk of a result.
type piece struct {
	worker string
	p      *api.Partial
	data   []float32
}

func pieces(seq job.Sequence, step int, n tree.Node, worker string, chunks int) (all []piece) {
	data, s := partialOf(seq, step, n)
	if data == nil {
		chunks = 1
	}
	for i := range chunks {
		low, high := state.ChunkRange(len(data), chunks, i)
		p := &api.Partial{Low: uint32(n.Low), High: uint32(n.High), Chunk: uint32(i), Chunks: uint32(chunks)}
		if i == 0 { // the others were sent before the sums were known
			p.LossSum, p.Top5, p.Examples = s.Loss, 1, uint32(s.Examples)
		}
		all = append(all, piece{worker, p, data[low:high]})
	}
	return all
}

// TestAnyCollectionGivesTheSameRoot: the root does not depend on who computes which nodes,
// how large they are, or in what order and how often they arrive.
func TestAnyCollectionGivesTheSameRoot(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		seq, step := drawStep(t)
		m := seq.MicroBatches
		var sent []piece
		send := func(n tree.Node, worker string) {
			if state.ExampleCount(seq, step, n.Low, n.High) > 0 {
				sent = append(sent, pieces(seq, step, n, worker, rapid.IntRange(1, collectForm.Sums).Draw(t, "chunks"))...)
			}
		}
		for low := 0; low < m; { // an assignment
			high := rapid.IntRange(low+1, m).Draw(t, "cut")
			for _, n := range tree.Cover(low, high) {
				send(n, string(rune('a'+low)))
			}
			low = high
		}
		for range rapid.IntRange(0, 4).Draw(t, "backups") {
			w := 1 << rapid.IntRange(0, 5).Draw(t, "width")
			if low := rapid.IntRange(0, m-1).Draw(t, "at") / w * w; low+w <= m {
				send(tree.Node{Low: low, High: low + w}, "z")
			}
		}
		sent = rapid.Permutation(append(sent, sent[:len(sent)/3]...)).Draw(t, "order")
		c := newStepResults(seq, step, collectForm)
		for _, x := range sent {
			if _, _, err := c.addChunk(0, x.worker, x.p, x.data); err != nil {
				t.Fatal(err)
			}
			checkMissing(t, c)
		}
		checkRoot(t, c)
		checkParts(t, c)
	})
}

// checkMissing: missing returns exactly what no node covers, each micro-batch once.
func checkMissing(t *rapid.T, c *stepResults) {
	open := make([]bool, c.stepSequence.MicroBatches)
	for i := range open {
		open[i] = state.ExampleCount(c.stepSequence, c.step, i, i+1) > 0
	}
	for n := range c.accepted {
		for i := n.Low; i < n.High; i++ {
			open[i] = false
		}
	}
	named := make([]bool, len(open))
	for _, n := range c.appendMissingBlocks(c.rootBlock(), nil) {
		for i := n.Low; i < n.High; i++ {
			if state.ExampleCount(c.stepSequence, c.step, i, i+1) > 0 {
				if named[i] {
					t.Fatalf("micro-batch %d is named twice", i)
				}
				named[i] = true
			}
		}
	}
	if !slices.Equal(named, open) || c.isComplete(c.rootBlock()) == slices.Contains(open, true) {
		t.Fatalf("missing %v, want %v; complete %v", named, open, c.isComplete(c.rootBlock()))
	}
}

// whole is the whole vector of a node, which may be a sum.
func (c *stepResults) whole(n *blockResult) []float32 {
	data := make([]float32, c.gradientLen(c.rootBlock()))
	n.writeGradientRange(data, 0)
	return data
}

// checkParts: any part of the root is the same as in the whole.
func checkParts(t *rapid.T, c *stepResults) {
	root, _ := c.sumAcceptedResults()
	whole := c.whole(root)
	first := rapid.IntRange(0, len(whole)).Draw(t, "first")
	part := make([]float32, rapid.IntRange(0, len(whole)-first).Draw(t, "floats"))
	if len(part) == 0 {
		return
	}
	root.writeGradientRange(part, first)
	if !slices.Equal(part, whole[first:first+len(part)]) {
		t.Fatalf("floats from %d on are %v, want %v", first, part, whole[first:first+len(part)])
	}
}

func checkRoot(t *rapid.T, c *stepResults) {
	root, shares := c.sumAcceptedResults()
	data, sums := c.whole(root), root.lossAndCounts
	want, wantSums := partialOf(c.stepSequence, c.step, c.rootBlock())
	for i := range want {
		if math.Float32bits(want[i]) != math.Float32bits(data[i]) {
			t.Fatalf("float %d is %v, want %v", i, data[i], want[i])
		}
	}
	if len(data) != len(want) || sums.Examples != wantSums.Examples || sums.Loss != wantSums.Loss {
		t.Fatalf("%d floats, sums %+v, want %+v", len(data), sums, wantSums)
	}
	seen := make([]int, c.stepSequence.MicroBatches)
	for _, s := range shares {
		for i := s.block.Low; i < s.block.High; i++ {
			seen[i]++
		}
	}
	for i, n := range seen {
		if n > 1 || (n == 0 && state.ExampleCount(c.stepSequence, c.step, i, i+1) > 0) {
			t.Fatalf("micro-batch %d is in %d shares", i, n)
		}
	}
}

// Malformed results are refused and leave nothing behind.
func TestMalformedPartialsAreRefused(t *testing.T) {
	seq := job.Sequence{Train: 10, Test: 5, Epochs: 1, Batch: 10, MicroBatches: 4}
	for name, change := range map[string]func(x *piece){
		"no node":          func(x *piece) { x.p.Low, x.p.High = 1, 3 },
		"empty":            func(x *piece) { x.p.High = x.p.Low },
		"beyond M":         func(x *piece) { x.p.Low, x.p.High = 4, 8 },
		"huge":             func(x *piece) { x.p.Low, x.p.High = 1<<31, 1<<31+2 },
		"other examples":   func(x *piece) { x.p.Examples++ },
		"too many correct": func(x *piece) { x.p.Correct, x.p.Top5 = x.p.Examples+1, x.p.Examples+1 },
		"no top 5":         func(x *piece) { x.p.Correct, x.p.Top5 = 2, 1 },
		"no chunks":        func(x *piece) { x.p.Chunks = 0 },
		"chunks of air":    func(x *piece) { x.p.Chunks = uint32(collectForm.Len(5) + 1) },
		"out of range":     func(x *piece) { x.p.Chunk = 2 },
		"short":            func(x *piece) { x.data = x.data[1:] },
		"long":             func(x *piece) { x.data = append(slices.Clone(x.data), 0) },
	} {
		c := newStepResults(seq, 0, collectForm)
		x := pieces(seq, 0, tree.Node{Low: 0, High: 2}, "w", 2)[0]
		change(&x)
		if n, fresh, err := c.addChunk(0, x.worker, x.p, x.data); err == nil || n != 0 || fresh || len(c.accepted)+len(c.partlyReceived) != 0 {
			t.Errorf("%s: %d, %v, %v; %d nodes, %d parts", name, n, fresh, err, len(c.accepted), len(c.partlyReceived))
		}
	}
}

// FuzzPartial: no result from outside breaks the collection.
func FuzzPartial(f *testing.F) {
	f.Add(uint32(0), uint32(2), uint32(0), uint32(1), uint32(5), 20)
	f.Add(uint32(1<<31), uint32(1), uint32(1<<31), uint32(1<<31), uint32(0), 0)
	seq := job.Sequence{Train: 10, Test: 5, Epochs: 1, Batch: 10, MicroBatches: 4}
	f.Fuzz(func(t *testing.T, low, high, chunk, chunks, examples uint32, floats int) {
		c := newStepResults(seq, 0, collectForm)
		p := &api.Partial{Low: low, High: high, Chunk: chunk, Chunks: chunks, Examples: examples}
		n, fresh, err := c.addChunk(0, "w", p, make([]float32, min(max(floats, 0), 50)))
		if (err == nil) != fresh || (fresh && n != 1) || len(c.accepted)+len(c.partlyReceived) > 1 {
			t.Fatalf("%d, %v, %v; %d nodes, %d parts", n, fresh, err, len(c.accepted), len(c.partlyReceived))
		}
	})
}

// A worker sends results while it computes, with pauses between them. The pauses do not
// count for the speed of the transport.
func TestSpeedOfTheCarrier(t *testing.T) {
	seq := job.Sequence{Train: 8, Test: 5, Epochs: 1, Batch: 8, MicroBatches: 1}
	form := &gradient.Form{Sums: 12000}
	c := newStepResults(seq, 0, form)
	now, data := time.Duration(0), make([]float32, 1000)
	for i := 11; i >= 0; i-- {
		now += time.Millisecond
		if i%6 == 5 {
			now += time.Second // another layer
		}
		if _, _, err := c.addChunk(now, "w", &api.Partial{High: 1, Chunk: uint32(i), Chunks: 12, Examples: 8}, data); err != nil {
			t.Fatal(err)
		}
	}
	if want := 4e6; math.Abs(c.incomingBytesPerSecond-want) > 1 {
		t.Errorf("%g bytes a second, want %g", c.incomingBytesPerSecond, want)
	}
}

// A batch may leave micro-batches without examples. What is missing beside them is still
// asked for in whole units: workers compute nothing smaller.
func TestMissingUnits(t *testing.T) {
	seq := job.Sequence{Train: 5, Test: 5, Epochs: 1, Batch: 5, MicroBatches: 8}
	c := newStepResults(seq, 0, gradient.Summed(make([]float32, 2)).Form)
	c.minBlockMicroBatches, c.roundToBFloat16 = 2, true
	if nodes := c.appendMissingBlocks(c.rootBlock(), nil); !slices.Equal(nodes, []tree.Node{c.rootBlock()}) {
		t.Errorf("of nothing %v is missing", nodes)
	}
	n := tree.Node{Low: 0, High: 2}
	if _, _, err := c.addChunk(0, "w", &api.Partial{High: 2, Chunks: 1, Examples: uint32(c.exampleCount(n))}, []float32{1, 1}); err != nil {
		t.Fatal(err)
	}
	if nodes := c.appendMissingBlocks(c.rootBlock(), nil); !slices.Equal(nodes, []tree.Node{{Low: 2, High: 4}, {Low: 4, High: 8}}) {
		t.Errorf("beside %v %v are missing", n, nodes)
	}
}

// If results are rounded for the wire, the leader rounds its sums too. It leaves rows as
// they are, and refuses nodes smaller than a unit.
func TestCollectionRounds(t *testing.T) {
	seq := job.Sequence{Train: 8, Test: 5, Epochs: 1, Batch: 8, MicroBatches: 8}
	c := newStepResults(seq, 0, &gradient.Form{Sums: 2, Row: 1})
	c.minBlockMicroBatches, c.roundToBFloat16 = 2, true
	add := func(low, high uint32, data ...float32) error {
		_, _, err := c.addChunk(0, "w", &api.Partial{Low: low, High: high, Chunks: 1, Examples: high - low}, data)
		return err
	}
	if err := add(0, 1, 1, 1); err == nil || !strings.Contains(err.Error(), "unit") {
		t.Errorf("half a unit: %v", err)
	}
	if nodes := c.appendMissingBlocks(c.rootBlock(), nil); !slices.Equal(nodes, []tree.Node{{Low: 0, High: 8}}) {
		t.Errorf("missing %v", nodes)
	}
	// 256 + 1 lies half way between two bfloat16, and half of what it is rounded by
	// is not enough to round the next sum up.
	for _, err := range []error{add(0, 2, 256, 1, 1, 2), add(2, 4, 1, 1, 3, 4), add(4, 6, 1, 1, 5, 6), add(6, 8, 0, 1, 7, 257)} {
		if err != nil {
			t.Fatal(err)
		}
	}
	total, shares := c.sumAcceptedResults()
	if data := c.whole(total); !slices.Equal(data, []float32{256, 4, 1, 2, 3, 4, 5, 6, 7, 257}) || len(shares) != 4 {
		t.Errorf("%v of %d shares, want 256, 4 and the rows", data, len(shares))
	}
}
