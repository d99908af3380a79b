package ps

import (
	"context"
	"time"

	"convoy/api"
	"convoy/ps/protocol"
)

// memoryPollState is the state of the periodic poll that asks the other
// replicas for their memory limits. Only the event loop may access it.
type memoryPollState struct {
	inFlight   bool
	lastPollAt time.Time
	// memoryLimitBytesByMember has the last reported memory limit of each other
	// replica, by replica ID. 0 means unknown.
	memoryLimitBytesByMember map[string]int64
}

// memoryPollInterval is the time between two polls of the other replicas'
// memory limits. They change rarely, so the poll can be slow.
const memoryPollInterval = 10 * time.Second

// pollMemoryLimits runs at each tick, and periodically asks the other replicas
// for their memory limits. Followers poll too, because they may become the
// leader at any moment and then need the limits.
func (j *jobManager) pollMemoryLimits() {
	if j.memoryPoll.inFlight || j.leadership.role.LeaderID == "" || time.Since(j.memoryPoll.lastPollAt) < memoryPollInterval {
		return
	}
	j.memoryPoll.inFlight = true
	members, before := j.members.others(), j.memoryPoll.memoryLimitBytesByMember
	j.loop.goTask(func(ctx context.Context) {
		responses, memory := j.members.queryStatuses(ctx, members, &api.HeldRequest{}), map[string]int64{}
		for i, m := range members {
			memory[m.ID] = before[m.ID]
			if responses[i] != nil {
				memory[m.ID] = int64(responses[i].Memory)
			}
		}
		j.loop.post(func() {
			j.memoryPoll = memoryPollState{lastPollAt: time.Now(), memoryLimitBytesByMember: memory}
			j.updateTotalJobMemoryBudget(memory)
		})
	})
}

// updateTotalJobMemoryBudget tells the dispatcher how much memory the active jobs may
// use in total. Every replica keeps the state of every active job, so the
// replica with the smallest known memory limit determines that amount.
func (j *jobManager) updateTotalJobMemoryBudget(memoryBytesByMember map[string]int64) {
	minBytes := j.cfg.MemoryLimitBytes
	for _, m := range memoryBytesByMember {
		if m > 0 && (minBytes == 0 || m < minBytes) {
			minBytes = m
		}
	}
	// Jobs get four fifths of the available memory. The rest is headroom
	// for the garbage collector and for the FSM's job records.
	if minBytes > 0 {
		j.stepDispatcher(protocol.ReplicaMemoryLimitChanged{Bytes: max(1, (minBytes-j.cfg.BaselineMemoryBytes)/5*4)})
	}
}
