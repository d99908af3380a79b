package protocol

import (
	"cmp"
	"fmt"
	"slices"

	"go.uber.org/zap"

	"convoy/api"
	"convoy/internal/system/logs"
	"convoy/ps/health"
)

// This file decides which workers the allocator may hand out. It combines the
// machines' health records with the operators' drains.

// LogWorkerEvent is an action of the Dispatcher that writes a line about a worker
// to the process's log, and its text to the log of the job, if Job is not "".
type LogWorkerEvent struct {
	Job  string
	Line logs.Line
	Text string
}

// availability says whether the allocator may hand out a worker.
type availability int

const (
	// available workers are divided among the jobs. That includes a backed-off
	// worker, which the allocator gives only to a job that has no alternative.
	available availability = iota
	// uncounted workers stay with their jobs, but do not count towards the jobs'
	// shares. They are silent or stalled, and may yet continue.
	uncounted
	// withheld workers get no job.
	withheld
)

func (d *Dispatcher) availabilityOf(workerID string) availability {
	_, isStalled := d.jobMachineByWorker[workerID].stallOf(workerID)
	_, isFinishingStep := d.lastStepByDrainingWorker[workerID]
	switch {
	case d.drainOf(workerID) != nil && !isFinishingStep,
		d.health.IsReplaced(workerID), d.health.IsUnidentified(workerID), d.observationTimeLeftByWorker[workerID] > 0:
		return withheld
	case d.isWorkerSilentFor(workerID, workerReplacementTimeout) && !d.cfg.mutations.countSilentWorkersInJobShare,
		isStalled && !d.cfg.mutations.countStalledWorkersInJobShare:
		return uncounted
	}
	return available
}

// MachineName returns the name of the machine of the worker with the given ID and heartbeat.
func MachineName(workerID string, h *api.Hello) string { return cmp.Or(h.GetMachine(), workerID) }

// nameInDrains returns the name under which operators drain a live worker.
func (d *Dispatcher) nameInDrains(workerID string) string {
	h := d.workers[workerID].Heartbeat
	return d.cfg.FSM.NameInDrains(MachineName(workerID, h), h.FormerMachine)
}

func (d *Dispatcher) drainOf(workerID string) *api.Drain {
	return d.cfg.FSM.DrainOf(d.nameInDrains(workerID))
}

// updateDrainingWorkers lets each newly drained worker finish the step in which it
// has a share, so that the job repeats no work.
func (d *Dispatcher) updateDrainingWorkers() {
	before := d.lastStepByDrainingWorker
	d.lastStepByDrainingWorker = map[string]int{}
	for id := range d.workers {
		if d.drainOf(id) == nil {
			continue
		}
		m := d.jobMachineByWorker[id]
		if !m.awaitsShareOf(id) {
			continue
		}
		if step, known := before[id]; !known || step == m.trainState.Step() {
			d.lastStepByDrainingWorker[id] = m.trainState.Step()
		}
	}
}

// clearRecordsAfterMaintenance clears the health records of the machines that are drained, or
// that an operator has just returned to service. Maintenance involves restarts, and should
// have cured the machine.
func (d *Dispatcher) clearRecordsAfterMaintenance() {
	before := d.drainTurnByMachine
	d.drainTurnByMachine = map[string]uint64{}
	for id := range d.workers {
		machine := d.nameInDrains(id)
		d.drainTurnByMachine[machine] = d.cfg.FSM.DrainTurn(machine)
		turn, known := before[machine]
		if hasNewCommand := known && turn != d.drainTurnByMachine[machine]; hasNewCommand || d.drainOf(id) != nil {
			d.health.ClearFaults(id)
		}
	}
}

// hasDrainingWorkerFinished reports whether the last step of a drained worker has
// ended, so that the worker must leave before it gets far with the next one.
func (d *Dispatcher) hasDrainingWorkerFinished() bool {
	for id, step := range d.lastStepByDrainingWorker {
		if m := d.jobMachineByWorker[id]; m == nil || m.trainState.Step() != step {
			return true
		}
	}
	return false
}

// logDrainedWorker tells a worker's job why the worker leaves, if its machine is drained.
func (d *Dispatcher) logDrainedWorker(workerID string) {
	if d.drainOf(workerID) != nil {
		d.out.Add(LogWorkerEvent{d.JobOf(workerID), logs.Event("worker drained", zap.String("worker", workerID)), workerID + " leaves the job, because its machine is drained"})
	}
}

// awaitsShareOf reports whether this replica leads the job, and the current step
// expects results from the given worker. m may be nil.
func (m *Machine) awaitsShareOf(workerID string) bool {
	if !m.considersWorkerAlive(workerID) || !m.isAwaitingWorkerResults() {
		return false
	}
	_, isStalled := m.stallOf(workerID)
	return !isStalled && m.leader.scheduler.plan.assignment.BlocksOf(workerID) != nil
}

// needsWorkers reports whether a job runs on this replica, and can advance as soon as
// its workers deliver.
func (d *Dispatcher) needsWorkers(job string) bool {
	m := d.cfg.JobMachineOf(job)
	return m != nil && m.jobRecord.Ending == nil && d.role != roleLeaderless
}

// recordHangs takes the workers that hang away from their jobs, and records the
// faults of their machines.
func (d *Dispatcher) recordHangs() {
	for id := range sortedKeys(d.jobMachineByWorker) {
		if stall, _ := d.jobMachineByWorker[id].stallOf(id); stall.hangs() {
			d.health.RecordHang(d.out.Now, id)
			d.cfg.Profiles.forgetSpeed(id)
			d.assignWorker(id, nil)
		}
	}
}

// logNewBackoffs reports the machines whose back-off has just begun, if this replica
// is the leader.
func (d *Dispatcher) logNewBackoffs() {
	for _, b := range d.health.TakeNewBackoffs() {
		if d.role == roleLeader {
			text := fmt.Sprintf("%s is backed off for %.0fs: it %s", b.WorkerID, b.Status.RetrySeconds, b.Status.Reason)
			d.out.Add(LogWorkerEvent{b.Job, logs.Event("worker backed off", zap.String("worker", b.WorkerID)), text})
		}
	}
}

// WorkerHealth describes the faults of a worker's machine to users. It returns nil
// if the machine is healthy.
func (d *Dispatcher) WorkerHealth(workerID string) *api.WorkerHealth {
	if stall, _ := d.jobMachineByWorker[workerID].stallOf(workerID); stall.isAbnormal {
		return &api.WorkerHealth{State: health.StateHung, Cause: health.CauseHang, Reason: stall.String()}
	}
	status := d.health.Status(d.out.Now, workerID)
	switch left := d.observationTimeLeftByWorker[workerID].Seconds(); {
	case status == nil || status.State == health.StateHung:
	case left > status.RetrySeconds:
		status.State, status.RetrySeconds = health.StateBackedOff, left
	case d.jobMachineByWorker[workerID] != nil: // Its job has no other worker.
		status.State, status.RetrySeconds = health.StateOnTrial, 0
	}
	return status
}

// OutOfServiceNote returns a suffix for the status of a job that waits for workers.
// It names the workers that are out of service or are kept from this job, or is "" if
// there are none.
func (d *Dispatcher) OutOfServiceNote(job string) (note string) {
	var tooOld, drained, hung, backedOff, banned []string
	for id, w := range d.workers {
		switch {
		case d.health.IsReplaced(id):
		case w.tooOld:
			tooOld = append(tooOld, id)
		case d.drainOf(id) != nil:
			drained = append(drained, d.nameInDrains(id))
		case containsSorted(d.bannedWorkers(job), id):
			banned = append(banned, id)
		case d.WorkerHealth(id).GetState() == health.StateHung:
			hung = append(hung, id)
		case d.WorkerHealth(id).GetState() == health.StateBackedOff:
			backedOff = append(backedOff, id)
		}
	}
	add := func(condition string, names []string) {
		if slices.Sort(names); len(names) > 0 {
			note += fmt.Sprintf("; %s: %s", condition, formatTruncatedNameList(slices.Compact(names)))
		}
	}
	add("too old, start with the new program", tooOld)
	add("drained", drained)
	add("hung", hung)
	add("backed off after repeated faults", backedOff)
	add("left out because their workers died at this step", banned)
	return note
}
