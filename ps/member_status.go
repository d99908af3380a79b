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

// These texts appear as a replica's problem in the cluster status. They are
// exported so that `coordinator doctor` can recognise them.
const (
	ProblemNoNATS       = "not connected to NATS"
	ProblemOlderRelease = "has an earlier release: upgrade it"
)

// replicaStatuses queries all members concurrently, and returns one row of the
// cluster status for each. A row has the member's step in the job jobID, and
// any problem, such as no response or a wrong identity.
func (s *statusReporter) replicaStatuses(ctx context.Context, members []raftnode.Member, jobID, leaderID string) []*api.ReplicaStatus {
	rows, responses := make([]*api.ReplicaStatus, len(members)), make([]*api.HeldResponse, len(members))
	var asked sync.WaitGroup
	for i, m := range members {
		rows[i] = &api.ReplicaStatus{Id: m.ID, Address: m.Address, RaftAddress: m.RaftAddress, Stage: memberStageJoining}
		if m.Voter {
			rows[i].Stage = memberStageVoter
		}
		asked.Go(func() {
			resp, err := s.members.queryStatus(ctx, m, &api.HeldRequest{Job: jobID, Complete: !m.Voter})
			rows[i].Problem = s.noResponseReason(m, resp, err, leaderID)
			if rows[i].Problem == "" {
				responses[i] = resp
			}
		})
	}
	asked.Wait()
	for i, m := range members {
		lag := s.node.LagOf(m.ID)
		rows[i].LagSeconds, rows[i].MissingEntries = lag.Duration.Seconds(), lag.MissingEntries
		if responses[i] != nil {
			fillReplicaStatus(rows[i], m, responses[i], jobID)
			rows[i].Problem = cmp.Or(describeWhoCannotReach(responses[i], responses), rows[i].Problem, describeLag(m, lag))
		} else if lag.IsCatchingUp { // the log may leave no room on its link for the status call
			rows[i].Problem = describeLag(m, lag)
		}
	}
	return rows
}

// noResponseReason explains to the operator why the status call to the member m
// failed, or was answered by a different replica or cluster, and says what to
// do. It returns "" if the member itself answered.
func (s *statusReporter) noResponseReason(m raftnode.Member, resp *api.HeldResponse, err error, leaderID string) string {
	reason := status.Convert(err).Message()
	ifLost := "run `coordinator cluster remove " + m.ID + "`"
	// Without a Raft leader no member can be removed, so give different
	// advice.
	if leaderID == "" {
		ifLost = "run `coordinator doctor` for the next step"
	}
	switch at := s.peerMonitor.addressIfAliveButUnreachable(m.ID); {
	case at != "" && resp.GetReplica() != m.ID:
		return unreachablePeerMessage(s.cfg.ReplicaID, at)
	case s.cfg.Raft.MembersAnnounceAddresses && strings.Contains(reason, keys.ErrOtherAuthority.Error()):
		// Compare the error's text, because gRPC does not preserve the type of
		// a TLS error.
		return "has the key of another cluster: " + s.rejoinAdvice()
	case resp == nil && strings.Contains(reason, context.DeadlineExceeded.Error()):
		return "does not answer in time: check whether it is frozen, switched off or cut off, and if it is lost " + ifLost
	case resp == nil:
		return fmt.Sprintf("does not answer (%s): start it, or if it is lost %s", reason, ifLost)
	case resp.Replica != m.ID:
		return fmt.Sprintf("is not at its address, where coordinator %s answers: %s; if it is lost, %s", resp.Replica, raftnode.AddressChangeAdvice(s.cfg.Raft.MembersAnnounceAddresses), ifLost)
	case err != nil:
		return "belongs to another cluster: " + s.rejoinAdvice()
	}
	return ""
}

// rejoinAdvice tells the operator how to bring back a member that has
// bootstrapped a separate cluster, for example after losing its data folder.
func (s *statusReporter) rejoinAdvice() string {
	const first = "it may have lost its folder and founded one; stop it, delete its data folder, and start it with "
	if s.cfg.Raft.MembersAnnounceAddresses {
		return first + "the line from `coordinator token create --role coordinator`"
	}
	return first + "--join or --peers"
}

// describeWhoCannotReach returns a message that names the members that have
// failed to reach the running replica target for peerUnreachableTimeout. all
// has the members' status responses. The result is "" if every member reaches
// target.
func describeWhoCannotReach(target *api.HeldResponse, all []*api.HeldResponse) string {
	var by []string
	for _, h := range all {
		if min(time.Duration(h.GetUnreachedMs()[target.Replica])*time.Millisecond, peerUptime(target)) >= peerUnreachableTimeout {
			by = append(by, h.Replica)
		}
	}
	if by == nil {
		return ""
	}
	return unreachablePeerMessage(strings.Join(by, " and "), target.GetSelf().GetAddress())
}

// fillReplicaStatus fills the cluster status row r from the status response of
// the member m: its release, its step in the job jobID, its stage of joining,
// and any problem.
func fillReplicaStatus(r *api.ReplicaStatus, m raftnode.Member, resp *api.HeldResponse, jobID string) {
	r.Reachable, r.Nats, r.Release, r.Page = true, resp.Nats, resp.Release, resp.Page
	if resp.Ready {
		r.Job, r.Step = jobID, resp.Step
	}
	switch {
	case resp.IsTooOld():
		r.Problem = api.ReleaseTooOld
	case protocol.MayHaveLostLog(resp):
		r.Stage = memberStageJoining
	case !resp.Nats:
		r.Problem = ProblemNoNATS
	case resp.LogVersion < control.MaxLogVersion:
		r.Problem = ProblemOlderRelease
	case m.Voter:
	case !slices.ContainsFunc(resp.Members, func(a *api.Member) bool { return a.Id == m.ID }):
		r.Problem = fmt.Sprintf("waits to be added: `coordinator cluster add %s=%s/%s`", m.ID, m.Address, m.RaftAddress)
	case resp.Lacks != "":
		r.Problem = "lacks " + resp.Lacks
	default:
		r.Stage = memberStageReadyForPromotion
	}
	r.Problem = cmp.Or(r.Problem, resp.Problem)
}
