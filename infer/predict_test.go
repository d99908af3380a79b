package infer

import (
	"context"
	"errors"
	"image"
	"math"
	"os"
	"runtime/debug"
	"slices"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"

	"convoy/internal/test/datafiles"
	"convoy/internal/test/skip"
	"convoy/internal/test/testenv"
	"convoy/nn"
)

// numbered returns a small image that differs from those of other numbers.
func numbered(i int) Source {
	m := image.NewGray(image.Rect(0, 0, 8, 8))
	m.Pix = datafiles.Noise(64 + i)[i:]
	s := Image(m)
	s.Name = strconv.Itoa(i)
	return s
}

func endless(yield func(Source) bool) {
	for i := 0; yield(numbered(i % 9)); i++ {
	}
}

// Calls of all kinds at the same time give the scores of one thread, in the order of their images.
func TestConcurrentCalls(t *testing.T) {
	ctx, alone, m := t.Context(), patternsModel(Options{Threads: 1}), patternsModel(Options{Threads: 3})
	m.batch = 4
	var sources []Source
	var inputs []*Input
	var want [][]float32
	for i := range 41 {
		sources, inputs = append(sources, numbered(i)), append(inputs, got(m.Prepare(ctx, numbered(i))))
		want = append(want, got(alone.predict(ctx, numbered(i))).Scores)
	}
	check := func(i int, a Answer) {
		if a.Image.Name != strconv.Itoa(i) || !slices.Equal(a.Scores, want[i]) {
			t.Errorf("answer %d is %+v, want %v", i, a, want[i])
		}
	}
	var calls sync.WaitGroup
	for _, n := range []int{0, 1, 5, 41} {
		calls.Go(func() {
			answers, seen := got(m.Score(ctx, inputs[:n]...)), 0
			for i := range n {
				check(i, answers[i])
				check(i, got(m.predict(ctx, sources[i])))
			}
			for a, err := range m.PredictAll(ctx, slices.Values(sources[:n])) {
				check(seen, got(a, err))
				seen++
			}
			for e, err := range m.EmbedAll(ctx, slices.Values(sources[:n])) {
				if i := seen - n; err != nil || !slices.Equal(e.Features, got(alone.Embed(ctx, sources[i])).Features) {
					t.Errorf("features %d: %v, %v", i, e, err)
				}
				seen++
			}
			if seen != 2*n {
				t.Errorf("%d results for twice %d images", seen, n)
			}
		})
	}
	if calls.Wait(); len(m.cores.free) != 3 || m.cores.computing.Load() != 0 {
		t.Errorf("%d cores are free, %d goroutines compute", len(m.cores.free), m.cores.computing.Load())
	}
}

func TestSharesOfCores(t *testing.T) {
	for _, c := range []struct{ cores, busy, computing, want int }{
		{12, 0, 1, 12}, {12, 0, 2, 6}, {12, 1, 1, 6}, {12, 7, 2, 3}, {12, 0, 64, 1}, {3, 1, 1, 1},
	} {
		all := newCores(c.cores)
		all.computing.Store(int64(c.computing))
		for range c.busy {
			all.takeFree()
		}
		if n := got(all.takeShare(t.Context())); n != c.want || len(all.free) != c.cores-c.busy-n {
			t.Errorf("%+v: took %d, and left %d", c, n, len(all.free))
		}
	}
}

// Each call waits while all cores are busy, and returns when its context ends.
func TestCancelledCallsReturn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := patternsModel(Options{Threads: 1})
		in := got(m.Prepare(t.Context(), numbered(0)))
		m.cores.takeFree()
		ctx, cancel := context.WithCancel(t.Context())
		errs := make(chan error, 9)
		go func() { _, err := m.PredictFile(ctx, patternImages[0]); errs <- err }()
		go func() { _, err := m.Score(ctx, in); errs <- err }()
		go func() { _, err := m.Explain(ctx, in, Best); errs <- err }()
		go func() {
			for _, err := range m.PredictAll(ctx, endless) {
				errs <- err
			}
		}()
		synctest.Wait()
		early := len(errs)
		cancel()
		if synctest.Wait(); early != 0 || len(errs) != 4 {
			t.Fatalf("%d results without a core, %d after the end", early, len(errs))
		}
		for range 4 {
			if err := <-errs; !errors.Is(err, context.Canceled) {
				t.Error(err)
			}
		}
	})
}

// A call that is cancelled while it computes has no result, and does not spoil the next one.
func TestAbandonedRun(t *testing.T) {
	m := patternsModel(Options{Threads: 2})
	in := got(m.Prepare(t.Context(), numbered(0)))
	want, scores := got(m.Score(t.Context(), in))[0].Scores, make([]float32, 3)
	ctx, cancel := context.WithCancel(t.Context())
	err := m.run(ctx, []*Input{in}, func(r nn.OnePassRun, images []float32) {
		cancel()
		r.Scores(images, scores)
	})
	if next := got(m.Score(t.Context(), in))[0].Scores; !errors.Is(err, context.Canceled) || slices.Equal(scores, want) || !slices.Equal(next, want) {
		t.Errorf("%v with %v, then %v, want %v", err, scores, next, want)
	}
}

// A stream answers an image although the next is not there yet, and reads a bounded number ahead.
func TestStreamDoesNotWaitOrHoard(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, answered, read := patternsModel(Options{Threads: 1}), make(chan bool), 0
		m.batch = 2
		for a, err := range m.PredictAll(t.Context(), func(yield func(Source) bool) {
			for more := yield(numbered(0)) && <-answered; more; more = yield(numbered(1)) {
				read++
			}
		}) {
			if got(a, err).Image.Name == "0" {
				answered <- true
				continue
			}
			synctest.Wait()
			break
		}
		if read > 4*m.batch {
			t.Errorf("%d images were read", read)
		}
	})
}

func TestMisuse(t *testing.T) {
	m := patternsModel(Options{})
	own, foreign := got(m.Prepare(t.Context(), numbered(0))), got(patternsModel(Options{}).Prepare(t.Context(), numbered(0)))
	for _, in := range []*Input{nil, {}, foreign} {
		if _, err := m.Score(t.Context(), own, in); err == nil {
			t.Errorf("%p is scored", in)
		}
	}
	for class, valid := range map[int]bool{-2: false, 2: true, 3: false} {
		if e, err := m.Explain(t.Context(), own, class); (err == nil) != valid || valid && (e.Class.Index != class || len(e.Evidence) != 12*12) {
			t.Errorf("class %d: %+v, %v", class, e.Class, err)
		}
	}
}

// A prediction allocates its result, the stored photo and a few headers, but no buffers.
func TestBuffersAreReused(t *testing.T) {
	skip.Under(t, skip.Race, "sync.Pool drops buffers")
	m, file := patternsModel(Options{Threads: 1}), got(os.ReadFile("testdata/stripes.jpg"))
	in := got(m.Prepare(t.Context(), Bytes(file)))
	scores := make([]float32, 3)
	if n := testenv.SteadyAllocs(func() { _ = m.fill(t.Context(), []*Input{in}, m.scores(), scores) }); n > 0 {
		t.Errorf("%v allocations to compute", n)
	}
	defer debug.SetGCPercent(debug.SetGCPercent(-1)) // a collection empties sync.Pool
	least := uint64(math.MaxUint64)
	for range 5 {
		least = min(least, testenv.AllocatedBytes(func() { got(m.PredictBytes(t.Context(), file)) }))
	}
	if least > 30_000 {
		t.Errorf("%d bytes are allocated for a photo of 90,000 values", least)
	}
}
