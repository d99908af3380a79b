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

// followRaft tells the loop of new members and of new leaders. It returns when ctx ends.
func (r *Replica) followRaft(ctx context.Context) {
	r.node.Follow(ctx, func() {
		if !slices.Equal(r.members.read(), r.members.Members()) {
			r.loop.post(r.refreshMembers)
		}
	}, func(now raftnode.Role) { r.loop.post(func() { r.setRole(now) }) })
}

// refreshMembers takes the newest list of members, also for the jobs. It runs in the loop.
func (r *Replica) refreshMembers() {
	if r.members.refresh() {
		r.notifier.note()
		r.jobs.membersChanged()
	}
}

// setRole takes a new leader. It runs in the loop.
func (r *Replica) setRole(now raftnode.Role) {
	begins := r.leadership.set(now)
	r.jobs.lead()
	if begins {
		r.loop.task(func(ctx context.Context) {
			r.nameCluster(ctx)
			r.membership.correctOwnAddress(ctx)
		})
	}
}

// nameCluster gives the cluster its identity, once. All its messages carry that, because
// another cluster may have the same name and NATS server.
func (r *Replica) nameCluster(ctx context.Context) {
	if r.control.UID() != "" {
		return
	}
	entry := &api.Entry{Body: &api.Entry_ClusterBegin{ClusterBegin: &api.ClusterBegin{Uid: lineage.New(), Version: control.Version}}}
	if err := r.leadership.Propose(ctx, entry); err != nil && ctx.Err() == nil {
		r.cfg.Log.Debug("the next leader names the cluster", zap.Error(err))
	}
}

// applied takes what an entry of the log has changed. Raft calls it. It blocks only while
// the loop's inbox is full.
func (r *Replica) applied(c control.Change) {
	if len(c.Rows) > 0 {
		r.ledgers.append(c.Jobs[0], c.Rows)
	}
	r.tendFiles(c)
	r.loop.post(func() {
		r.notifier.note()
		r.jobs.applied = max(r.jobs.applied, c.Index)
		if len(c.Rows) > 0 {
			r.jobs.committed(c.Jobs[0].Submit.Job, c.Rows)
		}
		for _, record := range c.Jobs {
			if text := turning(record); text != "" && r.leadership.role.Leading {
				r.journal.writeLine(record.Submit.Job, logs.Event("job changed phase", zap.String("phase", record.Phase.Name()), zap.Uint64("step", record.Committed)),
					&api.LogLine{Text: text, Ending: control.EndingOf(record)})
			}
		}
		r.jobs.follow()
	})
}

// receive takes a message from the bus.
func (r *Replica) receive(m bus.Message) {
	if m.From == r.cfg.ID && m.GetGradient() != nil { // a carrier within one process returns it
		m.Buffer.Release()
		r.messenger.refused(m.Reject(bus.Duplicate))
		return
	}
	r.loop.post(func() {
		defer m.Buffer.Release()
		earlier := m.Cluster == "" && r.control.Mixed() // that release does not name its cluster
		if err := m.CheckCluster(r.control.UID()); err != nil && !earlier {
			r.messenger.refused(m.Reject(err))
			r.takeForeign(m)
			return
		}
		if err := r.jobs.receive(m); err != nil {
			r.messenger.refused(m.Reject(err))
		}
	})
}

// takeForeign notes a message that is not from this cluster.
func (r *Replica) takeForeign(m bus.Message) {
	switch uid := r.UID(); {
	case r.control.UID() == "": // it will soon be known from which cluster it is
	case lineage.Continues(uid, m.Cluster): // this replica replays its log, or the sender has not heard of a recovery yet
	case m.Cluster != "":
		r.messenger.heardForeign()
	case m.GetHello() != nil:
		r.fleet.report(m.From, m.GetHello().GetIncarnation(), "it is of an earlier release: run the same release everywhere")
	}
}

// tick runs in the loop, see loop.run.
func (r *Replica) tick() (idle bool) {
	r.jobs.tick()
	r.leadership.handOverWithoutNATS()
	r.membership.promote(r.jobs)
	r.fleet.watch(r.jobs.handedOver)
	if r.leadership.role.Leading {
		r.fleet.logLost(r.jobs.logLost)
	}
	if r.notifier.unread || r.clusterStatus.activity.Load().stale() {
		r.clusterStatus.activity.Store(r.jobs.activity())
		r.notifier.publish()
	}
	idle = r.idle()
	r.node.Rest(idle)
	return idle
}

// idle reports whether nothing needs frequent ticks: no job, election, new member or upgrade.
// Each of these begins with a change that the notifier hears of.
func (r *Replica) idle() bool {
	if len(r.jobs.shells) > 0 || len(r.control.Active()) > 0 || r.control.Queued() > 0 || r.leadership.role.Leader == "" {
		return false
	}
	_, joining := r.members.byVote()
	return len(joining) == 0 && r.control.HasLogVersion(control.Version)
}
