package worker

import (
	"context"
	"runtime"
	"slices"
	"sync"
	"testing"

	"google.golang.org/grpc"

	"convoy/internal/cluster/state"
	"convoy/internal/data/core"
	"convoy/internal/numeric/tree"
	"convoy/job"
	"convoy/kernels"
	"convoy/models"
	"convoy/nn"
)

// slow is a data set of that many examples whose only pixel is their index. Reading one
// lets other goroutines run.
type slow int

func (s slow) Len() int { return int(s) }

func (s slow) Example(i int, pixels []byte) int {
	runtime.Gosched()
	pixels[0] = byte(i)
	return i % 2
}

// TestJobsTakeTurns: a job that was dropped may still prepare inputs when the next one
// begins to compute on the same pool.
func TestJobsTakeTurns(t *testing.T) {
	w, err := New(Config{ID: "w", ClusterName: "c", Threads: 2, CoordinatorConns: func() []grpc.ClientConnInterface { return []grpc.ClientConnInterface{nil} }})
	if err != nil {
		t.Fatal(err)
	}
	w.computePool = kernels.NewPool(2)
	defer w.computePool.Close()
	defer func() { _ = w.peerMesh.Close() }()
	var all sync.WaitGroup
	ready := make(chan struct{})
	for range 2 {
		r := testJob().Recipe
		r.Layers = job.List(nn.Chain{nn.Flatten{}, nn.Linear{Out: 2}})
		r.Input.Normalize = job.NormalizeUnit
		j := state.NewJob(testID, r)
		net, err := models.ForRecipe(r)
		if err != nil {
			t.Fatal(err)
		}
		about := core.Manifest{Train: 37, Channels: 1, Height: 1, Width: 1}
		lj, err := w.newLoadedJob(t.Context(), j, net, jobDataset{set: &core.Set{Manifest: about, Train: slow(37), Test: slow(3)}}, w.computePool)
		if err != nil {
			t.Fatal(err)
		}
		lj.ctx, lj.cancel = context.WithCancel(t.Context())
		s := models.Zeros(net, j.UpdateRule)
		all.Go(func() {
			<-ready
			for range 50 {
				w.runComputation(lj, ComputeBlocks{Step: 0, Blocks: []tree.Node{{Low: 0, High: 4}}, State: s, ChunkFloats: 1})
			}
		})
	}
	close(ready)
	all.Wait()
	if got, want := len(w.eventQueue), 2*50*2; got != want {
		t.Errorf("%d events, want %d: a result and an Idle for each computation", got, want)
	}
}

// TestPoolLock: the holder of the lock sees that another goroutine waits. Once that one has
// the lock, nobody waits.
func TestPoolLock(t *testing.T) {
	turn := newComputePoolLock()
	turn.acquire()
	for range 3 {
		if turn.isContended() || turn.waitBrieflyForContender() {
			t.Fatal("somebody waits before anybody does")
		}
		took := make(chan struct{})
		go func() { turn.acquire(); close(took) }()
		for !turn.isContended() {
			runtime.Gosched()
		}
		if !turn.isContended() || !turn.waitBrieflyForContender() {
			t.Fatal("who waits is forgotten")
		}
		turn.release()
		<-took
	}
}

// TestEarly: a result is posted whenever another chunk of it is final, but not after the
// job has ended.
func TestEarly(t *testing.T) {
	ctx, end := context.WithCancel(context.Background())
	var posted []int
	post := func(c BlockComputed) { posted = append(posted, c.GradientFinalFromOffset) }
	part := BlockComputed{GradientOrPredictions: make([]float32, 40)}
	if newBackwardProgressCallback(ctx, ComputeBlocks{ChunkFloats: 40}, part, post) != nil {
		t.Error("one chunk is posted before it is final")
	}
	final := newBackwardProgressCallback(ctx, ComputeBlocks{ChunkFloats: 10}, part, post)
	for _, from := range []int{40, 31, 30, 25, 7} {
		final(from)
	}
	end()
	final(5)
	if want := []int{30, 7}; !slices.Equal(posted, want) {
		t.Errorf("posted from %v on, want %v", posted, want)
	}
}
