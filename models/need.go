package models

import (
	"fmt"

	"convoy/internal/system/host"
	"convoy/job"
)

// Need is the memory that a process needs in all while it runs a job, in bytes.
type Need struct {
	Coordinator int64 // the minimum; see CoordinatorFor
	Worker      int64 // the minimum; a worker with more memory is faster, see BudgetOf

	Data    int64 // the part of Worker for the data set, which workers in one process share
	Set     int64 // what Data would be with the whole set in memory
	Company int64 // the part of Worker that is needed only if there are other workers

	Backlog     int64 // what a coordinator needs for states that wait for its disk
	FirstWorker int64 // what a coordinator needs for the partials of a worker with little memory
	EachWorker  int64 // what it needs for each further worker
	AllWorkers  int64 // the most that it needs for all further workers
}

// ProcessBytes is what a coordinator or worker needs without a job. Need includes it.
const ProcessBytes = 48 << 20

// NeedOf estimates what a recipe needs: about what the processes hold when memory is
// short.
func NeedOf(r job.Recipe) (Need, error) { return NeedWithCheckpoints(r, 0) }

// NeedWithCheckpoints is NeedOf for a job with a checkpoint every N steps, where 0 means
// after each epoch.
func NeedWithCheckpoints(r job.Recipe, every int) (Need, error) {
	net, err := ForRecipe(r)
	if err != nil {
		return Need{}, err
	}
	s := sizesOf(net, r)
	n := s.need()
	n.Backlog = s.backlog(every)
	return n, nil
}

// Max returns what suffices for either of two jobs.
func (n Need) Max(o Need) Need {
	data, company := max(n.Data, o.Data), max(n.Company, o.Company)
	return Need{
		Coordinator: max(n.Coordinator, o.Coordinator), Worker: max(n.Worker-n.Data-n.Company, o.Worker-o.Data-o.Company) + data + company,
		Data: data, Set: max(n.Set, o.Set), Company: company,
		Backlog: max(n.Backlog, o.Backlog), FirstWorker: max(n.FirstWorker, o.FirstWorker), EachWorker: max(n.EachWorker, o.EachWorker), AllWorkers: max(n.AllWorkers, o.AllWorkers),
	}
}

// CoordinatorFor is what a coordinator needs if a number of workers send it their partials.
// They do so whenever they cannot reach each other.
func (n Need) CoordinatorFor(workers int) int64 {
	return n.Coordinator + n.Backlog + n.FirstWorker + min(n.AllWorkers, int64(max(workers, 1)-1)*n.EachWorker)
}

// MostWorkers returns how many workers a coordinator's memory can serve, at least one. It is
// 0 if there is no limit.
func (n Need) MostWorkers(memory int64) int {
	spare := memory - n.CoordinatorFor(1)
	if memory == 0 || n.EachWorker == 0 || n.AllWorkers <= spare {
		return 0
	}
	return 1 + int(max(0, spare)/n.EachWorker)
}

// Together is what one process needs for a coordinator and its workers.
func (n Need) Together(workers int) int64 {
	return n.CoordinatorFor(workers) + n.Data + int64(workers)*(n.Worker-n.common(workers))
}

// common is the part of Worker that does not count for each of the workers in one process.
func (n Need) common(workers int) int64 {
	if workers == 1 {
		return ProcessBytes + n.Data + n.Company
	}
	return ProcessBytes + n.Data
}

// spare is what a process has beyond Together, and negative if it has less. In a sweep each
// worker may have a job of its own, so their states are set aside too.
func (n Need) spare(memory int64, workers int) int64 {
	spare := memory - n.Together(workers)
	return max(min(spare, 0), spare-int64(workers-1)*(n.Coordinator+n.Backlog-ProcessBytes))
}

// SharedData is how many bytes of data sets the workers may hold together, in a process that
// is also the coordinator.
func (n Need) SharedData(memory int64, workers int) int64 {
	return held(n.Data, n.Set, max(0, n.spare(memory, workers))/2)
}

// Share is the memory for each of the workers in a process that is also the coordinator. It
// is at least Worker if Together fits, and leaves room for SharedData.
func (n Need) Share(memory int64, workers int) int64 {
	spare := n.spare(memory, workers)
	return n.Worker + (spare-max(0, min(spare/2, n.Set-n.Data)))/int64(workers)
}

// Fits returns an error with the figures and the remedies if a process, called who, has too
// little memory for a job. A memory of 0 is unknown.
func Fits(who string, need, memory int64) error {
	if memory == 0 || need <= memory {
		return nil
	}
	needs, has := host.BytesApart(need, memory)
	return fmt.Errorf("the job needs about %s of memory on %s, which has %s: take a smaller model, batch or input.resize, or give the process more (its container's limit, GOMEMLIMIT, or a larger machine)",
		needs, who, has)
}
