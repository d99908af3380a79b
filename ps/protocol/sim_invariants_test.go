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
	"convoy/internal/bus"
	"convoy/internal/state"
	"convoy/internal/test/toyjob"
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
//
// The memory of every machine is bounded too.
type invariants struct {
	sim        *simulation
	violations []string // those that did not hold

	log         []simEntry // committed by any leader
	overwritten int        // entries of a minority that were lost
	rows        []*api.LedgerRow
	publishedAt []time.Duration     // when each gradient was first available
	publishedBy [][]string          // the voters of that moment
	voters      map[int][]simMember // when a step was proposed
	redone      int                 // steps computed again after their gradient was published
	lostBest    bool                // the job ended without its best checkpoint
	looks       int                 // at the memory of machines
	movedAt     time.Duration       // of the last progress
	longest     time.Duration       // time without progress and faults
}

// stall is how long a whole cluster may make no progress: an election with split votes,
// and what was under way before and after it.
const stall = 8 * time.Second

// state is I2. It is checked after every event of a replica; the large layer of toyjob.Wide
// once for each state.
func (v *invariants) state(r *simReplica) {
	k := r.machine.Keeper()
	if k == nil {
		return
	}
	if k.Step() >= len(v.sim.truth) {
		v.sim.violated("I7: %s holds state %d, after the job's end", r.id, k.Step())
		return
	}
	r.held = max(r.held, k.Step())
	v.out(r, k.Step()-1) // a gradient waits in memory while the one before is being sent
	want := v.sim.truth[k.Step()]
	same := bytes.Equal(beginning(k.State()), want.first)
	if r.digested != k.State() || r.digestedAt != k.Step() {
		same, r.digested, r.digestedAt = k.State().Digest() == want.digest, k.State(), k.Step()
	}
	if k.Chain() != want.chain || !same {
		v.sim.violated("I2: %s holds another state %d: chain %v, state %v", r.id, k.Step(), k.Chain() == want.chain, same)
	}
}

// recorded is I1, I5 and I7 for the steps that a replica's log commits: each once, in
// order, with the true chain, and with every micro-batch in one share.
func (v *invariants) recorded(r *simReplica, rows []*api.LedgerRow) {
	for i, row := range rows {
		t := len(r.rows) + i
		if row.Step != uint64(t) || t+1 >= len(v.sim.truth) {
			v.sim.violated("I1: %s accepts step %d as step %d", r.id, row.Step, t)
			return
		}
		if t < len(v.rows) {
			if !proto.Equal(row, v.rows[t]) {
				v.sim.violated("I1: %s accepts another commit of step %d", r.id, t)
			}
			continue
		}
		v.rows = append(v.rows, row)
		v.moved()
		if !bytes.Equal(row.Chain, v.sim.truth[t+1].chain[:]) {
			v.sim.violated("I7: step %d is committed with chain %.4x", t, row.Chain)
		}
		v.shares(t, row)
	}
	v.served()
}

func (v *invariants) shares(t int, row *api.LedgerRow) {
	seen := make([]int, v.sim.recipe.MicroBatches)
	for _, s := range row.Shares {
		for m := s.Low; m < s.High; m++ {
			seen[m]++
		}
	}
	for m, n := range seen {
		low, high := v.sim.recipe.Sequence().Positions(t, m)
		if n > 1 || (n == 0 && low < high) {
			v.sim.violated("I5: micro-batch %d of step %d is in %d shares", m, t, n)
		}
	}
}

// served is I4: a replica holds each committed step in memory while a majority has kept
// its memory.
func (v *invariants) served() {
	head := len(v.rows)
	if head == 0 || head > len(v.publishedAt) {
		return
	}
	unbroken := func(id string) bool {
		r := v.sim.replica(id)
		return r.up && r.memorySince <= v.publishedAt[head-1]
	}
	holds := func(m simMember) bool {
		r := v.sim.replica(m.id)
		return unbroken(m.id) && (r.machine == nil || (r.machine.Keeper() != nil && r.machine.Keeper().Step() >= head)) // without a machine the job has ended or rests
	}
	if voters := v.voters[head-1]; majorityOf(voters, unbroken) && !slices.ContainsFunc(voters, holds) {
		v.sim.violated("I4: a majority of %v has kept its memory, and none holds committed step %d", voters, head-1)
	}
}

// checkpoint is the other half of I4: a replica that starts from a checkpoint finds all
// steps before it in the log.
func (v *invariants) checkpoint(r *simReplica, step int) {
	if step > len(v.rows) {
		v.sim.violated("I4: %s writes state %d while %d steps are committed", r.id, step, len(v.rows))
	}
}

// publication notes published gradients, and finds repeated steps. By the receipt rule a
// new leader repeats at most the step published last: a majority held the gradient before
// it, and one of those replicas has answered. That holds unless a replica has lost its
// memory.
func (v *invariants) publication(r *simReplica, m bus.Message) {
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
func (v *invariants) out(r *simReplica, t int) {
	for t >= len(v.publishedAt) {
		v.publishedAt, v.publishedBy = append(v.publishedAt, v.sim.now), append(v.publishedBy, r.machine.members.voters)
		v.moved()
	}
}

// again checks a gradient whose row a leader publishes.
func (v *invariants) again(r *simReplica, t int) {
	l := r.machine.lead
	if l.collect == nil || l.collect.step != t || !l.collect.complete(l.collect.root()) {
		return // a worker had it
	}
	published := 0
	for published < len(v.publishedAt) && v.publishedAt[published] < r.ledSince {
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
	since, before, now := v.publishedAt[published-2], v.publishedBy[published-1], r.machine.members.voters
	lost := func(id string) bool { return slices.Contains(before, id) && v.sim.replica(id).memorySince > since }
	if overlap(before, now) && !slices.ContainsFunc(now, lost) {
		v.sim.violated("I6: %s computes step %d again, while %d were published when it began to lead and nobody has lost its memory", r.id, t, published)
	}
}

func (v *invariants) moved() { v.movedAt = v.sim.now }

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
	if still > stall {
		var at []string
		for _, r := range v.sim.replicas {
			record := r.fsm.Job(toyjob.ID)
			line := fmt.Sprintf("%s: up %v, role %+v, holds step %d, ready %v; the log: %v, %d committed, checkpoint %d",
				r.id, r.up, r.role, r.status().Step, r.status().Ready, record.GetPhase(), record.GetCommitted(), record.GetCheckpoint().GetStep())
			if r.machine != nil && r.machine.lead != nil {
				line += ", it is " + r.machine.lead.waiting()
			}
			at = append(at, line)
		}
		v.sim.violated("I6: nothing has moved for %v:\n%s", still, strings.Join(at, "\n"))
	}
}

// end is I7.
func (v *invariants) end() {
	sim := v.sim
	last := sim.truth[len(sim.truth)-1].digest
	for _, r := range sim.replicas {
		record := r.fsm.State().Jobs[0]
		switch {
		case record.Phase == api.Phase_PHASE_CANCELLED && sim.cancelled:
			if int(record.Committed) != len(v.rows) {
				sim.violated("I1: %s has cancelled the job at step %d, others at %d", r.id, record.Committed, len(v.rows))
			}
		case record.Phase != api.Phase_PHASE_FINISHED || !bytes.Equal(record.LastDigest, last[:]) || len(r.rows) != len(sim.truth)-1:
			sim.violated("I7: %s: the job ends as %v (%s) after %d steps with digest %x, want %s", r.id, record.Phase, record.Reason, len(r.rows), record.LastDigest, last)
		}
	}
}

// memory bounds what a replica's machine keeps. It looks at every eighth event: what grows
// too large stays so.
func (v *invariants) memory(r *simReplica) {
	m := r.machine
	if v.looks++; v.looks%8 != 0 || m == nil || m.keeper == nil {
		return
	}
	v.bound(r.id, "rows", len(m.keeper.Rows()), max(0, m.keeper.Step()-int(m.record.Committed)))
	v.bound(r.id, "states for the disk", len(m.saves.waiting), savesWaiting+1)
	v.bound(r.id, "workers", len(m.workers), len(v.sim.workers))
	v.bound(r.id, "gradients from the bus", length(m.keeper, "incoming"), state.MaxAhead+1)
	if l := m.lead; l != nil {
		v.bound(r.id, "gradients on their way", len(l.fan.queue), maxOnTheWay)
		v.bound(r.id, "proposals", len(l.log.times), maxUncommitted+1)
		v.bound(r.id, "answers", len(l.adoption.answers), len(m.members.voters))
		v.bound(r.id, "receipts", len(l.receipts.acks), len(m.members.voters)+len(m.members.joining)+1) // and its own, while it is being removed
		if l.collect != nil {
			v.bound(r.id, "nodes", len(l.collect.nodes), 2*v.sim.recipe.MicroBatches)
			v.bound(r.id, "copies", len(l.collect.copies), 2*v.sim.recipe.MicroBatches*len(v.sim.workers))
			v.bound(r.id, "checks", len(l.checks.checks), 2*v.sim.recipe.MicroBatches)
			v.bound(r.id, "nodes on their way", len(l.collect.parts), 2*v.sim.recipe.MicroBatches*len(v.sim.workers))
		}
	}
}

// workerMemory bounds what a worker's machine keeps.
func (v *invariants) workerMemory(k *simWorker) {
	const maxEarly = 4096
	if v.looks++; v.looks%8 != 0 {
		return
	}
	v.bound(k.id, "early messages", length(k.machine, "early"), maxEarly)
	v.bound(k.id, "early addends", length(k.machine, "addends"), maxEarly)
	v.bound(k.id, "results", length(k.machine, "results", "done"), 2*v.sim.recipe.MicroBatches)
	v.bound(k.id, "wanted nodes", length(k.machine, "results", "wanted"), wantedAtMost)
	v.bound(k.id, "wanted copies", length(k.machine, "results", "copies"), 2*v.sim.recipe.MicroBatches)
	v.bound(k.id, "wants of steps that come", length(k.machine, "requests"), wantedAtMost)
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
