package protocol

import (
	"fmt"
	"slices"
	"time"

	"convoy/api"
	"convoy/internal/lists"
	"convoy/ps/health"
)

// This file decides whether a job kills its workers, typically by exhausting
// their memory. The leader cannot see why a worker died, so it separates the job
// from the machine by an experiment:
//
//  1. A machine whose worker has died twice at the job's current step does not
//     get that job again. The job waits for another machine.
//  2. That machine then gets no job at all for a while. If it crashes again
//     meanwhile, the machine is at fault, and its deaths do not count.
//  3. The job fails once no machine is left to try, and those that it has tried
//     have stayed up without it.
const (
	// deathsToBanMachine is how often a machine's worker may die at one step of a
	// job. One death could be a coincidence.
	deathsToBanMachine = 2
	// deathsToBanIndispensableMachine replaces deathsToBanMachine if the job cannot
	// run without the machine, as in a cluster with one worker. No second machine
	// can confirm the evidence then.
	deathsToBanIndispensableMachine = 6
	// minIncidentsWithoutRestarts is how many workers must die one after another at
	// one step for the job to fail, if no worker is restarted.
	minIncidentsWithoutRestarts = 3
	// maxIncidents ends the experiment in a large cluster: after that many
	// separate losses at one step, the job gets no further machines.
	maxIncidents = 8 * deathsToBanMachine
	// A banned machine is observed without a job for twice the lifetime of its last
	// process, within these limits. A machine that crashes by itself will probably
	// do so again in that time.
	minObservationTime = 10 * time.Second
	maxObservationTime = 25 * time.Second
)

// deathEvidence is what the workers' deaths at a job's current step say about the
// job.
type deathEvidence struct {
	// deaths are sorted by time.
	deaths []health.Death
	// incidents counts the deaths of workers that got the job after the previous
	// death. A power cut or a partition hits all current workers in one incident.
	incidents int
	// bannedWorkerIDs are the sorted IDs of the workers that must not get the job.
	bannedWorkerIDs []string
}

// weighDeaths updates the evidence against each job, and the list of the workers
// that are under observation.
func (d *Dispatcher) weighDeaths() {
	clear(d.observationTimeLeftByWorker)
	deathsByJob := d.health.DeathsByJob(d.out.Now)
	for id, w := range d.crashLoopWatchByJob {
		w.evidence = deathEvidence{deaths: lists.Where(deathsByJob[id], func(death health.Death) bool { return death.At >= w.blameSince })}
		if r := d.cfg.FSM.Job(id); len(w.evidence.deaths) > 0 && r != nil && !d.cfg.mutations.skipCrashLoopDetection {
			w.evidence.incidents = d.countIncidents(w.evidence.deaths)
			w.evidence.bannedWorkerIDs = d.banWorkers(r, w.evidence)
		}
	}
}

func (d *Dispatcher) countIncidents(deaths []health.Death) (n int) {
	var previous time.Duration
	for i, death := range deaths {
		if i == 0 || death.WorkingSince > previous+maxFreshHeartbeatAge || d.cfg.mutations.countEachSimultaneousLoss {
			n++
			previous = death.At
		}
	}
	return n
}

// banWorkers returns the sorted IDs of the workers that must not get a job, given
// the deaths at its current step. It puts their machines under observation.
func (d *Dispatcher) banWorkers(r *api.JobRecord, e deathEvidence) (banned []string) {
	limit := deathsToBanMachine
	if d.needsEveryMachine(r, e.deaths) && !d.cfg.mutations.banIndispensableMachineEarly {
		if d.hasUnharmedMachine(r, e.deaths) {
			// The job is probably sound, and a ban would only stop it for good.
			return nil
		}
		limit = deathsToBanIndispensableMachine
	}
	deathCountByWorker := map[string]int{}
	for _, death := range e.deaths {
		id := death.SuccessorID
		if deathCountByWorker[id]++; id == "" || deathCountByWorker[id] < limit {
			continue
		}
		banned = append(banned, id)
		observationTime := min(max(minObservationTime, 2*death.Lifetime), maxObservationTime)
		if left := observationTime - d.health.Uptime(id); left > d.observationTimeLeftByWorker[id] && !d.cfg.mutations.skipMachineObservation {
			d.observationTimeLeftByWorker[id] = left
		}
	}
	if e.incidents >= maxIncidents {
		for id, w := range d.workers {
			if isStillTrying := w.Job == r.Submit.Job && !d.isWorkerSilentFor(id, workerReplacementTimeout); !isStillTrying {
				banned = append(banned, id)
			}
		}
	}
	slices.Sort(banned)
	return slices.Compact(banned)
}

// needsEveryMachine reports whether a job could not run if one of the machines that
// suit it, or have died in it, were banned.
func (d *Dispatcher) needsEveryMachine(r *api.JobRecord, deaths []health.Death) bool {
	machines := lists.Set(d.suitableWorkers(r))
	for _, death := range deaths {
		if death.SuccessorID == "" {
			machines[death.WorkerID] = true
		}
	}
	return len(machines) <= describeJob(r, d.cfg.JobMachineOf(r.Submit.Job)).MinWorkers
}

// hasUnharmedMachine reports whether some machine that suits a job has had none of the deaths.
func (d *Dispatcher) hasUnharmedMachine(r *api.JobRecord, deaths []health.Death) bool {
	return slices.ContainsFunc(d.suitableWorkers(r), func(id string) bool {
		return !slices.ContainsFunc(deaths, func(death health.Death) bool { return death.SuccessorID == id || death.WorkerID == id })
	})
}

// failureReasonForDeaths returns the failure message for users if the evidence shows
// that a job kills its workers, and otherwise "".
func (d *Dispatcher) failureReasonForDeaths(r *api.JobRecord, w *crashLoopWatch) string {
	e := w.evidence
	killedAllInTurn := e.incidents >= minIncidentsWithoutRestarts && !d.hasUnharmedMachine(r, e.deaths)
	isSuspected := len(e.bannedWorkerIDs) > 0 || killedAllInTurn
	if !isSuspected || d.out.Now-d.busDisconnectedAt < minObservationTime || d.hasMachinesLeftToTry(r, e) {
		return ""
	}
	var names []string
	doing := "loading the job"
	for _, death := range e.deaths {
		if !slices.Contains(names, death.WorkerID) {
			names = append(names, death.WorkerID)
		}
		if !death.WhileLoading {
			doing = "computing it"
		}
	}
	return fmt.Sprintf("at step %d, workers died %d times in a row while %s (%s), and no other machine is left to try: the job probably needs more memory than they have. "+
		"See their logs and the system's. Then give them more memory and continue with `coordinator job resume %s`, or submit a smaller job%s",
		w.step, len(e.deaths), doing, formatTruncatedNameList(names), r.Submit.Job, checkpointAvailableNote(r, w.step))
}

// hasMachinesLeftToTry reports whether the experiment is still open: a machine has not
// been banned, or a banned machine may yet prove to be at fault. A worker that is silent
// counts until the dispatcher forgets it, because it may be restarting. A drained one
// counts only while the evidence rests on a single machine.
func (d *Dispatcher) hasMachinesLeftToTry(r *api.JobRecord, e deathEvidence) bool {
	for id := range d.workers {
		if len(e.bannedWorkerIDs) == 1 && d.drainOf(id) != nil {
			return true
		}
	}
	untried, unable := 0, d.excludedWorkers(r)
	for _, id := range d.suitableWorkers(r) {
		switch {
		case slices.Contains(unable, id) || d.health.IsCrashLooping(d.out.Now, id):
		case !containsSorted(e.bannedWorkerIDs, id):
			untried++
		case d.observationTimeLeftByWorker[id] > 0:
			return true
		}
	}
	return untried >= describeJob(r, d.cfg.JobMachineOf(r.Submit.Job)).MinWorkers && !d.cfg.mutations.failWithoutTryingOtherMachines
}
