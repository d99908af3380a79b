package parts

import (
	"cmp"
	"context"
	"iter"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"github.com/rogpeppe/go-internal/robustio"

	"convoy/internal/data/search"
	"convoy/internal/lists"
	"convoy/internal/system/bounded"
	"convoy/internal/system/sleep"
)

const (
	// flushEvery is how long a result may wait in memory while further ones arrive.
	flushEvery = time.Second
	flushBytes = 16 << 10
	// leastPatience is how long a task waits at least before it takes over the parts of others.
	leastPatience = 3 * time.Second
	pollEvery     = 500 * time.Millisecond
)

// pass walks all images, and computes each part that is neither finished nor claimed. It overrides the
// claims up to the numbers in overdue. All parts go through one call of Compute, so no core idles between two.
func (r *run) pass(ctx context.Context, overdue map[id]int) (*plan, error) {
	found, err := r.folder.list(r.allocation)
	if err != nil {
		return nil, err
	}
	r.reused, r.computed = 0, 0
	var p plan
	var drafts lists.Queue[*draft]
	var walkErr error
	images := func(yield func(search.Image) bool) {
		walkErr = r.walk(ctx, func(next part) (more bool, err error) {
			p.add(next)
			d, missing, err := r.take(next, overdue[next.id]+1, found.begun[next.id])
			if len(missing) > 0 {
				drafts.Push(d)
			}
			return !slices.ContainsFunc(missing, func(i int) bool { return !yield(next.images[i]) }), err
		})
	}
	err = r.store(r.Compute(ctx, images), &drafts)
	for d, has := drafts.Pop(); has; d, has = drafts.Pop() {
		r.abandon(d)
	}
	return &p, cmp.Or(ctx.Err(), err, walkErr)
}

// walk calls do for each part, until it returns false or an error.
func (r *run) walk(ctx context.Context, do func(part) (more bool, err error)) error {
	for next, err := range r.Cost.cut(r.Walk(ctx)) {
		more := false
		if err = cmp.Or(err, ctx.Err()); err == nil {
			more, err = do(next)
		}
		if err != nil || !more {
			return err
		}
	}
	return ctx.Err()
}

// store adds each result to the first unfinished draft.
func (r *run) store(results iter.Seq2[Result, error], drafts *lists.Queue[*draft]) error {
	var due atomic.Bool // reading the clock for each result would cost a small network 1 %
	timer := time.AfterFunc(flushEvery, func() { due.Store(true) })
	defer timer.Stop()
	var d *draft
	defer func() {
		if d != nil {
			r.abandon(d)
		}
	}()
	for result, err := range results {
		if err != nil {
			return err
		}
		if d == nil {
			d, _ = drafts.Pop()
		}
		next := &d.records[d.written]
		next.data, next.content = result.Data, result.Content
		if result.Retry {
			next.retry = r.allocation
		}
		d.write()
		r.computed++
		r.Progress(d.start + d.written)
		if d.writeKnown(); d.written == len(d.records) {
			r.slowest = max(r.slowest, time.Since(d.claimed))
			err, d = r.finish(d), nil
		} else if len(d.pending) >= flushBytes || due.Load() {
			due.Store(false)
			timer.Reset(flushEvery)
			err = r.folder.failed(d.flush())
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// take makes the claim with a number if a part needs work. It returns the indexes of the images to
// compute. begun has the endings of the files that may have some of the results.
func (r *run) take(p part, claim int, begun []string) (d *draft, missing []int, err error) {
	records := make([]record, len(p.images))
	if ending, unchecked := r.unchecked[p.id]; unchecked {
		delete(r.unchecked, p.id)
		holds := r.reuse(records, p, ending)
		checked := r.folder.path(p.id, outdatedEnding)
		if holds {
			checked = r.finishedPath(p.id)
		}
		if err := robustio.Rename(r.folder.path(p.id, ending), checked); err == nil && holds {
			r.reused += len(records)
			return nil, nil, nil
		} else if err != nil && !removed(err) {
			return nil, nil, r.folder.failed(err)
		}
		begun = append(begun, outdatedEnding) // another task may have been faster
	}
	if r.isFinished(p.id) {
		return nil, nil, nil
	}
	file, err := r.folder.claim(r.folder.path(p.id, claimEnding(r.allocation, claim)))
	if file == nil {
		return nil, nil, err
	}
	r.written.Push(file.Name())
	d = &draft{id: p.id, start: p.start, records: records, file: file, claimed: time.Now()}
	if !r.alone() && r.isFinished(p.id) { // the claim was free because its owner has just renamed it
		r.abandon(d)
		return nil, nil, nil
	}
	for _, ending := range begun {
		r.reuse(records, p, ending)
	}
	for i, m := range p.images {
		records[i].stamp = m.Version.Stamp
		if records[i].data == nil {
			missing = append(missing, i)
		}
	}
	r.reused += len(records) - len(missing)
	if d.writeKnown(); len(missing) == 0 {
		return nil, nil, r.finish(d)
	}
	return d, missing, nil
}

// reuse fills the unknown ones of records from one of a part's files, and reports whether all are known.
func (r *run) reuse(records []record, p part, ending string) bool {
	file, _ := bounded.ReadFile(r.folder.path(p.id, ending), bounded.Large()) // the other results are computed
	kept := appendRecords(nil, file, p.id)
	for i := range min(len(kept), len(records)) {
		if records[i].data == nil && r.stillHolds(kept[i], p.images[i]) {
			records[i] = kept[i]
		}
	}
	return !slices.ContainsFunc(records, func(r record) bool { return r.data == nil })
}

// stillHolds reports whether a record is the result for the present content of its image.
func (r *run) stillHolds(kept record, m search.Image) bool {
	if kept.retry != 0 {
		return kept.retry == r.allocation && !r.Task.NameRepeats
	}
	return kept.stamp == m.Version.Stamp || m.HasContent(kept.content)
}

// A draft is a part that this process computes. Its file is the claim.
type draft struct {
	id      id
	start   int
	records []record
	written int // of records; the next one is unknown
	file    *os.File
	pending []byte // written records that the file lacks

	claimed time.Time
}

func (d *draft) write() {
	if d.pending == nil {
		d.pending = make([]byte, 0, 2*flushBytes)
	}
	d.pending = d.records[d.written].appendTo(d.pending, d.id, d.written)
	d.written++
}

func (d *draft) writeKnown() {
	for d.written < len(d.records) && d.records[d.written].data != nil {
		d.write()
	}
}

func (d *draft) flush() error {
	_, err := d.file.Write(d.pending)
	d.pending = d.pending[:0]
	return err
}

// finish gives a complete draft the name of its part.
func (r *run) finish(d *draft) error {
	err := cmp.Or(d.flush(), d.file.Close())
	if err == nil && !r.isFinished(d.id) { // on NFS, replacing a file disturbs its readers
		r.written.Push(r.finishedPath(d.id))
		err = robustio.Rename(d.file.Name(), r.finishedPath(d.id))
	}
	return r.folder.failed(err)
}

// abandon keeps a draft's results for the process that takes over. It withdraws a claim without any.
func (r *run) abandon(d *draft) {
	_ = d.flush() // the results are computed again
	_ = d.file.Close()
	if d.written == 0 {
		_ = os.Remove(d.file.Name()) // it only makes other tasks wait
	}
}

// await waits for the parts that other tasks compute. Tasks of equal speed end within the time of a
// part, so after twice that it returns errMissing, with the claims that have stood all that time.
func (r *run) await(ctx context.Context, p *plan) (overdue map[id]int, err error) {
	patience, begun := max(leastPatience, 2*r.slowest), time.Now()
	for wait := pollEvery / 16; ; wait = min(2*wait, patience/8) {
		found, err := r.folder.list(r.allocation)
		if overdue == nil {
			overdue = found.claims
		}
		switch {
		case err != nil:
			return nil, err
		case !slices.ContainsFunc(p.parts, func(part planned) bool { return !found.finished[part.id] }):
			return nil, nil
		case r.alone(), time.Since(begun) >= patience:
			return overdue, errMissing
		case !sleep.For(ctx, wait):
			return nil, ctx.Err()
		}
	}
}
