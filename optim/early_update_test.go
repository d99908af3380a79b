package optim

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"convoy/gradient"
	"convoy/internal/test/skip"
	"convoy/kernels"
)

// arrival is a gradient that arrives in chunks. Missing elements are NaN.
type arrival struct {
	gradient.Vector
	whole   []float32
	chunk   int
	missing []int
}

func arriving(g gradient.Vector, r *rand.Rand) *arrival {
	a := &arrival{Vector: g, whole: g.Data, chunk: len(g.Data)/(1+r.IntN(12)) + 1}
	a.Data = slices.Repeat([]float32{float32(math.NaN())}, len(g.Data))
	a.missing = r.Perm((len(g.Data) + a.chunk - 1) / a.chunk)
	return a
}

func (a *arrival) next() {
	first := a.missing[0] * a.chunk
	copy(a.Data[first:min(first+a.chunk, len(a.Data))], a.whole[first:])
	a.missing = a.missing[1:]
}

func (a *arrival) have(first, end int) bool {
	return !slices.ContainsFunc(a.missing, func(i int) bool { return i*a.chunk < end && first < (i+1)*a.chunk })
}

// TestAhead: whichever chunks arrive first and however far Ahead gets, Apply gives the usual
// bits, Undo gives the old ones, and a snapshot keeps its own.
func TestAhead(t *testing.T) {
	pool := kernels.NewPool(2)
	defer pool.Close()
	layout := slices.Concat([]gradient.Tensor{
		{Name: "weight", Dims: []int{300, 1001}, Role: gradient.Weight},
		{Name: "mean", Dims: []int{300}, Role: gradient.Statistic, Momentum: 0.1},
		{Name: "frozen", Dims: []int{50_000}, Role: gradient.Weight, Frozen: true},
	}, network)
	partly := map[bool]int{} // states that Ahead left half updated, by whether they were undone
	first, end, least := 0, 3, 1
	if skip.Full() {
		first, end, least = end, end+24, 5
	}
	for seed := first; seed < end; seed++ {
		r := rand.New(rand.NewPCG(uint64(seed), 0))
		rule, form := Rule(optimizers[r.IntN(len(optimizers))]), formOf(layout, []int{32, math.MaxInt}[seed%2])
		if seed%3 == 0 {
			rule = RuleOf(modern)
		}
		o, plain := New(rule, []Runner{nil, pool}[r.IntN(2)]), New(rule, nil)
		want := StateOf(rule, layout, wave(form.Params, seed))
		got := want.Snapshot().State()
		for step := range 4 {
			g := gradient.Vector{Form: form, Cuts: []int{0, r.IntN(3), 3 + r.IntN(6)}}
			g.Data = wave(g.Len(g.Examples()), seed+step)
			at, a := Step{Before: step, LR: r.Float32(), Clip: 1}, arriving(g, r)
			before, snapshot := want.Snapshot().State(), got.Snapshot()
			for len(a.missing) > 0 {
				if a.next(); r.IntN(3) == 0 {
					o.Ahead(got, a.Vector, at, a.have)
				}
			}
			between, undo := got.Digest(), r.IntN(3) == 0
			after := plain.Apply(want, g, at, true)
			if between != before.Digest() && between != after {
				partly[undo]++
			}
			if undo {
				want = before
			} else if o.Apply(got, a.Vector, at, true) != after {
				t.Fatalf("seed %d, step %d: Apply returns another digest after Ahead", seed, step)
			}
			if o.Undo(); got.Digest() != want.Digest() || snapshot.State().Digest() != before.Digest() {
				t.Fatalf("seed %d, step %d, undone %t: the state or its snapshot differs", seed, step, undo)
			}
		}
	}
	if partly[true] < least || partly[false] < least {
		t.Errorf("half updated states: %d undone and %d completed, want at least %d each", partly[true], partly[false], least)
	}
}

// TestAheadInSlices: Ahead takes several calls for a large state, and leaves nothing to do.
// It leaves everything to a rule that clips.
func TestAheadInSlices(t *testing.T) {
	layout, at := linear("0", 2048, 2048), Step{LR: 0.1, Clip: 1}
	g := gradient.Vector{Form: formOf(layout, 2), Cuts: []int{0, 2}}
	g.Data = wave(g.Len(2), 1)
	got, all := StateOf(SGD{}, layout, make([]float32, g.Params)), func(int, int) bool { return true }
	want, o := got.Blank(), New(SGD{}, nil)
	if New(SGD{ClipNorm: 1}, nil).Ahead(got, g, at, all) || got.Digest() != want.Digest() {
		t.Fatal("Ahead updates by a rule that clips")
	}
	calls := 1
	for o.Ahead(got, g, at, all) {
		calls++
	}
	if same := New(SGD{}, nil).Apply(want, g, at, true) == got.Digest(); !same || calls != 3 {
		t.Errorf("%d calls, want 3; the state is that of Apply: %t", calls, same)
	}
}
