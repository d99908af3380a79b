package infer

import (
	"context"
	"iter"
	"slices"
	"sync"

	"golang.org/x/sync/semaphore"

	"convoy/internal/system/host"
)

// PredictAll classifies any number of images on all cores, in constant memory. It yields a result for
// each source, in their order. An image that cannot be read gets an error, with an Answer that has only
// Image.Name, and the others go on. If ctx ends, its error is the last result.
//
// sources runs on another goroutine, some batches ahead of the results. The loop ends only after sources
// has returned, so one that waits should watch ctx.
func (m *Model) PredictAll(ctx context.Context, sources iter.Seq[Source]) iter.Seq2[Answer, error] {
	return func(yield func(Answer, error) bool) {
		m.stream(ctx, sources, m.scores(), func(t *task) bool {
			if t.err != nil {
				return yield(Answer{Image: t.info}, t.err)
			}
			return yield(m.answer(t.info, t.result), nil)
		})
	}
}

// EmbedAll is PredictAll for the images' features.
func (m *Model) EmbedAll(ctx context.Context, sources iter.Seq[Source]) iter.Seq2[Embedding, error] {
	return func(yield func(Embedding, error) bool) {
		m.stream(ctx, sources, m.features(), func(t *task) bool { return yield(Embedding{t.info, t.result}, t.err) })
	}
}

// A task is one image of a stream.
type task struct {
	source  Source
	release func() // call it when the source has been decoded
	info    ImageInfo
	result  []float32
	err     error
	done    chan struct{}
}

// stream has a worker for each core. Each decodes a batch of images and computes it, so that some
// decode while others compute.
func (m *Model) stream(outer context.Context, sources iter.Seq[Source], o output, yield func(*task) bool) {
	ctx, cancel := context.WithCancel(outer)
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	// Queue three batches per core, so that the other cores have work during a slow image.
	ahead := 3 * m.batch * m.cores.all()
	ordered, open := make(chan *task, ahead), make(chan *task, ahead)
	running.Go(func() { feed(ctx, sources, ordered, open) })
	for range m.cores.all() {
		running.Go(func() {
			for first, ok := receive(ctx, open); ok; first, ok = receive(ctx, open) {
				m.work(ctx, first, open, o)
			}
		})
	}
	for t, ok := receive(ctx, ordered); ok; t, ok = receive(ctx, ordered) {
		receive(ctx, t.done)
		if ctx.Err() != nil {
			break
		}
		if !yield(t) {
			return
		}
	}
	if err := outer.Err(); err != nil {
		yield(&task{err: err})
	}
}

// receive returns false if c is closed or ctx ends.
func receive[T any](ctx context.Context, c <-chan T) (v T, ok bool) {
	select {
	case v, ok = <-c:
	case <-ctx.Done():
	}
	return v, ok && ctx.Err() == nil
}

// feed sends a task for each source to all queues, and closes them. It waits while the sources that are not
// yet decoded hold too much memory.
func feed(ctx context.Context, sources iter.Seq[Source], queues ...chan<- *task) {
	for _, q := range queues {
		defer close(q)
	}
	most := min(256<<20, host.Memory()/16)
	memory := semaphore.NewWeighted(most)
	for s := range sources {
		held := min(most, s.bytes())
		if memory.Acquire(ctx, held) != nil {
			return
		}
		t := &task{source: s, release: func() { memory.Release(held) }, info: ImageInfo{Name: s.Name}, done: make(chan struct{})}
		for _, q := range queues {
			select {
			case q <- t:
			case <-ctx.Done():
				return
			}
		}
	}
}

// work does a task, together with as many open ones as fit into a batch. It does not wait for more.
func (m *Model) work(ctx context.Context, t *task, open <-chan *task, o output) {
	tasks, inputs := make([]*task, 0, m.batch), make([]*Input, 0, m.batch)
	for t != nil && ctx.Err() == nil {
		in := m.spareInput()
		t.err = m.prepare(ctx, t.source, in)
		t.source = (Source{})
		t.release()
		if t.err == nil {
			tasks, inputs = append(tasks, t), append(inputs, in)
		} else {
			m.keepInput(in)
			close(t.done)
		}
		t = nil
		if len(tasks) < m.batch {
			select {
			case t = <-open:
			default:
			}
		}
	}
	if len(tasks) == 0 {
		return
	}
	results := make([]float32, len(tasks)*o.len)
	err := m.fill(ctx, inputs, o, results)
	for i, t := range tasks {
		t.err = err
		if err == nil {
			t.info, t.result = inputs[i].Image(), slices.Clip(results[i*o.len:][:o.len])
		}
		m.keepInput(inputs[i])
		close(t.done)
	}
}
