package ps

import (
	"context"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"convoy/api"
	"convoy/ps/control"
	"convoy/ps/protocol"
)

// survey asks the members for their memory and their version of the log.
type survey struct {
	asking bool
	at     time.Time
	memory map[string]int64 // bytes, by member
}

const (
	surveyEvery  = 10 * time.Second
	upgradeEvery = 300 * time.Millisecond // while the log has an older version
	upgradeLimit = 2 * time.Second        // an entry waits for the version that it needs
)

// notUpgraded says why the log has an older version.
const notUpgraded = "a coordinator has an earlier release or has not answered since the upgrade: upgrade and start it, or remove it"

// surveyMembers runs at each tick. Followers ask too, since they may lead at any moment.
func (j *jobs) surveyMembers() {
	role, every := j.leadership.role, surveyEvery
	upgrades := role.Leading && !j.control.HasLogVersion(control.Version)
	if upgrades {
		every = upgradeEvery
	}
	if j.survey.asking || role.Leader == "" || time.Since(j.survey.at) < every {
		return
	}
	j.survey.asking = true
	members, before := j.members.others(), j.survey.memory
	j.loop.task(func(ctx context.Context) {
		answers, memory := j.members.askAll(ctx, members, &api.HeldRequest{}), map[string]int64{}
		for i, m := range members {
			memory[m.ID] = before[m.ID]
			if answers[i] != nil {
				memory[m.ID] = int64(answers[i].Memory)
			}
		}
		if upgrades && !slices.ContainsFunc(answers, func(a *api.HeldResponse) bool { return a.GetLogVersion() < control.Version }) {
			upgrade := &api.Entry_ClusterUpgrade{ClusterUpgrade: &api.ClusterUpgrade{Version: control.Version}}
			_ = j.propose(ctx, &api.Entry{Body: upgrade}) // the next survey tries again
		}
		j.loop.post(func() {
			j.survey = survey{at: time.Now(), memory: memory}
			j.setRoom(memory)
		})
	})
}

// setRoom tells the dispatcher what the smallest coordinator has for jobs.
func (j *jobs) setRoom(others map[string]int64) {
	least := j.cfg.Memory
	for _, m := range others {
		if m > 0 && (least == 0 || m < least) {
			least = m
		}
	}
	if least > 0 { // a fifth is left for garbage and the records of jobs
		j.dispatch(protocol.ReplicaMemoryChanged{Bytes: max(1, (least-j.cfg.IdleMemory)/5*4)})
	}
}

// awaitVersion returns nil once the log has the version that an entry needs.
func (l *leadership) awaitVersion(ctx context.Context, e *api.Entry) error {
	submits, alone := e.GetJobSubmit() != nil || e.GetSweepPart() != nil, len(l.members.others()) == 0
	needs := control.Needs(e)
	if needs < 3 && submits && (alone || l.control.UID() == "") {
		_ = l.awaitUpgrade(ctx, 3) // it is about to come; without it the job only lacks metrics and cards
	}
	// A member of an earlier release skips the steps of a recipe that it cannot read.
	if e.GetJobSubmit() != nil && l.control.Mixed() && !alone {
		needs = max(needs, 2)
	}
	return l.awaitUpgrade(ctx, needs)
}

// awaitUpgrade returns nil once the log has a version.
func (l *leadership) awaitUpgrade(ctx context.Context, version uint32) error {
	if l.control.HasLogVersion(version) {
		return nil
	}
	limit := time.After(upgradeLimit)
	for {
		changed := l.notifier.Changed()
		if l.control.HasLogVersion(version) {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		case <-limit:
			return status.Error(codes.FailedPrecondition, "the cluster cannot do this yet: "+notUpgraded)
		}
	}
}
