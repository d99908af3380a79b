package worker

import "context"

// A turn lets one job at a time use the worker's memory. A job that was dropped may still load
// or compute, so the next one waits for its end.
type turn struct {
	taken chan struct{} // full from await to end
	kept  int64         // bytes that earlier jobs have left for good; owned by the job that has the turn

	// These are owned by the loop, and nil while no job is wanted.
	wanted context.Context
	cancel context.CancelFunc
}

func newTurn() *turn { return &turn{taken: make(chan struct{}, 1)} }

// want returns a context for preparing a job. giveUp ends it.
func (t *turn) want(ctx context.Context) context.Context {
	if t.wanted == nil {
		t.wanted, t.cancel = context.WithCancel(ctx)
	}
	return t.wanted
}

func (t *turn) giveUp() {
	if t.wanted != nil {
		t.cancel()
		t.wanted, t.cancel = nil, nil
	}
}

// await waits for the turn. Unless it returns an error, call end.
func (t *turn) await(ctx context.Context) error {
	select {
	case t.taken <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (t *turn) end() { <-t.taken }
