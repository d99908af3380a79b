package threads

import (
	"math/bits"

	"convoy/internal/numeric/floats"
)

// A Thread is the memory of one goroutine of a pool.
type Thread struct {
	Index   int // below the pool's Threads
	scratch []float32
	locals  []any
	alone   *Pool
}

func newThread(index int) Thread {
	th := Thread{Index: index, locals: make([]any, len(localMakers))}
	for i, create := range localMakers {
		th.locals[i] = create()
	}
	return th
}

// Alone returns a pool of one thread, on which a task can run whole operations.
func (th *Thread) Alone() *Pool {
	if th.alone == nil {
		th.alone = unstartedPool(1)
	}
	return th.alone
}

// Thread returns thread i. Use its memory only between runs.
func (p *Pool) Thread(i int) *Thread { return &p.members[i].Thread }

// Caller returns the thread of the goroutine that starts operations.
func (p *Pool) Caller() *Thread { return &p.members[0].Thread }

// Reserve makes room for n floats for each thread. Call it before run, so that
// memory does not grow depending on which thread takes which task. The memory
// grows to the largest operation seen and stays.
func (p *Pool) Reserve(n int) {
	for _, m := range p.members {
		if cap(m.scratch) < n { // otherwise nothing is written to another core's cache line
			m.scratch = floats.Aligned(n)
		}
	}
}

// Shared returns n floats that all tasks of an operation may use, over several runs.
func (p *Pool) Shared(n int) []float32 {
	p.shared = floats.GrownAligned(p.shared, n)
	return p.shared
}

// Space returns n floats that belong to the thread during a task. n is at most
// what was reserved. The floats have the values that an earlier task left.
func (th *Thread) Space(n int) []float32 { return th.scratch[:n] }

// Parts returns into how many parts, at most limit, to cut each of some tasks
// so that no thread stays idle.
func (p *Pool) Parts(tasks, limit int) int {
	if tasks >= 2*p.Threads() {
		return 1
	}
	return min(limit, (2*p.Threads()+tasks-1)/tasks)
}

// A Local is a variable of which each thread of each pool has its own. It holds what a task passes by
// address to an inner loop, or the caller's job if an operation has no plan. On a goroutine's stack,
// these would escape and be allocated.
type Local[T any] struct{ index int }

var localMakers []func() any

// NewLocal declares a Local. Call it only to initialise a package's variable.
func NewLocal[T any]() Local[T] {
	localMakers = append(localMakers, func() any {
		type padded struct {
			value T
			_     [floats.Alignment]byte // no cache line belongs to two threads
		}
		return &new(padded).value
	})
	return Local[T]{len(localMakers) - 1}
}

// Of returns a thread's variable.
func (l Local[T]) Of(th *Thread) *T { return th.locals[l.index].(*T) }

// TaskFloats is about how many elements a task of a cheap operation has.
const TaskFloats = 1 << 14

// PerTask returns how many items of some floats each make a task: a power of two, at most limit.
func PerTask(floats, limit int) int {
	return min(limit, 1<<(bits.Len(uint(max(1, TaskFloats/max(1, floats))))-1))
}
