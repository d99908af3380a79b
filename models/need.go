package models

import (
	"fmt"

	"convoy/internal/system/host"
	"convoy/job"
)

// Need is an estimate of the total memory, in bytes, that a coordinator process
// and a worker process need while they run a job.
type Need struct {
	// Coordinator is the minimum memory of a coordinator process, in bytes.
	// CoordinatorFor adds the memory for pending checkpoints and for the
	// workers' partial gradients.
	Coordinator int64
	// Worker is the minimum memory of a worker process, in bytes. A worker with
	// more memory is faster; see BudgetOf.
	Worker int64

	// Data is the part of a worker's minimum memory, in bytes, that holds
	// training data. Workers in the same process share this memory.
	Data int64
	// Set is the memory, in bytes, that a worker needs to cache the whole data
	// set. It is the upper counterpart of the minimum, Data.
	Set int64
	// Company is the part of a worker's minimum memory, in bytes, that is
	// needed only if the job has other workers, for example for all-reduce
	// buffers.
	Company int64

	// Backlog is the coordinator memory, in bytes, for copies of the training
	// state that wait to be written to disk as checkpoints.
	Backlog int64
	// FirstWorker is the coordinator memory, in bytes, for the partial
	// gradients of a single worker that has little memory and so computes the
	// batch in several parts.
	FirstWorker int64
	// EachWorker is the additional coordinator memory, in bytes, for each
	// worker after the first.
	EachWorker int64
	// AllWorkers is an upper bound on the additional coordinator memory, in
	// bytes, for all workers after the first, however many there are.
	AllWorkers int64
}

// ProcessBytes is the baseline memory of a coordinator or worker process that
// runs no job. The estimates Need.Coordinator and Need.Worker include it.
const ProcessBytes = 48 << 20

// NeedOf estimates the minimum memory for the job with recipe r: roughly what
// the coordinator and each worker use when memory is scarce. It assumes a
// checkpoint after each epoch.
func NeedOf(r job.Recipe) (Need, error) { return NeedWithCheckpoints(r, 0) }

// NeedWithCheckpoints estimates a job's minimum memory like NeedOf, for a job
// that writes a checkpoint every intervalSteps steps. An interval of 0 means a
// checkpoint after each epoch.
func NeedWithCheckpoints(r job.Recipe, intervalSteps int) (Need, error) {
	net, err := ForRecipe(r)
	if err != nil {
		return Need{}, err
	}
	e := newMemoryEstimator(net, r)
	n := e.estimateMinMemory()
	n.Backlog = e.checkpointBacklogBytes(intervalSteps)
	return n, nil
}

// Max returns a memory estimate that is large enough for either of the two jobs
// that n and o describe.
func (n Need) Max(o Need) Need {
	data, company := max(n.Data, o.Data), max(n.Company, o.Company)
	return Need{
		Coordinator: max(n.Coordinator, o.Coordinator), Worker: max(n.Worker-n.Data-n.Company, o.Worker-o.Data-o.Company) + data + company,
		Data: data, Set: max(n.Set, o.Set), Company: company,
		Backlog: max(n.Backlog, o.Backlog), FirstWorker: max(n.FirstWorker, o.FirstWorker), EachWorker: max(n.EachWorker, o.EachWorker), AllWorkers: max(n.AllWorkers, o.AllWorkers),
	}
}

// CoordinatorFor returns the bytes of memory that a coordinator needs if
// numWorkers workers send it their partial gradients. Workers do so whenever
// they cannot reach each other for an all-reduce.
func (n Need) CoordinatorFor(numWorkers int) int64 {
	return n.Coordinator + n.Backlog + n.FirstWorker + min(n.AllWorkers, int64(max(numWorkers, 1)-1)*n.EachWorker)
}

// MostWorkers returns the maximum number of workers that a coordinator with the
// given memory can serve, which is at least 1. It returns 0 if the memory is
// unknown (0) or sets no limit.
func (n Need) MostWorkers(coordinatorMemoryBytes int64) int {
	spare := coordinatorMemoryBytes - n.CoordinatorFor(1)
	if coordinatorMemoryBytes == 0 || n.EachWorker == 0 || n.AllWorkers <= spare {
		return 0
	}
	return 1 + int(max(0, spare)/n.EachWorker)
}

// Together returns the minimum memory, in bytes, of a single process that runs
// both a coordinator and numWorkers workers.
func (n Need) Together(numWorkers int) int64 {
	return n.CoordinatorFor(numWorkers) + n.Data + int64(numWorkers)*(n.Worker-n.unreplicatedWorkerBytes(numWorkers))
}

// unreplicatedWorkerBytes returns the part of a worker's minimum memory that is
// not multiplied by the number of workers when they run in one process: the
// process baseline and the shared data set. For a single worker, it also
// includes the unused buffers for communicating with other workers.
func (n Need) unreplicatedWorkerBytes(numWorkers int) int64 {
	if numWorkers == 1 {
		return ProcessBytes + n.Data + n.Company
	}
	return ProcessBytes + n.Data
}

// spareBytes returns how far memoryBytes exceeds the minimum for one process
// with a coordinator and numWorkers workers. The result is negative if the
// memory is below that minimum. In a hyperparameter sweep, each worker may run
// a separate job, so spareBytes also sets aside coordinator memory for those
// jobs.
func (n Need) spareBytes(memoryBytes int64, numWorkers int) int64 {
	spare := memoryBytes - n.Together(numWorkers)
	return max(min(spare, 0), spare-int64(numWorkers-1)*(n.Coordinator+n.Backlog-ProcessBytes))
}

// SharedData returns the size limit, in bytes, of the data set cache that the
// workers share when they run in the coordinator's process. memoryBytes is the
// memory of that process.
func (n Need) SharedData(memoryBytes int64, numWorkers int) int64 {
	return dataSetCacheLimitBytes(n.Data, n.Set, max(0, n.spareBytes(memoryBytes, numWorkers))/2)
}

// Share returns the memory budget, in bytes, of each worker when numWorkers
// workers run in the coordinator's process. The budget leaves room for the
// shared data set cache (SharedData). It is at least n.Worker if the process
// has the minimum memory that Together returns.
func (n Need) Share(memoryBytes int64, numWorkers int) int64 {
	spare := n.spareBytes(memoryBytes, numWorkers)
	return n.Worker + (spare-max(0, min(spare/2, n.Set-n.Data)))/int64(numWorkers)
}

// Fits returns an error if a job needs more memory than a process has. The
// error names the process, gives both figures and suggests remedies. A
// memoryBytes of 0 means unknown, and always passes.
func Fits(processName string, neededBytes, memoryBytes int64) error {
	if memoryBytes == 0 || neededBytes <= memoryBytes {
		return nil
	}
	needs, has := host.BytesApart(neededBytes, memoryBytes)
	return fmt.Errorf("the job needs about %s of memory on %s, which has %s: take a smaller model, batch or input.resize, or give the process more (its container's limit, GOMEMLIMIT, or a larger machine)",
		needs, processName, has)
}
