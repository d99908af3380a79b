package allocator

import (
	"fmt"
	"slices"
	"strings"

	"convoy/internal/system/host"
)

// waitReasons returns, by job ID, a message that says what each queued job and
// each active job without workers waits for. If no job at all has workers,
// active jobs get no message, because their own status gives a more precise
// reason.
func (a *allocation) waitReasons() map[string]string {
	all := map[string]string{}
	for _, j := range a.jobShares {
		waitsForOtherJobs := j.grantedWorkerCount == 0 && j.MaxUsefulWorkers > 0 && len(a.jobsGrantedWorkers) > 0
		if !j.Admitted || waitsForOtherJobs {
			all[j.ID] = a.waitReason(j)
		}
	}
	return all
}

func (a *allocation) waitReason(j *jobShare) string {
	if j.grantedWorkerCount > 0 {
		return "starting"
	}
	if eligible := a.countEligibleWorkers(j); eligible < j.MinWorkers {
		text := fmt.Sprintf("%s: it needs %d, and %d of %d can work on it", WaitingForWorkers, j.MinWorkers, eligible, len(a.Workers))
		if slices.ContainsFunc(a.Workers, func(w Worker) bool { return j.exceedsMemoryOf(&w) }) {
			text += fmt.Sprintf("; each needs %s of memory", host.Bytes(j.WorkerMemoryBytes))
		} else if j.MinWorkers > 1 {
			text += "; start more workers, or lower its workers.min or audit"
		}
		return text
	}
	if j.blockedByReplicaMemory {
		return fmt.Sprintf("waiting for %s of memory on the coordinators%s", host.Bytes(j.ReplicaMemoryBytes), a.workersInUseByText(j))
	}
	return WaitingForWorkers + a.workersInUseByText(j)
}

// WaitingForWorkers begins the wait reason of each job that lacks workers.
const WaitingForWorkers = "waiting for workers"

const workersInUseReasonText = ": in use by "

// IsWaitingForOtherJobs reports whether a wait reason from the allocator says that the job
// waits only because other jobs use the workers or the memory.
func IsWaitingForOtherJobs(waitReason string) bool {
	return strings.Contains(waitReason, workersInUseReasonText)
}

// workersInUseByText returns the end of the job j's wait reason, which names
// the jobs that have the workers instead of j. It returns "" if no job has
// workers.
func (a *allocation) workersInUseByText(j *jobShare) string {
	if len(a.jobsGrantedWorkers) == 0 {
		return ""
	}
	text := workersInUseReasonText + a.jobsGrantedWorkers[0].ID
	if n := len(a.jobsGrantedWorkers) - 1; n > 0 {
		text += fmt.Sprintf(" and %d more", n)
	}
	if a.jobsGrantedWorkers[len(a.jobsGrantedWorkers)-1].Priority > j.Priority {
		text += ", with a higher priority"
	}
	return text
}

// maxNextWaitingJobs limits the number of waiting jobs whose order the allocator
// predicts in Decision.NextWaitingJobIDs.
const maxNextWaitingJobs = 32

// predictNextWaitingJobs returns the IDs of the first waiting jobs, in the order in
// which they would get workers. It simulates granting one worker to each job in
// turn. That overwrites the granted worker counts of the fair-share groups, so
// it must be the last step of an allocation.
func (a *allocation) predictNextWaitingJobs() (front []string) {
	for _, j := range a.jobShares {
		j.takesNoMoreWorkers = j.grantedWorkerCount > 0 || j.MaxUsefulWorkers == 0
	}
	for j := a.nextJobToServe(); j != nil && len(front) < maxNextWaitingJobs; j = a.nextJobToServe() {
		front, j.takesNoMoreWorkers = append(front, j.ID), true
		j.ownerGroup.grantedWorkerCount++
		j.sweepGroup.grantedWorkerCount++
	}
	return front
}
