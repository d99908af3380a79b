package optim

import (
	"fmt"

	"convoy/digest"
	"convoy/gradient"
	"convoy/internal/numeric/floats"
)

// ahead is an update that began before its gradient was whole. It has the tasks of Apply: some leaves
// each, or with Muon only the blocks, which take nearly all of the time.
type ahead struct {
	state *State // nil: nothing is ahead
	at    Step
	rows  *float32    // the first factor, once the products are set to these rows
	done  []bool      // by task
	slice []int       // tasks of the current call
	saved [][]float32 // parameters and slots of the tasks that are done, as they were
}

// Work is counted in multiply-adds, not by a clock, so that simulated clusters are deterministic.
const (
	updateWork = 100         // takes about as long as saving and updating one parameter
	sliceWork  = 200_000_000 // of a thread in one call of Ahead: about 5 ms
)

// Ahead begins Apply while g is still arriving, to overlap the update with communication. It
// updates some of the parameters whose gradient is there, which takes about 5 ms, and
// reports whether it could update more right away. have reports whether elements [first,
// end) of g.Data have arrived. Ahead reads no others, and calls have only on the caller's
// goroutine.
//
// s is then between two states. Do not read it or take a Snapshot until Apply, with the same
// arguments, has done the rest, or Undo has restored it. The old values take the memory of
// one more state. A rule that clips needs all of g, so Ahead then leaves s as it is. After
// KeepProducts it multiplies the factors.
func (o *Optimizer) Ahead(s *State, g gradient.Vector, at Step, have func(first, end int) bool) (more bool) {
	if o.rule.MaxNorm() != 0 {
		return o.squareAhead(s, g, have)
	}
	o.begin(s, g, at)
	defer o.end()
	a := &o.ahead
	if a.state == nil {
		a.done = o.noneDone(a.done)
	}
	rows := len(g.Data) > g.Sums && have(g.Sums, len(g.Data))
	more = o.chooseSlice(a.done, have, rows)
	if len(a.slice) == 0 {
		return false
	}
	a.state, a.at = s, at
	if rows && !a.hasRows(g) {
		o.factors.take(g)
		a.rows = &g.Data[g.Sums]
	}
	a.saved = floats.Grown(a.saved, 1+o.slots)
	for i, v := range a.saved {
		if n := len(s.vector(i)); len(v) < n {
			a.saved[i] = floats.Make(n)
		}
	}
	o.digest = false
	o.runTasks(len(a.slice), o.aheadTask)
	return more
}

// aheadInBlocks reports whether the tasks of Ahead are blocks.
func (o *Optimizer) aheadInBlocks() bool { return o.muon != nil && o.rule.MaxNorm() == 0 }

// noneDone returns a flag for each task, all false, in the memory of done.
func (o *Optimizer) noneDone(done []bool) []bool {
	tasks := (digest.Leaves(o.factors.form.Params) + o.factors.span() - 1) / o.factors.span()
	if o.aheadInBlocks() {
		tasks = len(o.blocks)
	}
	done = floats.Grown(done, tasks)
	clear(done)
	return done
}

// rangeOf returns the parameters of a task.
func (o *Optimizer) rangeOf(task int) (low, high int) {
	if o.aheadInBlocks() {
		return o.blocks[task].low, o.blocks[task].high
	}
	return o.factors.part(task, o.factors.form.Params)
}

func (o *Optimizer) runTasks(count int, task func(int)) {
	if o.aheadInBlocks() {
		o.runBlocks(count, task)
	} else {
		o.run(count*o.factors.span(), o.factors.span(), task)
	}
}

// Undo restores the state that Ahead has changed. It does nothing if nothing is ahead.
func (o *Optimizer) Undo() {
	a := &o.ahead
	if a.state == nil {
		return
	}
	o.runTasks(len(a.done), func(task int) {
		if a.done[task] {
			low, high := o.rangeOf(task)
			for i := range a.saved {
				copy(a.state.window(i, low, high), a.savedFrom(i, low))
			}
		}
	})
	a.forget()
}

// chooseSlice lists the next tasks whose gradient has arrived, and reports whether it left
// any out. Every thread gets as many.
func (o *Optimizer) chooseSlice(done []bool, have func(first, end int) bool, rows bool) (more bool) {
	a, total, threads := &o.ahead, 0, o.threads()
	a.slice = a.slice[:0]
	for task := range done {
		if done[task] || o.state.fixed(o.rangeOf(task)) {
			continue
		}
		work, arrived := o.workOf(task, have, rows)
		if !arrived {
			continue
		}
		if n := len(a.slice); n > 0 && n%threads == 0 && total/threads+work > sliceWork {
			return true
		}
		a.slice, total = append(a.slice, task), total+work
	}
	return false
}

// workOf returns the work of a task if its gradient has arrived.
func (o *Optimizer) workOf(task int, have func(first, end int) bool, rows bool) (work int, arrived bool) {
	low, high := o.rangeOf(task)
	work = (high - low) * updateWork
	if o.aheadInBlocks() {
		work += int(o.blocks[task].MACs(o.muon.matrices.Iterations))
	}
	for low < high {
		end, product := o.factors.next(low, high)
		if product != nil {
			work, arrived = work+(end-low)*o.grad.Examples(), rows
		} else {
			first, last := o.grad.Window(low, end)
			arrived = first == last || have(first, last)
		}
		if !arrived {
			return 0, false
		}
		low = end
	}
	return work, true
}

// saveAndUpdate does task i of the slice.
func (o *Optimizer) saveAndUpdate(i int) {
	a := &o.ahead
	task := a.slice[i]
	low, high := o.rangeOf(task)
	for i := range a.saved {
		copy(a.savedFrom(i, low), a.state.window(i, low, high))
	}
	if o.aheadInBlocks() {
		o.updateBlock(task)
	} else {
		o.stateLeaves(task)
	}
	a.done[task] = true
}

// savedFrom returns the saved elements of vector i from those of a parameter on.
func (a *ahead) savedFrom(i, parameter int) []float32 {
	if i > 0 {
		parameter = a.state.slotAt(parameter)
	}
	return a.saved[i][parameter:]
}

// did reports whether Ahead has done a task.
func (a *ahead) did(task int) bool { return a.state != nil && a.done[task] }

// hasRows reports whether Ahead has set the products to the rows of g.
func (a *ahead) hasRows(g gradient.Vector) bool { return a.rows != nil && a.rows == &g.Data[g.Sums] }

// check panics if another update is ahead.
func (a *ahead) check(s *State, at Step) {
	if a.state != nil && (a.state != s || a.at != at) {
		panic(fmt.Sprintf("optim: step %+v of state %p while step %+v of state %p is ahead: call Undo first", at, s, a.at, a.state))
	}
}

func (a *ahead) forget() { a.state, a.rows = nil, nil }
