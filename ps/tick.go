package ps

// tick does the replica's periodic work on the event loop: it advances the
// jobs' timers, checks NATS, joining replicas and worker liveness, and
// publishes the jobs' progress. It reports whether the replica is idle, in
// which case the event loop ticks less often.
func (r *Replica) tick() (idle bool) {
	r.jobs.tick()
	r.leadership.transferIfNATSLost()
	r.membershipManager.pollJoiningReplicas(r.jobs)
	r.registry.detectLostWorkers(r.jobs.describeReassignment)
	if r.leadership.role.IsLeader {
		r.registry.logNewlyLostWorkers(r.jobs.logLostWorker)
	}
	if r.changeNotifier.changePending || r.statusReporter.latestProgress.Load().isStale() {
		r.statusReporter.latestProgress.Store(r.jobs.snapshotProgress())
		r.changeNotifier.wakeWaiters()
	}
	idle = r.isIdle()
	r.node.SetIdle(idle)
	return idle
}

// isIdle reports whether the event loop may tick slowly: there is no active or
// queued job, no election and no joining replica. Each of those begins with a
// call of changeNotifier.markChanged, which triggers a tick immediately.
func (r *Replica) isIdle() bool {
	hasJobs := len(r.jobs.driversByJob) > 0 || len(r.control.ActiveJobs()) > 0 || r.control.QueueLen() > 0
	if hasJobs || r.leadership.role.LeaderID == "" {
		return false
	}
	_, joining := r.memberList.votersAndJoining()
	return len(joining) == 0
}
