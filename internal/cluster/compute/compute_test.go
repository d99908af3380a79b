package compute

import (
	"math"
	"slices"
	"strings"
	"testing"

	"go.uber.org/goleak"

	"convoy/digest"
	"convoy/internal/cluster/state"
	"convoy/internal/data/core"
	"convoy/internal/numeric/tree"
	"convoy/job"
	"convoy/kernels"
	"convoy/models"
	"convoy/nn"
	"convoy/optim"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// testJob is a job of two epochs of 37 examples of one pixel, in batches of 10.
func testJob() *state.Job {
	return state.NewJob("toy", job.Recipe{
		Data:   job.Data{Train: 37, Test: 3, Classes: 2, Channels: 1, Height: 1, Width: 1},
		Layers: job.List(nn.Chain{nn.Flatten{}, nn.Linear{Out: 2}}), Input: job.Input{Normalize: job.NormalizeUnit},
		Epochs: 2, Batch: 10, MicroBatches: 4, Seed: 1,
	})
}

// indexed is examples whose only pixel is their index.
type indexed int

func (s indexed) Len() int { return int(s) }

func (s indexed) Example(i int, pixels []byte) int {
	pixels[0] = byte(i)
	return i % 2
}

// inputs prepares examples of one pixel.
func inputs(t *testing.T) *core.Preparation {
	p, err := core.NewPreparation(core.Manifest{Channels: 1, Height: 1, Width: 1}, job.Input{Normalize: job.NormalizeUnit}, job.Augment{}, 1)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// forEachLoader runs visit with both kinds of data loader: one that prepares examples while the worker
// waits for the leader, and one that prepares them in the background.
func forEachLoader(t *testing.T, test int, visit func(t *testing.T, f *dataLoader)) {
	for name, idle := range map[string]bool{"on the pool": false, "beside it": true} {
		t.Run(name, func(t *testing.T) {
			pool := kernels.NewPool(1)
			defer pool.Close()
			r := testJob().Recipe
			r.Data.Test = test
			f := newDataLoader(r, &core.Set{Manifest: core.Manifest{Train: 37}, Train: indexed(37), Test: indexed(test)}, inputs(t), pool)
			f.hasIdleCores, f.nextBatch = idle, f.currentBatch
			if idle {
				f.nextBatch = &preparedBatch{}
			}
			visit(t, f)
		})
	}
}

// takePreparedBatch takes the next loader batch, and waits until all its examples are prepared.
func takePreparedBatch(f *dataLoader) *preparedBatch {
	p := f.takeBatch()
	f.ensurePrepared(p, 0, len(p.labels))
	return p
}

// TestBatchPlaces: each example of a block knows its position in the step's batch, which seeds its
// dropout, whichever worker computes the block.
func TestBatchPlaces(t *testing.T) {
	forEachLoader(t, 3, func(t *testing.T, f *dataLoader) {
		j := testJob()
		c := &Computer{job: j, loader: f}
		batch := func(step int, block tree.Node) nn.Batch {
			f.setSchedule(step, []tree.Node{block}, 1)
			b := c.takeTrainingBatch(step, block)
			if b.Ready != nil {
				b.Ready(b.First, b.First+len(b.Labels))
			}
			return b
		}
		for step := range 4 {
			whole := batch(step, tree.Node{Low: 0, High: 4})
			images := append([]float32(nil), whole.Images...)
			if whole.First != 0 || whole.Step != step || whole.Seed != j.Recipe.Seed || len(images) != whole.Cuts[4] {
				t.Errorf("step %d: the whole batch begins at %d of step %d with seed %d", step, whole.First, whole.Step, whole.Seed)
			}
			for _, block := range []tree.Node{{Low: 0, High: 2}, {Low: 1, High: 2}, {Low: 2, High: 4}, {Low: 3, High: 4}} {
				part := batch(step, block)
				for i, v := range part.Images {
					if v != images[part.First+i] {
						t.Errorf("step %d, %v: example %d is not that at place %d", step, block, i, part.First+i)
					}
				}
			}
			f.discardNextBatch()
		}
	})
}

// TestFeedFollowsTheSchedule: every loader batch has the right examples, whatever was prefetched, and an
// evaluation is split into several batches.
func TestFeedFollowsTheSchedule(t *testing.T) {
	const tests, side = 10, 384 // 0.6 MB each as floats
	forEachLoader(t, tests, func(t *testing.T, f *dataLoader) {
		var err error
		f.preprocessing, err = core.NewPreparation(core.Manifest{Channels: 1, Height: 1, Width: 1}, job.Input{Height: side, Width: side, Normalize: job.NormalizeUnit}, job.Augment{}, 1)
		if err != nil {
			t.Fatal(err)
		}
		evaluation := f.stepSequence.PerEpoch() - 1
		all := tree.Node{Low: 0, High: 4}
		f.setSchedule(evaluation, []tree.Node{{Low: 0, High: 2}, {Low: 2, High: 4}}, 1)
		var sizes, seen []int
		for range len(f.schedule) - 1 {
			p := takePreparedBatch(f)
			sizes = append(sizes, len(p.labels))
			for k := range p.labels {
				seen = append(seen, int(math.Round(float64(p.images[k*side*side]*255))))
			}
		}
		if want := []int{3, 2, 3, 2}; !slices.Equal(sizes, want) {
			t.Errorf("blocks of %v, want %v", sizes, want)
		}
		if want := []int{0, 1, 2, 3, 4, 5, 6, 7, 8, 9}; !slices.Equal(seen, want) {
			t.Errorf("examples %v, want %v", seen, want)
		}
		f.prepareNextBatchOnPool(neverStop)
		if f.nextBatch.batchRange != f.schedule[len(f.schedule)-1] || f.nextBatch.step.Epoch != 1 {
			t.Errorf("the first block of epoch 1 is not ahead, but %+v", f.nextBatch.batchRange)
		}
		f.setSchedule(evaluation+1, []tree.Node{all}, 1) // a different batch than the prefetched one
		if p := takePreparedBatch(f); len(p.labels) != 10 || p.firstPosition != 0 || p.images[0] != float32(p.epochOrder.At(0))/255 {
			t.Errorf("%d examples from %d", len(p.labels), p.firstPosition)
		}
		f.discardNextBatch()
	})
}

// patterns is examples of many pixels.
type patterns struct{ indexed }

func (s patterns) Example(i int, pixels []byte) int {
	for k := range pixels {
		pixels[k] = byte(i*31 + k*k)
	}
	return i % 2
}

// TestNodesSeeTheSameImages: a block's examples are augmented to the same bits whether or not they are
// prefetched, and differently in the next epoch.
func TestNodesSeeTheSameImages(t *testing.T) {
	forEachLoader(t, 3, func(t *testing.T, f *dataLoader) {
		f.dataset = &core.Set{Train: patterns{37}, Test: patterns{3}}
		var err error
		f.preprocessing, err = core.NewPreparation(core.Manifest{Channels: 3, Height: 8, Width: 8},
			job.Input{Height: 11, Width: 9, Pad: 1, Normalize: job.NormalizeUnit},
			job.Augment{Flip: true, Crop: 3, Brightness: 0.5, Contrast: 0.5, Saturation: 0.5}, 1)
		if err != nil {
			t.Fatal(err)
		}
		c := &Computer{job: testJob(), loader: f}
		images := map[int]map[int][]float32{} // by epoch and example
		for _, nodes := range [][]tree.Node{{{Low: 0, High: 4}}, {{Low: 0, High: 2}, {Low: 2, High: 3}, {Low: 3, High: 4}}} {
			for step := range f.stepSequence.Len() {
				if f.stepSequence.At(step).Evaluation {
					continue
				}
				f.setSchedule(step, nodes, 1)
				for _, block := range nodes {
					c.takeTrainingBatch(step, block)
					f.ensurePrepared(f.currentBatch, 0, len(f.currentBatch.labels))
					for k, i := range f.currentBatch.exampleIndices {
						image := f.currentBatch.images[k*f.preprocessing.Len():][:f.preprocessing.Len()]
						seen := images[f.currentBatch.step.Epoch]
						if seen == nil {
							seen = map[int][]float32{}
							images[f.currentBatch.step.Epoch] = seen
						}
						if seen[i] == nil {
							seen[i] = slices.Clone(image)
						} else if !slices.Equal(seen[i], image) {
							t.Errorf("step %d, node %v: example %d is another image", step, block, i)
						}
					}
				}
				f.prepareNextBatchOnPool(neverStop)
			}
		}
		for i, image := range images[0] {
			if len(images[0]) != 37 || slices.Equal(image, images[1][i]) {
				t.Errorf("example %d of %d is the same in both epochs", i, len(images[0]))
			}
		}
	})
}

// TestRestEnds: examples that an interrupted prefetch has left out are prepared on demand.
func TestRestEnds(t *testing.T) {
	pool := kernels.NewPool(1)
	defer pool.Close()
	r := testJob().Recipe
	r.Batch = r.Data.Train // three tasks
	all := []tree.Node{{Low: 0, High: r.MicroBatches}}
	for tasks := range 4 {
		f := newDataLoader(r, &core.Set{Manifest: core.Manifest{Train: r.Data.Train}, Train: indexed(r.Data.Train), Test: indexed(3)}, inputs(t), pool)
		f.hasIdleCores, f.nextBatch = false, f.currentBatch
		f.setSchedule(0, all, 1)
		left := tasks
		f.prepareNextBatchOnPool(func() bool { left--; return left < 0 })
		for i := range f.nextBatch.decodeTaskStates {
			if is := f.nextBatch.decodeTaskStates[i].Load() == taskDone; is != (i < tasks) {
				t.Errorf("task %d of %d is done: %t", i, tasks, is)
			}
		}
		p := takePreparedBatch(f)
		for k, got := range p.images {
			if want := float32(p.epochOrder.At(k)) / 255; got != want {
				t.Errorf("behind %d tasks example %d is %v, want %v", tasks, k, got, want)
			}
		}
	}
}

// TestNodesMakeUpTheirParents: the blocks of a step, computed one after the other
// or separately, add up to the bits of the complete step, and so do the sums of
// an evaluation, whatever was scheduled before.
func TestNodesMakeUpTheirParents(t *testing.T) {
	j := testJob()
	net, err := models.ForRecipe(j.Recipe)
	if err != nil {
		t.Fatal(err)
	}
	params := make([]float32, net.NumParams())
	net.Init(1, params)
	about := core.Manifest{Train: 37, Test: 3, Channels: 1, Height: 1, Width: 1}
	pool := kernels.NewPool(2)
	defer pool.Close()
	c, err := New(t.Context(), j, net, &core.Set{Manifest: about, Train: indexed(37), Test: indexed(3)}, nil, pool)
	if err != nil {
		t.Fatal(err)
	}
	defer c.StopDataLoader()
	root := tree.Node{Low: 0, High: 4}
	left, right := root.Children()
	computed := func(t int, block tree.Node) ([]float32, digest.Sums) {
		grad := make([]float32, c.GradientLen(t, block))
		return grad, c.ComputeBlock(&optim.State{Params: params}, t, block, grad, nil)
	}
	for step := range j.StepSequence.Len() {
		c.Schedule(step, []tree.Node{root})
		whole, sums := computed(step, root)
		c.PrefetchWhileIdle(neverStop)
		c.Schedule(step, []tree.Node{left, right})
		a, first := computed(step, left)
		b, second := computed(step, right)
		tree.Add(a, b)
		together := digest.Sums{
			Loss: first.Loss + second.Loss, Correct: first.Correct + second.Correct,
			Top5: first.Top5 + second.Top5, Examples: first.Examples + second.Examples,
		}
		if !slices.Equal(a, whole) || together != sums || sums.Examples != j.StepSequence.At(step).Examples {
			t.Errorf("step %d: the halves give %+v, the whole %+v", step, together, sums)
		}
		if evaluated := j.StepSequence.At(step).Evaluation; evaluated != (len(whole) == 0) {
			t.Errorf("step %d: evaluation %t, a gradient of %d floats", step, evaluated, len(whole))
		}
	}
}

// TestNewRefuses: New rejects a dataset that cannot become the network's input.
func TestNewRefuses(t *testing.T) {
	j := testJob()
	j.Recipe.Input.Normalize = job.NormalizeSet
	black := core.Manifest{Name: "black", Train: 37, Channels: 1, Height: 1, Width: 1, PixelSums: make([]core.PixelSums, 1)}
	if _, err := New(t.Context(), j, nil, &core.Set{Manifest: black}, nil, nil); err == nil || !strings.Contains(err.Error(), "black") {
		t.Errorf("%v, want why the set cannot be normalised", err)
	}
}
