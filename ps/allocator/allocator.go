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
	Workers       []Worker // those that are heard
	Jobs          []Job    // all active ones, and at least the front of the queue
	ReplicaMemory int64    // bytes that each coordinator has for jobs
	Mutations     Mutations
}

// Worker is a worker and its job.
type Worker struct {
	ID     string
	Job    string // "" for none
	Memory int64  // bytes; 0 if unknown
	Unfit  bool   // for any job
	Spare  bool   // its job gives it no blocks

	Speed        float64 // of its computation, relative to the other workers; 0 means 1
	SpeedIsGuess bool    // its Speed is a guess
	Bandwidth    float64 // bytes per second; 0 if unknown
}

// Job is an active or queued job.
type Job struct {
	ID, Owner, Sweep string
	Priority         int
	QueuePosition    QueuePosition

	Active  bool // it takes Memory
	Leaving bool // it will soon free its Memory

	MinWorkers     int // with fewer workers it can do nothing
	InitialWorkers int // workers that it gets together, if there are that many
	UsefulWorkers  int // more workers do not make it faster; 0 if it has nothing to compute
	MaxWorkers     int // workers that it takes, as a reserve too; 0 means any number
	// ComputeFraction is the share of a step that more workers can shorten, 0 to 1.
	ComputeFraction       float64
	BytesPerComputeSecond float64 // bytes that a worker sends for each second of computation; 0 if unknown
	LongRunning           bool    // for long enough to exchange a worker for a better one
	WantsSecondWorker     bool    // it knows only one worker's speed, and can afford to try an idle one

	Memory          int64    // bytes on each coordinator, at most Cluster.ReplicaMemory
	WorkerMemory    int64    // bytes
	ExcludedWorkers []string // workers that could not join it
}

// QueuePosition is a place in the line: behind job number Behind, then by Lap, then by the job's own
// number.
type QueuePosition struct{ Behind, Lap, Number uint64 }

// Mutations switches off rules, one for each field. Only the simulation in ps/protocol does that,
// to show what each rule is for.
type Mutations struct {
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
	JobByWorker  []string          // for each worker an active job, or ""
	Admit, Yield []string          // jobs
	WaitReasons  map[string]string // why jobs get no workers, for display
	QueueFront   []string          // the first jobs without workers, in the order in which they would get more
}

// Decide divides the workers and the memory among the jobs.
func Decide(c Cluster) Decision {
	a := newAllocation(c)
	a.grantWorkers()
	d := Decision{JobByWorker: a.assignWorkers(), WaitReasons: a.waitReasons()}
	d.Admit, d.Yield = a.planAdmissions()
	d.QueueFront = a.predictQueueFront()
	return d
}

// CanUse reports whether a worker is fit and large enough for the job.
func (j *Job) CanUse(w *Worker) bool { return !w.Unfit && !j.exceedsMemoryOf(w) }

func (j *Job) acceptsWorker(w *Worker) bool {
	return j.CanUse(w) && !slices.Contains(j.ExcludedWorkers, w.ID)
}

func (j *Job) exceedsMemoryOf(w *Worker) bool { return w.Memory > 0 && w.Memory < j.WorkerMemory }
