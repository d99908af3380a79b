package allocator

import (
	"fmt"
	"slices"
	"strings"

	"convoy/internal/system/host"
)

// waitReasons says what each job without workers waits for. If no job has any, the active ones know
// more about it themselves.
func (a *allocation) waitReasons() map[string]string {
	all := map[string]string{}
	for _, j := range a.jobShares {
		if !j.Active || j.grantedWorkers == 0 && j.UsefulWorkers > 0 && len(a.scheduledJobs) > 0 {
			all[j.ID] = a.waitReason(j)
		}
	}
	return all
}

func (a *allocation) waitReason(j *jobShare) string {
	if j.grantedWorkers > 0 {
		return "starting"
	}
	if eligible := a.countEligibleWorkers(j); eligible < j.MinWorkers {
		text := fmt.Sprintf("waiting for workers: it needs %d, and %d of %d can work on it", j.MinWorkers, eligible, len(a.Workers))
		if slices.ContainsFunc(a.Workers, func(w Worker) bool { return j.exceedsMemoryOf(&w) }) {
			text += fmt.Sprintf("; each needs %s of memory", host.Bytes(j.WorkerMemory))
		}
		return text
	}
	if j.blockedByMemory {
		return fmt.Sprintf("waiting for %s of memory on the coordinators%s", host.Bytes(j.Memory), a.describeScheduledJobs(j))
	}
	return "waiting for workers" + a.describeScheduledJobs(j)
}

const inUseByPhrase = ": in use by "

// Displaced reports whether a job with this reason to wait only waits for other jobs.
func Displaced(waitReason string) bool { return strings.Contains(waitReason, inUseByPhrase) }

// describeScheduledJobs names the jobs that run in place of j.
func (a *allocation) describeScheduledJobs(j *jobShare) string {
	if len(a.scheduledJobs) == 0 {
		return ""
	}
	text := inUseByPhrase + a.scheduledJobs[0].ID
	if n := len(a.scheduledJobs) - 1; n > 0 {
		text += fmt.Sprintf(" and %d more", n)
	}
	if a.scheduledJobs[len(a.scheduledJobs)-1].Priority > j.Priority {
		text += ", with a higher priority"
	}
	return text
}

const maxQueueFrontJobs = 32 // jobs in Decision.QueueFront

// predictQueueFront gives an imagined worker to one waiting job after the other. That spoils the shares,
// so it comes last.
func (a *allocation) predictQueueFront() (front []string) {
	for _, j := range a.jobShares {
		j.takesNoMoreWorkers = j.grantedWorkers > 0 || j.UsefulWorkers == 0
	}
	for j := a.nextJobToServe(); j != nil && len(front) < maxQueueFrontJobs; j = a.nextJobToServe() {
		front, j.takesNoMoreWorkers = append(front, j.ID), true
		j.ownerGroup.grantedWorkers++
		j.sweepGroup.grantedWorkers++
	}
	return front
}
