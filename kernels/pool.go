package kernels

import "convoy/internal/numeric/threads"

// A Pool runs the tasks of one operation at a time on a fixed set of goroutines: the caller
// and threads−1 others, which live until Close. It also owns the scratch memory and tables of
// the operations that run on it, so that a second call with the same shape allocates nothing.
//
// A Pool serves one caller at a time. An operation does not wait for goroutines that have not
// begun to work on it. On a busy machine the caller may do all the work itself.
type Pool threads.Pool

func (p *Pool) inner() *threads.Pool { return (*threads.Pool)(p) }

// NewPool returns a pool of n goroutines, at least one. The caller of Run is one of
// them. Close ends the others.
func NewPool(n int) *Pool { return (*Pool)(threads.NewPool(n)) }

// NewPoolOnDemand returns a pool that needs no Close: an operation starts its goroutines, and
// they end two milliseconds after the last one.
func NewPoolOnDemand(n int) *Pool { return (*Pool)(threads.NewPoolOnDemand(n)) }

// Threads returns the number of goroutines that share the work, including the caller's.
func (p *Pool) Threads() int { return p.inner().Threads() }

// Close ends the pool's goroutines and waits for them. No operation may run during or after
// Close.
func (p *Pool) Close() { p.inner().Close() }

// Reset discards the scratch memory and tables, which an operation that panicked may have left
// half made. No operation may run during Reset.
func (p *Pool) Reset() { p.inner().Reset() }

// Run calls f(0) … f(tasks−1), in any order and several at a time, and returns after the last.
// If a task panics, Run skips the tasks that have not begun and panics with the same value.
func (p *Pool) Run(tasks int, f func(task int)) { p.inner().Run(tasks, funcJob(f)) }

type funcJob func(task int)

func (f funcJob) Do(_ *threads.Thread, task int) { f(task) }
