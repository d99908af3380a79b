package ps

import (
	"context"
	"slices"

	"go.uber.org/zap"

	"convoy/api"
	"convoy/cluster/bus"
	"convoy/cluster/lineage"
	"convoy/internal/system/logs"
	"convoy/ps/control"
	"convoy/ps/raftnode"
)

// The functions below dispatch events to the replica's parts: new members and leaders,
// log entries, messages and ticks.

// watchRaft tells the loop of new members and of new leaders. It returns when ctx ends.
func (r *Replica) watchRaft(ctx context.Context) {
	r.node.Follow(ctx, func() {
		if !slices.Equal(r.memberList.readFromRaft(), r.memberList.Members()) {
			r.loop.post(r.refreshMembers)
		}
	}, func(now raftnode.Role) { r.loop.post(func() { r.handleRoleChange(now) }) })
}

// refreshMembers takes the newest list of members, also for the jobs. It runs in the loop.
func (r *Replica) refreshMembers() {
	if r.memberList.refresh() {
		r.changeNotifier.markChanged()
		r.jobs.handleMembersChanged()
	}
}

// handleRoleChange takes a new leader. It runs in the loop.
func (r *Replica) handleRoleChange(role raftnode.Role) {
	becameLeader := r.leadership.setRole(role)
	r.jobs.handleRoleChange()
	if becameLeader {
		r.loop.goTask(func(ctx context.Context) {
			r.proposeClusterUID(ctx)
			r.membershipManager.updateOwnAddress(ctx)
		})
	}
}

// proposeClusterUID gives the cluster its identity, once. All its messages carry that, because
// another cluster may have the same name and NATS server.
func (r *Replica) proposeClusterUID(ctx context.Context) {
	if r.control.UID() != "" {
		return
	}
	entry := &api.Entry{Body: &api.Entry_ClusterBegin{ClusterBegin: &api.ClusterBegin{Uid: lineage.New(), Version: control.Version}}}
	if err := r.leadership.Propose(ctx, entry); err != nil && ctx.Err() == nil {
		r.cfg.Log.Debug("the next leader names the cluster", zap.Error(err))
	}
}

// handleAppliedEntry takes what an entry of the log has changed. Raft calls it. It blocks only while
// the loop's inbox is full.
func (r *Replica) handleAppliedEntry(c control.Change) {
	if len(c.Rows) > 0 {
		r.ledgers.appendRows(c.Jobs[0], c.Rows)
	}
	r.scheduleFileMaintenance(c)
	r.loop.post(func() {
		r.changeNotifier.markChanged()
		r.jobs.appliedIndex = max(r.jobs.appliedIndex, c.RaftIndex)
		if len(c.Rows) > 0 {
			r.jobs.updateTimeLeft(c.Jobs[0].Submit.Job, c.Rows)
		}
		for _, record := range c.Jobs {
			if text := phaseChangeMessage(record); text != "" && r.leadership.role.Leading {
				r.jobLog.writeLine(record.Submit.Job, logs.Event("job changed phase", zap.String("phase", record.Phase.Name()), zap.Uint64("step", record.Committed)),
					&api.LogLine{Text: text, Ending: control.EndingOf(record)})
			}
		}
		r.jobs.reconcileDrivers()
	})
}

// handleMessage takes a message from the bus.
func (r *Replica) handleMessage(m bus.Message) {
	if m.From == r.cfg.ID && m.GetGradient() != nil { // a carrier within one process returns it
		m.Buffer.Release()
		r.messenger.countRejection(m.Reject(bus.Duplicate))
		return
	}
	r.loop.post(func() {
		defer m.Buffer.Release()
		fromOlderRelease := m.Cluster == "" && r.control.AllowsVersion1Peers() // that release does not name its cluster
		if err := m.CheckCluster(r.control.UID()); err != nil && !fromOlderRelease {
			r.messenger.countRejection(m.Reject(err))
			r.handleForeignMessage(m)
			return
		}
		if err := r.jobs.routeMessage(m); err != nil {
			r.messenger.countRejection(m.Reject(err))
		}
	})
}

// handleForeignMessage notes a message that is not from this cluster.
func (r *Replica) handleForeignMessage(m bus.Message) {
	switch uid := r.UID(); {
	case r.control.UID() == "": // it will soon be known from which cluster it is
	case lineage.Continues(uid, m.Cluster): // this replica replays its log, or the sender has not heard of a recovery yet
	case m.Cluster != "":
		r.messenger.handleForeignCluster()
	case m.GetHello() != nil:
		r.registry.recordProblem(m.From, m.GetHello().GetIncarnation(), "it is of an earlier release: run the same release everywhere")
	}
}

// tick runs in the loop, see eventLoop.run.
func (r *Replica) tick() (idle bool) {
	r.jobs.tick()
	r.leadership.transferIfNATSLost()
	r.membershipManager.pollJoiningReplicas(r.jobs)
	r.registry.detectLostWorkers(r.jobs.describeReassignment)
	if r.leadership.role.Leading {
		r.registry.logNewlyLostWorkers(r.jobs.logLostWorker)
	}
	if r.changeNotifier.changePending || r.statusReporter.latestProgress.Load().isStale() {
		r.statusReporter.latestProgress.Store(r.jobs.snapshotProgress())
		r.changeNotifier.wakeWaiters()
	}
	idle = r.isIdle()
	r.node.Rest(idle)
	return idle
}

// isIdle reports whether nothing needs frequent ticks: no job, election, new member or upgrade.
// Each of these begins with a change that the notifier hears of.
func (r *Replica) isIdle() bool {
	hasJobs := len(r.jobs.drivers) > 0 || len(r.control.Active()) > 0 || r.control.QueueLen() > 0
	if hasJobs || r.leadership.role.Leader == "" {
		return false
	}
	_, joining := r.memberList.votersAndJoining()
	return len(joining) == 0 && r.control.HasLogVersion(control.Version)
}
