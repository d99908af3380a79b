package inferhttp

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"convoy/infer"
	"convoy/internal/numeric/measure"
	"convoy/internal/system/failure"
)

// A ticket is an uploaded request. From queue.next until done is closed, it belongs to a worker.
type ticket struct {
	question
	ctx         context.Context
	explain     bool
	contentType string
	body        *upload

	// These describe the model that answers. A pointer to it would keep it in memory after Replace.
	thresholded, marks bool
	temperature        measure.Temperature

	input       *infer.Input
	answer      infer.Answer
	explanation explanationJSON
	err         error
	done        chan struct{}
}

// queue has the tickets that no worker has taken, the oldest first. A request joins it only when
// its upload is complete.
type queue struct {
	lock    sync.Mutex
	tickets []*ticket
	slots   int // for further tickets; one that a worker has taken keeps its slot
	idle    int // cores without a worker
}

func (q *queue) free() int {
	q.lock.Lock()
	defer q.lock.Unlock()
	return q.slots
}

// enter adds a ticket if there is a place. If a core is idle, it starts work on it.
func (q *queue) enter(t *ticket, work func()) bool {
	q.lock.Lock()
	defer q.lock.Unlock()
	if q.slots == 0 {
		return false
	}
	q.slots, q.tickets = q.slots-1, append(q.tickets, t)
	if q.idle > 0 {
		q.idle--
		go work()
	}
	return true
}

// leave frees a ticket's place.
func (q *queue) leave() {
	q.lock.Lock()
	defer q.lock.Unlock()
	q.slots++
}

// withdraw removes a ticket, unless a worker has taken it.
func (q *queue) withdraw(t *ticket) bool {
	q.lock.Lock()
	defer q.lock.Unlock()
	i := slices.Index(q.tickets, t)
	if i >= 0 {
		q.tickets = slices.Delete(q.tickets, i, i+1)
	}
	return i >= 0
}

// next takes the oldest ticket. If there is none, it returns nil, and with orEnd the worker must
// end.
func (q *queue) next(orEnd bool) *ticket {
	q.lock.Lock()
	defer q.lock.Unlock()
	if len(q.tickets) == 0 {
		if orEnd {
			q.idle++
		}
		return nil
	}
	t := q.tickets[0]
	q.tickets = slices.Delete(q.tickets, 0, 1)
	return t
}

// await returns when a ticket has its result, or its client has gone.
func (h *Handler) await(t *ticket) error {
	if !h.queue.enter(t, h.work) {
		return h.busy()
	}
	defer h.queue.leave()
	select {
	case <-t.done:
	case <-t.ctx.Done():
		if h.queue.withdraw(t) {
			return t.ctx.Err()
		}
		<-t.done
	}
	return t.err
}

// work is one core's loop: it decodes the images that wait, up to a batch, and
// computes them together. So a lone request is computed immediately, on all cores, and at most one
// image a core is being decoded. With separate stages for decoding and computing, the cores would
// alternate between them, and batches would stay small.
func (h *Handler) work() {
	for t := h.queue.next(true); t != nil; t = h.queue.next(true) {
		m := h.model.take()
		var batch []*ticket
		for taken := 1; t != nil; taken++ { // bad images count, or they could delay a batch for ever
			if h.prepare(m, t) {
				batch = append(batch, t)
			}
			t = nil
			if taken < m.about.Batch/m.about.Threads {
				t = h.queue.next(false)
			}
		}
		h.score(m, batch)
		m.users.Done()
	}
}

var scratches = sync.Pool{New: func() any { return new(bytes.Buffer) }}

// prepare reports whether a ticket needs scores. Otherwise it has finished the ticket.
func (h *Handler) prepare(m *served, t *ticket) bool {
	t.thresholded, t.marks, t.temperature = m.about.Thresholds != nil, m.about.MaxDistance > 0, measure.Temperature(m.about.Temperature)
	scratch := scratches.Get().(*bytes.Buffer)
	defer scratches.Put(scratch)
	scratch.Reset()
	scratch.Grow(t.body.size + bytes.MinRead)
	err := catching(func() error {
		file, err := t.unpack(t.contentType, t.body.reader(), scratch)
		t.body.dropChunks()
		err = cmp.Or(err, t.suits(m.about.Classes))
		if err == nil {
			err = h.checkRoomToDecode(file)
		}
		if err == nil {
			t.input, err = m.Prepare(t.ctx, infer.Bytes(file))
		}
		if err == nil && t.explain {
			t.explanation, err = m.explain(t, file)
		}
		return err
	})
	t.body.release()
	if err != nil || t.explain {
		h.finish(t, err)
		return false
	}
	return true
}

// score finishes the tickets of a batch. It stops computing when all their clients have gone.
func (h *Handler) score(m *served, all []*ticket) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	var batch []*ticket
	var inputs []*infer.Input
	for _, t := range all {
		if err := t.ctx.Err(); err != nil {
			h.finish(t, err)
		} else {
			batch, inputs = append(batch, t), append(inputs, t.input)
		}
	}
	if len(batch) == 0 {
		return
	}
	var gone atomic.Int64
	for _, t := range batch {
		defer context.AfterFunc(t.ctx, func() {
			if gone.Add(1) == int64(len(batch)) {
				cancel()
			}
		})()
	}
	var answers []infer.Answer
	err := catching(func() (err error) {
		if h.options.OnBatch != nil {
			h.options.OnBatch(len(inputs))
		}
		answers, err = m.Score(ctx, inputs...)
		return err
	})
	for i, t := range batch {
		switch {
		case err == nil:
			t.answer = answers[i]
			h.finish(t, nil)
		case len(batch) > 1: // a panic costs only the request that causes it
			h.score(m, batch[i:i+1])
		case ctx.Err() != nil:
			h.finish(t, t.ctx.Err())
		default:
			h.finish(t, err)
		}
	}
}

func (h *Handler) finish(t *ticket, err error) {
	t.input, t.err = nil, err
	close(t.done)
}

// catching returns f's error or its panic.
func catching(f func() error) (err error) {
	if p := failure.CatchPanic(func() { err = f() }); p != nil {
		return p
	}
	return err
}
