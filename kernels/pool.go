package kernels

import "convoy/internal/numeric/threads"

// A Pool is the thread pool of the kernels. It runs the tasks of one operation at a time on a fixed set
// of goroutines: the caller, and Threads()−1 others that live until Close. It also owns the scratch
// memory and lookup tables of its operations, so that a second call with the same shape allocates
// nothing.
//
// A Pool is not safe for concurrent use. An operation does not wait for goroutines that have not begun to
// work on it. So on a busy host, the caller may do all the work itself.
type Pool threads.Pool

func (p *Pool) threadPool() *threads.Pool { return (*threads.Pool)(p) }

// NewPool returns a pool of n goroutines, at least one. The caller of Run is one of
// them. Close ends the others.
func NewPool(n int) *Pool { return (*Pool)(threads.NewPool(n)) }

// NewPoolOnDemand returns a pool that needs no Close. An operation starts the pool's goroutines, and they
// exit two milliseconds after the last operation.
func NewPoolOnDemand(n int) *Pool { return (*Pool)(threads.NewPoolOnDemand(n)) }

// Threads returns the number of goroutines that share the work, including the caller's.
func (p *Pool) Threads() int { return p.threadPool().Threads() }

// Close ends the pool's goroutines and waits for them. No operation may run during or after
// Close.
func (p *Pool) Close() { p.threadPool().Close() }

// Reset discards the pool's scratch memory and lookup tables, which an operation that panicked may have
// left incomplete. No operation may run during Reset.
func (p *Pool) Reset() { p.threadPool().Reset() }

// Run calls f(0) … f(tasks−1), in any order and several at a time, and returns after the last.
// If a task panics, Run skips the tasks that have not begun and panics with the same value.
func (p *Pool) Run(tasks int, f func(task int)) { p.threadPool().Run(tasks, funcJob(f)) }

// A funcJob adapts a function to the threads.Job interface.
type funcJob func(task int)

func (f funcJob) Do(_ *threads.Thread, task int) { f(task) }
