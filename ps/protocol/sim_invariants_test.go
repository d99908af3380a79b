package protocol

import (
	"bytes"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"convoy/api"
	"convoy/internal/cluster/bus"
	"convoy/internal/cluster/state"
)

// invariants are checked throughout every simulated run:
//
//	I1  each step of a job has one accepted commit
//	I2  all replicas have the same digest at (R, t)
//	I3  a majority of voters held a committed step when it was proposed
//	I4  while a majority keeps its memory, it holds every committed step; else the step
//	    can be computed again
//	I5  each example is used once an epoch
//	I6  once faults are repaired there is progress, after at most one repeated step
//	I7  the final digest is that of the run without faults
//	I8  the best state's checkpoint is recorded, unless a majority passed over it or lost files
//	I9  a worker has one job, and the active jobs fit into memory
//	I10 only jobs that have ended are deleted, and trials only after their sweep
//	I11 a job that is cancelled, or fails for its workers, saves its last step unless its time is over
//	I12 no committed entry is lost or replaced, and so no accepted job
//
// The memory of every machine is bounded too.
type invariants struct {
	sim        *simulation
	violations []string // those that did not hold

	log         []simEntry // committed by any leader
	term        uint64     // of the newest leader that has committed
	lostDisks   int
	overwritten int           // entries of a minority that were lost
	redone      int           // steps computed again after their gradient was published
	lostBest    bool          // the job ended without its best checkpoint
	looks       int           // at the memory of machines
	movedAt     time.Duration // of the last progress
	longest     time.Duration // time without progress and faults
}

// stall is how long a whole cluster may make no progress: an election with split votes,
// and what was under way before and after it.
const stall = 8 * time.Second

// state is I2. It is checked after every event of a replica; the large layer of toyjob.Wide
// once for each state.
func (v *invariants) state(r *simDriver) {
	k := r.machine.TrainState()
	if k == nil {
		return
	}
	if k.Step() >= len(r.job.truth) {
		v.sim.violated("I7: %s holds state %d, after the job's end", r.id, k.Step())
		return
	}
	r.gradientsHeldByQuorum = max(r.gradientsHeldByQuorum, k.Step())
	v.out(r, k.Step()-1) // a gradient waits in memory while the one before is being sent
	want := r.job.truth[k.Step()]
	same := begins(k.State(), want.first)
	if r.digested != k.State() || r.digestedAt != k.Step() {
		same, r.digested, r.digestedAt = k.State().Digest() == want.digest, k.State(), k.Step()
	}
	if k.ChainHash() != want.chain || !same {
		v.sim.violated("I2: %s holds another state %d: chain %v, state %v", r.id, k.Step(), k.ChainHash() == want.chain, same)
	}
}

// recorded is I1, I5 and I7 for the steps that a replica's log commits: each once, in
// order, with the true chain, and with every micro-batch in one share.
func (v *invariants) recorded(r *simDriver, rows []*api.LedgerRow) {
	for i, row := range rows {
		t := len(r.rows) + i
		if row.Step != uint64(t) || t+1 >= len(r.job.truth) {
			v.sim.violated("I1: %s accepts step %d as step %d", r.id, row.Step, t)
			return
		}
		if t < len(r.job.rows) {
			if !proto.Equal(row, r.job.rows[t]) {
				v.sim.violated("I1: %s accepts another commit of step %d", r.id, t)
			}
			continue
		}
		r.job.rows = append(r.job.rows, row)
		v.recordChunkProgress()
		if !bytes.Equal(row.Chain, r.job.truth[t+1].chain[:]) {
			v.sim.violated("I7: step %d is committed with chain %.4x", t, row.Chain)
		}
		if step := r.job.seq.At(t); row.Validation != step.Validation || row.Final != step.Final {
			v.sim.violated("I7: step %d is committed as validation %v and final test %v", t, row.Validation, row.Final)
		}
		v.shares(r, t, row)
		v.measured(r, row)
	}
	v.servedJob(r.job)
}

func (v *invariants) shares(r *simDriver, t int, row *api.LedgerRow) {
	seen := make([]int, r.job.recipe.MicroBatches)
	for _, s := range row.Shares {
		for m := s.Low; m < s.High; m++ {
			seen[m]++
		}
	}
	for m, n := range seen {
		low, high := r.job.seq.Positions(t, m)
		if n > 1 || (n == 0 && low < high) {
			v.sim.violated("I5: micro-batch %d of step %d is in %d shares", m, t, n)
		}
	}
}

// served is I4: a replica holds each committed step in memory while a majority has kept
// its memory.
func (v *invariants) served() {
	for _, j := range v.sim.jobs {
		v.servedJob(j)
	}
}

func (v *invariants) servedJob(j *simJob) {
	head := len(j.rows)
	if head == 0 || head > len(j.publishedAt) {
		return
	}
	unbroken := func(id string) bool {
		r := v.sim.replica(id).driver(j.id)
		return r.up && r.memorySince <= j.publishedAt[head-1]
	}
	holds := func(m simMember) bool {
		r := v.sim.replica(m.id).driver(j.id)
		return unbroken(m.id) && (r.machine == nil || (r.machine.TrainState() != nil && r.machine.TrainState().Step() >= head)) // without a machine the job has ended or rests
	}
	if voters := j.voters[head-1]; majorityOf(voters, unbroken) && !slices.ContainsFunc(voters, holds) {
		v.sim.violated("I4: a majority of %v has kept its memory, and none holds committed step %d", voters, head-1)
	}
}

// checkpoint is the other half of I4: a replica that starts from a checkpoint finds all
// steps before it in the log.
func (v *invariants) checkpoint(r *simDriver, step int) {
	if step > len(r.job.rows) {
		v.sim.violated("I4: %s writes state %d while %d steps are committed", r.id, step, len(r.job.rows))
	}
}

// publication notes published gradients, and finds repeated steps. By the quorum-ack rule a
// new leader repeats at most the step published last: a majority held the gradient before
// it, and one of those replicas has answered. That holds unless a replica has lost its
// memory.
func (v *invariants) publication(r *simDriver, m bus.Message) {
	t := -1
	if g := m.GetGradient(); g != nil {
		t = int(g.Step)
	}
	if row := m.ClosingRow(); row != nil {
		t = int(row.Step)
		v.again(r, t)
	}
	v.out(r, t)
}

// out notes that gradient t is available.
func (v *invariants) out(r *simDriver, t int) {
	for t >= len(r.job.publishedAt) {
		r.job.publishedAt, r.job.publishedBy = append(r.job.publishedAt, v.sim.now), append(r.job.publishedBy, r.machine.members.voters)
		v.recordChunkProgress()
	}
}

// again checks a gradient whose row a leader publishes.
func (v *invariants) again(r *simDriver, t int) {
	l := r.machine.leader
	if l.results == nil || l.results.step != t || !l.results.isComplete(l.results.rootBlock()) {
		return // a worker had it
	}
	published := 0
	for published < len(r.job.publishedAt) && r.job.publishedAt[published] < r.ledSince {
		published++
	}
	if t >= published {
		return
	}
	v.redone++
	v.sim.trace("%v: %s has done step %d again, %d were out", v.sim.now, r.id, t, published)
	if t == published-1 {
		return
	}
	since, before, now := r.job.publishedAt[published-2], r.job.publishedBy[published-1], r.machine.members.voters
	lost := func(id string) bool { return slices.Contains(before, id) && r.at(id).memorySince > since }
	if overlap(before, now) && !slices.ContainsFunc(now, lost) {
		v.sim.violated("I6: %s computes step %d again, while %d were published when it began to lead and nobody has lost its memory", r.id, t, published)
	}
}

func (v *invariants) recordChunkProgress() { v.movedAt = v.sim.now }

// progress is I6 of a cluster without faults.
func (v *invariants) progress() {
	if v.sim.faulty {
		return
	}
	still := v.sim.now - v.movedAt
	if v.sim.scenario.loss == 0 { // else messages are lost throughout
		still = min(still, v.sim.now-v.sim.repairedAt)
	}
	v.longest = max(v.longest, still)
	if still > stall+v.sim.roundsAtMost() {
		v.sim.violated("I6: nothing has moved for %v:\n%s", still, v.sim)
	}
}

// String says where each job stands on each replica.
func (sim *simulation) String() string {
	var b strings.Builder
	for _, r := range sim.replicas {
		fmt.Fprintf(&b, "%s: up %v, role %+v, waits %v\n", r.id, r.up, r.role, r.dispatcher.WaitReasonByJobID())
		for _, s := range r.drivers {
			record := r.fsm.Job(s.job.id)
			fmt.Fprintf(&b, "  %s: holds step %d, ready %v; the log: %v, %d committed, checkpoint %d",
				s.job.id, s.status().Step, s.status().Ready, record.GetPhase(), record.GetCommitted(), record.GetCheckpoint().GetStep())
			if s.machine != nil && s.machine.leader != nil {
				b.WriteString("; " + s.machine.leader.waitReason())
			}
			b.WriteString("\n")
		}
	}
	return b.String()
}

// end is I7.
func (v *invariants) end(r *simDriver) {
	j, record := r.job, r.final
	switch last := j.truth[len(j.truth)-1].digest; {
	case record.Phase == api.Phase_PHASE_CANCELLED && j.cancelled, record.Phase == api.Phase_PHASE_FAILED && j.fails != "" && strings.Contains(record.Reason, j.fails):
		v.saved(j, record)
		if int(record.Committed) != len(j.rows) {
			v.sim.violated("I1: %s has cancelled %s at step %d, others at %d", r.id, j.id, record.Committed, len(j.rows))
		}
	case record.Phase != api.Phase_PHASE_FINISHED || !bytes.Equal(record.LastDigest, last[:]) || len(r.rows) != len(j.truth)-1:
		v.sim.violated("I7: %s: %s ends as %v (%s) after %d steps with digest %x, want %s", r.id, j.id, record.Phase, record.Reason, len(r.rows), record.LastDigest, last)
	case int(record.Checkpoint.GetStep()) != min(len(r.rows), j.seq.ModelStep()) || record.HasTest != (j.seq.Val == 0 || j.stops == 0):
		v.sim.violated("I7: %s: %s ends with the checkpoint of step %d, tested: %v", r.id, j.id, record.Checkpoint.GetStep(), record.HasTest)
	}
}

// memory bounds what a replica's machine keeps. It looks at every eighth event: what grows
// too large stays so.
func (v *invariants) memory(r *simDriver) {
	m := r.machine
	if v.looks++; v.looks%8 != 0 || m == nil || m.trainState == nil {
		return
	}
	v.bound(r.id, "rows", len(m.trainState.UncommittedLedgerRows()), max(0, m.trainState.Step()-int(m.jobRecord.Committed)))
	v.bound(r.id, "states for the disk", len(m.checkpoints.queued), maxQueuedCheckpoints+1)
	v.bound(r.id, "workers", len(m.workers), len(v.sim.workers)+v.sim.renamed)
	v.bound(r.id, "gradients from the bus", length(m.trainState, "incomingByStep"), state.MaxBufferedGradients+1)
	if l := m.leader; l != nil {
		v.bound(r.id, "gradients on their way", len(l.broadcast.queue), maxQueuedBroadcastGradients)
		v.bound(r.id, "proposals", len(l.proposer.uncommittedSteps), maxUncommittedSteps+1)
		v.bound(r.id, "answers", len(l.recovery.statusByReplica), len(m.members.voters))
		v.bound(r.id, "receipts", len(l.acks.byReplica), len(m.members.voters)+len(m.members.nonVoters)+1) // and its own, while it is being removed
		if l.results != nil {
			v.bound(r.id, "nodes", len(l.results.accepted), 2*r.job.recipe.MicroBatches)
			v.bound(r.id, "copies", len(l.results.redundantCopies), 2*r.job.recipe.MicroBatches*len(v.sim.workers))
			v.bound(r.id, "checks", len(l.redundancy.checks), 2*r.job.recipe.MicroBatches)
			v.bound(r.id, "nodes on their way", len(l.results.partlyReceived), 2*r.job.recipe.MicroBatches*len(v.sim.workers))
		}
	}
}

// workerMemory bounds what a worker's machine keeps.
func (v *invariants) workerMemory(k *simWorker) {
	const maxEarly = 4096
	if v.looks++; v.looks%8 != 0 || k.job == nil {
		return
	}
	v.bound(k.id, "early messages", length(k.machine, "messagesAwaitingSnapshot"), maxEarly)
	v.bound(k.id, "early addends", length(k.machine, "postponedChunks"), maxEarly)
	v.bound(k.id, "results", length(k.machine, "results", "computed"), 2*k.job.Recipe.MicroBatches)
	v.bound(k.id, "wanted nodes", length(k.machine, "results", "requestedRanges"), wantedAtMost)
	v.bound(k.id, "wanted copies", length(k.machine, "results", "redundantCopyBlocks"), 2*k.job.Recipe.MicroBatches)
	v.bound(k.id, "wants of steps that come", length(k.machine, "postponedBlockRequests"), wantedAtMost)
}

// wantedAtMost bounds the requests for lost results that a worker keeps. The leader
// repeats them, node by node, for as long as a step takes.
const wantedAtMost = 1 << 10

func (v *invariants) bound(id, what string, n, most int) {
	if n > most {
		v.sim.violated("memory: %s keeps %d %s, the bound is %d", id, n, what, most)
	}
}

// length is the length of another package's field.
func length(of any, path ...string) int {
	f := reflect.ValueOf(of).Elem()
	for _, name := range path {
		f = f.FieldByName(name)
	}
	return f.Len()
}
