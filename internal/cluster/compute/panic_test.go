package compute

import (
	"testing"

	"convoy/internal/data/core"
	"convoy/internal/numeric/tree"
	"convoy/internal/system/failure"
	"convoy/kernels"
	"convoy/models"
	"convoy/optim"
)

// broken is indexed, but panics from an example on.
type broken struct {
	indexed
	from int
}

func (s broken) Example(i int, pixels []byte) int {
	if i >= s.from {
		panic("no such example")
	}
	return s.indexed.Example(i, pixels)
}

// A panic reaches the caller of ComputeBlock from whichever goroutine prepared the example, and the pool
// then computes what a new one does.
func TestAPanicInTheFeedReachesTheCaller(t *testing.T) {
	j, nodes := testJob(), []tree.Node{{Low: 0, High: 2}, {Low: 2, High: 4}}
	net, err := models.ForRecipe(j.Recipe)
	if err != nil {
		t.Fatal(err)
	}
	params := models.Zeros(net, j.UpdateRule).Params
	for i := range params {
		params[i] = float32(i)
	}
	epoch := func(pool *kernels.Pool, idle bool, train core.Split) (loss float64, caught *failure.PanicError) {
		c := newComputer(j, net, &core.Set{Manifest: core.Manifest{Train: 37}, Train: train}, inputs(t), pool)
		if c.loader.hasIdleCores = idle; idle {
			c.loader.nextBatch = &preparedBatch{}
		}
		defer c.StopDataLoader()
		caught = failure.CatchPanic(func() {
			for step := range 3 {
				c.Schedule(step, nodes)
				for _, block := range nodes {
					loss += c.ComputeBlock(&optim.State{Params: params}, step, block, make([]float32, c.GradientLen(step, block)), nil).Loss
				}
				if step < 2 {
					c.PrefetchWhileIdle(neverStop)
				}
			}
		})
		return loss, caught
	}
	for _, idle := range []bool{false, true} {
		pool := kernels.NewPool(3)
		want, _ := epoch(pool, idle, indexed(37))
		for from := range 29 { // the three steps leave out seven examples
			if _, caught := epoch(pool, idle, broken{37, from}); caught == nil || caught.Value != "no such example" {
				t.Errorf("beside the pool %v, from example %d on: caught %v", idle, from, caught)
			}
			pool.Reset()
		}
		if got, caught := epoch(pool, idle, indexed(37)); got != want || want == 0 || caught != nil {
			t.Errorf("beside the pool %v: loss %v and %v after the panics, %v before", idle, got, caught, want)
		}
		pool.Close()
	}
}
