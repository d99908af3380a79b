package ps

import (
	"context"
	"slices"

	"go.uber.org/zap"

	"convoy/api"
	"convoy/internal/cluster/bus"
	"convoy/internal/cluster/rpc"
	"convoy/internal/system/logs"
	"convoy/ps/control"
	"convoy/ps/raftnode"
)

// This file routes events to the replica's components: changes of the Raft
// membership and leader, applied log entries, bus messages and timer ticks.

// watchLeaderAndMembers posts each change of the Raft membership or leader to the event
// loop. It returns when ctx ends.
func (r *Replica) watchLeaderAndMembers(ctx context.Context) {
	r.node.WatchLeadership(ctx, func() {
		if !slices.Equal(r.memberList.readFromRaft(), r.memberList.Members()) {
			r.loop.post(r.refreshMembers)
		}
	}, func(now raftnode.LeadershipState) { r.loop.post(func() { r.handleRoleChange(now) }) })
}

// refreshMembers reloads the member list from Raft. If the list has changed, it
// passes the list to the jobs' state machines, which compute their quorum from
// it. It runs on the event loop.
func (r *Replica) refreshMembers() {
	if r.memberList.refresh() {
		r.changeNotifier.markChanged()
		r.jobs.handleMembersChanged()
	}
}

// handleRoleChange records a change of the Raft leader or term, and tells the
// jobs' state machines. If this replica has become the leader, it also proposes
// a cluster UID if there is none, and corrects its own address in the Raft
// configuration. It runs on the event loop.
func (r *Replica) handleRoleChange(role raftnode.LeadershipState) {
	becameLeader := r.leadership.setRole(role)
	r.jobs.handleRoleChange()
	if becameLeader {
		r.loop.goTask(func(ctx context.Context) {
			r.proposeClusterUID(ctx)
			r.membershipManager.updateOwnAddress(ctx)
		})
	}
}

// proposeClusterUID proposes a random unique ID for the cluster to the Raft
// log, unless the cluster already has one. Every bus message carries that ID,
// because another cluster may use the same name and NATS server.
func (r *Replica) proposeClusterUID(ctx context.Context) {
	if r.control.ClusterUID() != "" {
		return
	}
	entry := &api.Entry{Body: &api.Entry_ClusterBegin{ClusterBegin: &api.ClusterBegin{Uid: rpc.NewClusterID(), Version: control.MaxLogVersion}}}
	if err := r.leadership.Propose(ctx, entry); err != nil && ctx.Err() == nil {
		r.cfg.Log.Debug("the next leader names the cluster", zap.Error(err))
	}
}

// handleAppliedEntry reacts to a log entry that the FSM has applied: it queues
// the newly committed ledger rows for writing, and updates the job drivers on
// the event loop. It runs on Raft's FSM goroutine, and blocks only while the
// event loop's inbox or the ledger queue is full.
func (r *Replica) handleAppliedEntry(c control.Change) {
	if len(c.CommittedLedgerRows) > 0 {
		r.ledgers.appendRows(c.UpdatedJobs[0], c.CommittedLedgerRows)
	}
	r.scheduleFileMaintenance(c)
	r.loop.post(func() {
		r.changeNotifier.markChanged()
		r.jobs.appliedRaftIndex = max(r.jobs.appliedRaftIndex, c.RaftIndex)
		if len(c.CommittedLedgerRows) > 0 {
			r.jobs.updateTimeLeft(c.UpdatedJobs[0].Submit.Job, c.CommittedLedgerRows)
		}
		for _, record := range c.UpdatedJobs {
			if text := jobPhaseChangeLogText(record); text != "" && r.leadership.role.IsLeader {
				r.jobLog.writeLine(record.Submit.Job, logs.Event("job changed phase", zap.String("phase", record.Phase.Name()), zap.Uint64("step", record.Committed)),
					&api.LogLine{Text: text, Ending: control.TerminalStatusOf(record)})
			}
		}
		r.jobs.reconcileDrivers()
	})
}

// handleMessage receives a message from the bus or from a worker's direct
// connection. On the event loop, it checks that the message belongs to this
// cluster, and routes the message to its job.
func (r *Replica) handleMessage(m bus.Message) {
	// An in-process transport echoes this replica's own gradient messages
	// back to it. Drop those.
	if m.From == r.cfg.ReplicaID && m.GetGradient() != nil {
		m.Buffer.Release()
		r.messenger.countRejectedMessage(m.NewRejection(bus.DuplicateOrUnneeded))
		return
	}
	r.loop.post(func() {
		defer m.Buffer.Release()
		// The release with log version 1 puts no cluster UID into its messages,
		// so accept those during a rolling upgrade.
		fromOlderRelease := m.Cluster == "" && r.control.AllowsLogVersion1Peers()
		if err := m.CheckClusterID(r.control.ClusterUID()); err != nil && !fromOlderRelease {
			r.messenger.countRejectedMessage(m.NewRejection(err))
			r.handleClusterUIDMismatch(m)
			return
		}
		if err := r.jobs.routeMessage(m); err != nil {
			r.messenger.countRejectedMessage(m.NewRejection(err))
		}
	})
}

// handleClusterUIDMismatch diagnoses a message that was rejected because it lacks
// this cluster's UID. It warns of another cluster with the same name, or
// records that the sending worker runs an older release.
func (r *Replica) handleClusterUIDMismatch(m bus.Message) {
	switch uid := r.ClusterUID(); {
	// This replica has not applied the log entry with the cluster's UID
	// yet, so it cannot judge the message.
	case r.control.ClusterUID() == "":
	// The message is from this cluster. Either this replica is still
	// replaying its Raft log, or the sender has not yet learned the new UID
	// after a disaster recovery.
	case rpc.IsSameOrLaterGeneration(uid, m.Cluster):
	case m.Cluster != "":
		r.messenger.recordClusterNameClash()
	case m.GetHello() != nil:
		r.registry.recordProblem(m.From, m.GetHello().GetIncarnation(), "it is of an earlier release: run the same release everywhere")
	}
}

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
// queued job, no election, no joining replica and no pending upgrade of the log
// version. Each of those begins with a call of changeNotifier.markChanged,
// which triggers a tick immediately.
func (r *Replica) isIdle() bool {
	hasJobs := len(r.jobs.driversByJob) > 0 || len(r.control.ActiveJobs()) > 0 || r.control.QueueLen() > 0
	if hasJobs || r.leadership.role.LeaderID == "" {
		return false
	}
	_, joining := r.memberList.votersAndJoining()
	return len(joining) == 0 && r.control.LogVersionAtLeast(control.MaxLogVersion)
}
