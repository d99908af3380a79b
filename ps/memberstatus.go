package ps

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc/status"

	"convoy/api"
	"convoy/keys"
	"convoy/ps/control"
	"convoy/ps/protocol"
	"convoy/ps/raftnode"
)

// Problems of a replica that `coordinator doctor` tells apart.
const (
	NoNATS         = "not connected to NATS"
	EarlierRelease = "has an earlier release: upgrade it"
)

// replicas asks all members how far they are with a job, and whether they are what the log says.
func (s *clusterStatus) replicas(ctx context.Context, members []raftnode.Member, running, leader string) []*api.ReplicaStatus {
	rows, answers := make([]*api.ReplicaStatus, len(members)), make([]*api.HeldResponse, len(members))
	var asked sync.WaitGroup
	for i, m := range members {
		rows[i] = &api.ReplicaStatus{Id: m.ID, Address: m.Address, RaftAddress: m.RaftAddress, Stage: stageJoining}
		if m.Voter {
			rows[i].Stage = stageVoter
		}
		asked.Go(func() {
			answer, err := s.members.ask(ctx, m, &api.HeldRequest{Job: running, Complete: !m.Voter})
			if rows[i].Problem = s.absence(m, answer, err, leader); rows[i].Problem == "" {
				answers[i] = answer
			}
		})
	}
	asked.Wait()
	for i, m := range members {
		if answers[i] != nil {
			describe(rows[i], m, answers[i], running)
			rows[i].Problem = cmp.Or(unreached(answers[i], answers), rows[i].Problem)
		}
	}
	return rows
}

// absence says why a member has not answered at its address as itself, "" if it has.
func (s *clusterStatus) absence(m raftnode.Member, answer *api.HeldResponse, err error, leader string) string {
	reason := status.Convert(err).Message()
	ifLost := "run `coordinator cluster remove " + m.ID + "`"
	if leader == "" { // only a leader can remove a member
		ifLost = "run `coordinator doctor` for the next step"
	}
	switch at := s.neighbours.heardOf(m.ID); {
	case at != "" && answer.GetReplica() != m.ID:
		return outOfReach(s.cfg.ID, at)
	case s.cfg.Raft.Announces && strings.Contains(reason, keys.ErrOtherAuthority.Error()): // gRPC keeps only the text
		return "has the key of another cluster: " + s.rejoinAdvice()
	case answer == nil:
		return fmt.Sprintf("does not answer (%s): start it, or if it is lost %s", reason, ifLost)
	case answer.Replica != m.ID:
		return fmt.Sprintf("is not at its address, where coordinator %s answers: %s; if it is lost, %s", answer.Replica, raftnode.MovedAdvice(s.cfg.Raft.Announces), ifLost)
	case err != nil:
		return "belongs to another cluster: " + s.rejoinAdvice()
	}
	return ""
}

// rejoinAdvice is for a member that has founded a cluster of its own.
func (s *clusterStatus) rejoinAdvice() string {
	const first = "it may have lost its folder and founded one; stop it, delete its data folder, and start it with "
	if s.cfg.Raft.Announces {
		return first + "the line from `coordinator token create --role coordinator`"
	}
	return first + "--join or --peers"
}

// unreached names the members that cannot reach one that runs, "" if all can.
func unreached(of *api.HeldResponse, all []*api.HeldResponse) string {
	var by []string
	for _, h := range all {
		if min(time.Duration(h.GetUnreachedMs()[of.Replica])*time.Millisecond, runningFor(of)) >= unreachedAfter {
			by = append(by, h.Replica)
		}
	}
	if by == nil {
		return ""
	}
	return outOfReach(strings.Join(by, " and "), of.GetSelf().GetAddress())
}

// describe completes the row of a member that has answered.
func describe(r *api.ReplicaStatus, m raftnode.Member, answer *api.HeldResponse, running string) {
	r.Reachable, r.Nats, r.Release, r.Page = true, answer.Nats, answer.Release, answer.Page
	if answer.Ready {
		r.Job, r.Step = running, answer.Step
	}
	switch {
	case protocol.MayHaveLostLog(answer):
		r.Stage = stageJoining
	case !answer.Nats:
		r.Problem = NoNATS
	case answer.LogVersion < control.Version:
		r.Problem = EarlierRelease
	case m.Voter:
	case !slices.ContainsFunc(answer.Members, func(a *api.Member) bool { return a.Id == m.ID }):
		r.Problem = fmt.Sprintf("waits to be added: `coordinator cluster add %s=%s/%s`", m.ID, m.Address, m.RaftAddress)
	case answer.Lacks != "":
		r.Problem = "lacks " + answer.Lacks
	default:
		r.Stage = stageReady
	}
	r.Problem = cmp.Or(r.Problem, answer.Problem)
}
