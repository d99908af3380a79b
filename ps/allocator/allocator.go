// Package allocator decides which job each worker has, and which jobs the coordinators keep in
// memory. Decide is a pure function. Its answer changes how long jobs take, never their results.
//
// It gives out workers one by one, each to the job that is next in this order:
//
//  1. the higher priority
//  2. the owner with fewer workers; within an owner, the sweep or job with fewer
//  3. the job that has the worker already, because a move costs a step and a copy of the state
//  4. the greater gain of one more worker
//  5. the earlier turn
//
// This is max-min fairness by progressive filling (Bertsekas and Gallager, "Data Networks",
// 6.5.2). A job that cannot get its minimum or its memory is skipped. best.go then decides
// which workers each job gets.
package allocator

import "slices"

// Cluster is what there is to decide about.
type Cluster struct {
	Workers []Worker // those that are heard
	Jobs    []Job    // all active ones, and at least the front of the queue
	Room    int64    // bytes that each coordinator has for jobs
	Rules   Rules
}

// Worker is a worker and its job.
type Worker struct {
	ID     string
	Job    string // "" for none
	Memory int64  // bytes; 0 if unknown
	Unfit  bool   // for any job
	Spare  bool   // its job gives it no blocks

	Speed     float64 // of its computation, relative to the other workers; 0 means 1
	Untimed   bool    // its Speed is a guess
	Bandwidth float64 // bytes per second; 0 if unknown
}

// Job is an active or queued job.
type Job struct {
	ID, Owner, Sweep string
	Priority         int
	Turn             Turn

	Active  bool // it takes Memory
	Leaving bool // it will soon free its Memory

	Least int // with fewer workers it can do nothing
	First int // workers that it gets together, if there are that many
	Helps int // more workers do not make it faster; 0 if it has nothing to compute
	Most  int // workers that it takes, as a reserve too; 0 means any number
	// Arithmetic is the share of a step that more workers can shorten, 0 to 1.
	Arithmetic float64
	Traffic    float64 // bytes that a worker sends for each second of computation; 0 if unknown
	Lasts      bool    // for long enough to exchange a worker for a better one
	Compares   bool    // it knows only one worker's speed, and can afford to try an idle one

	Memory       int64    // bytes on each coordinator, at most Cluster.Room
	WorkerMemory int64    // bytes
	Unable       []string // workers that could not join it
}

// Turn is a place in the line: behind job number Behind, then by Lap, then by the job's own
// number.
type Turn struct{ Behind, Lap, Number uint64 }

// Rules switches off rules, one for each field. Only the simulation in ps/protocol does that,
// to show what each rule is for.
type Rules struct {
	NoPriority bool // priorities do not count
	NoOwners   bool // owners do not count
	NoPassing  bool // a job that cannot run blocks those behind it
	NoKeeping  bool // workers move although their job keeps its share
	NoClaim    bool // a job with a minimum waits until that many workers are idle
	NoYield    bool // active jobs keep their memory
	NoUrgency  bool // a leaving job that must repeat steps waits like any other
}

// Decision is what should change.
type Decision struct {
	Jobs         []string          // for each worker an active job, or ""
	Admit, Yield []string          // jobs
	Waits        map[string]string // why jobs get no workers, for display
	Line         []string          // the first jobs without workers, in the order in which they would get more
}

// Decide divides the workers and the memory among the jobs.
func Decide(c Cluster) Decision {
	s := newShares(c)
	s.fill()
	d := Decision{Jobs: s.assign(), Waits: s.waits()}
	d.Admit, d.Yield = s.admissions()
	d.Line = s.upcoming()
	return d
}

// Suits reports whether a worker is fit and large enough for the job.
func (j *Job) Suits(w *Worker) bool { return !w.Unfit && !j.exceeds(w) }

func (j *Job) takes(w *Worker) bool { return j.Suits(w) && !slices.Contains(j.Unable, w.ID) }

func (j *Job) exceeds(w *Worker) bool { return w.Memory > 0 && w.Memory < j.WorkerMemory }
