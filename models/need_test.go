package models

import (
	"math"
	"strings"
	"testing"

	"convoy/data"
	"convoy/job"
)

func recipeOf(t *testing.T, file string) job.Recipe {
	t.Helper()
	f, err := job.Parse([]byte(file), "job.yaml")
	if err != nil {
		t.Fatal(err)
	}
	set, err := data.Open(f.Data.Name, "")
	if err != nil {
		t.Fatal(err)
	}
	d := set.Manifest.ForRecipe()
	if f, _, err = job.Resolve(f, job.Facts{Data: &d}); err != nil {
		t.Fatal(err)
	}
	return f.Recipe(d)
}

// TestNeed compares what is reckoned with the largest size of the processes as Linux
// tells it (VmHWM): a coordinator, and a worker of two threads that computes all
// micro-batches at a time, or with little memory one after the other.
func TestNeed(t *testing.T) {
	for _, c := range []struct {
		file                   string
		coordinator, all, each int64 // MiB; 0: not measured
	}{
		{"model: alexnet\ndata: digits\ninput: {resize: 227}\nbatch: 32\n", 1094, 1009, 816},
		{"model: alexnet\ndata: digits\ninput: {resize: 227}\nbatch: 128\n", 1139, 1695, 0},
		{"model: vgg11\ndata: digits\ninput: {resize: 224}\nbatch: 8\n", 2298, 2184, 1821},
		{"model: vgg11\ndata: digits\ninput: {resize: 224}\nbatch: 32\n", 2342, 3818, 0},
	} {
		r := recipeOf(t, c.file)
		net, err := ForRecipe(r)
		if err != nil {
			t.Fatal(err)
		}
		e := newMemoryEstimator(net, r)
		for what, pair := range map[string][2]int64{
			"coordinator": {e.estimateMinMemory().Coordinator, c.coordinator}, "worker": {ProcessBytes + e.gradientComputationBytes(r.MicroBatches), c.all}, "small worker": {ProcessBytes + e.minGradientComputationBytes, c.each},
		} {
			if ratio := float64(pair[0]>>20) / float64(pair[1]); pair[1] > 0 && math.Abs(ratio-1) > 0.1 {
				t.Errorf("%q: %s needs %d MiB, measured %d", c.file, what, pair[0]>>20, pair[1])
			}
		}
	}
}

// With local steps, Adam's moments move from the state to the worker's replica, which also copies the
// parameters. The state gets a velocity instead.
func TestNeedOfRounds(t *testing.T) {
	const file = "model: resnet18\ndata: digits\nbatch: 8\nmicro_batches: 1\noptimizer: adamw\n"
	plain, local := recipeOf(t, file), recipeOf(t, file+"local_steps: 8\n")
	net, err := ForRecipe(plain)
	if err != nil {
		t.Fatal(err)
	}
	a, b, vector := newMemoryEstimator(net, plain), newMemoryEstimator(net, local), int64(bytesPerFloat32*net.NumParams())
	if more := b.estimateMinMemory().Worker - a.estimateMinMemory().Worker; b.trainingStateBytes != 2*vector || more < 2*vector || more > 3*vector {
		t.Errorf("a state of %d bytes, and %d more for a worker; the parameters have %d", b.trainingStateBytes, more, vector)
	}
}

// TestBudget gives a worker more and more memory. It never plans more than it has, and in the end
// nothing is limited.
func TestBudget(t *testing.T) {
	r := recipeOf(t, "model: alexnet\ndata: digits\ninput: {resize: 227}\nbatch: 128\n")
	r.Data.Name, r.Data.Height, r.Data.Width = "large", 256, 256
	net, err := ForRecipe(r)
	if err != nil {
		t.Fatal(err)
	}
	need := newMemoryEstimator(net, r).estimateMinMemory()
	if few, all := BudgetOf(net, r, 64, need.Worker+100<<20), BudgetOf(net, r, 64, 8<<30); few.Threads <= 2 || few.Threads > 12 || all.Threads != 64 {
		t.Errorf("of 64 threads, %d compute with little memory and %d with much", few.Threads, all.Threads)
	}
	last := BudgetOf(net, r, 2, need.Worker)
	if last.Widest == r.MicroBatches || last.Evaluated == 0 || last.Ahead != minBufferedFutureGradients || last.Copy || last.Data > 16<<20 || last.Data < 2*nominalDataShardBytes {
		t.Errorf("with the least memory: %+v", last)
	}
	for memory := need.Worker; memory < 8<<30; memory += 128 << 20 {
		now := BudgetOf(net, r, 2, memory)
		if now.Widest < last.Widest || now.Bytes > memory {
			t.Fatalf("with %d MiB %+v, with less %+v", memory>>20, now, last)
		}
		last = now
	}
	if last.Widest != r.MicroBatches || last.Evaluated != 0 || last.Ahead != maxBufferedFutureGradients || !last.Copy || last.Data < 70000*256*256 {
		t.Errorf("with much memory: %+v", last)
	}
	if err := Fits("worker w", need.Worker, need.Worker); err != nil {
		t.Error(err)
	}
	if err := Fits("worker w", need.Worker, need.Worker-1); err == nil || !strings.Contains(err.Error(), "GiB of memory on worker w") {
		t.Errorf("too little memory: %v", err)
	}
}

// TestBudgetOfASplit: a worker lifts its limit only when it has counted the buffers of its threads.
func TestBudgetOfASplit(t *testing.T) {
	r := recipeOf(t, "model: resnet56\ndata: digits\nbatch: 128\nmicro_batches: 8\n")
	net, err := ForRecipe(r)
	if err != nil {
		t.Fatal(err)
	}
	e, split := newMemoryEstimator(net, r), int64(net.SplitMemory(128, 8, 4))
	least := ProcessBytes + e.gradientComputationBytes(8) + split
	for memory := e.estimateMinMemory().Worker; memory < 2*least; memory += 32 << 20 {
		if b := BudgetOf(net, r, 4, memory); b.Bytes > memory || b.Evaluated == 0 && b.Widest == 8 && b.Bytes < least {
			t.Fatalf("with %d MiB %+v, but a split needs %d MiB", memory>>20, b, least>>20)
		}
	}
	if b := BudgetOf(net, r, 4, 2*least); split == 0 || b.Evaluated != 0 {
		t.Errorf("with much memory %+v, and a split of %d bytes", b, split)
	}
}

// TestOneProcess divides a process among a coordinator, its workers and their data set.
func TestOneProcess(t *testing.T) {
	r := recipeOf(t, "model: resnet20\ndata: digits\ninput: {resize: 32}\n")
	r.Data.Name, r.Data.Height, r.Data.Width = "large", 128, 128
	need, err := NeedOf(r)
	if err != nil {
		t.Fatal(err)
	}
	for _, workers := range []int{1, 2, 7} {
		for _, spare := range []int64{0, 1 << 20, 1 << 30, 1 << 40} {
			memory := need.Together(workers) + spare
			share, data := need.Share(memory, workers), need.SharedData(memory, workers)
			if sum := need.CoordinatorFor(workers) + data + int64(workers)*(share-need.unreplicatedWorkerBytes(workers)); share < need.Worker || sum > memory {
				t.Errorf("%d workers in %d bytes get %d each, need %d, and all takes %d", workers, memory, share, need.Worker, sum)
			}
			if whole := data >= 70000*128*128; whole != (spare == 1<<40) {
				t.Errorf("%d workers with %d spare bytes hold %d bytes of data", workers, spare, data)
			}
		}
	}
}

func TestMostWorkers(t *testing.T) {
	need := Need{Coordinator: 80, FirstWorker: 20, EachWorker: 10, AllWorkers: 35}
	for memory, want := range map[int64]int{0: 0, 50: 1, 109: 1, 110: 2, 134: 4, 135: 0} {
		if got := need.MostWorkers(memory); got != want || memory > 100 && need.CoordinatorFor(got) > memory {
			t.Errorf("%d workers with %d bytes, want %d", got, memory, want)
		}
	}
}

// States pile up only if checkpoints follow each other faster than a disk writes them.
func TestBacklog(t *testing.T) {
	r := recipeOf(t, "model: alexnet\ndata: digits\ninput: {resize: 227}\nbatch: 32\nepochs: 2\n")
	net, err := ForRecipe(r)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ train, every, states int }{{60000, 0, 0}, {60000, 1000, 0}, {60000, 2, 2}, {64, 0, 1}, {64, 4, 0}} {
		r.Data.Train = c.train
		if e := newMemoryEstimator(net, r); e.checkpointBacklogBytes(c.every) != int64(c.states)*e.trainingStateBytes {
			t.Errorf("%+v: %d bytes, a state has %d", c, e.checkpointBacklogBytes(c.every), e.trainingStateBytes)
		}
	}
}
