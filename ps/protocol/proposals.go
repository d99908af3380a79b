package protocol

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"strings"
	"time"

	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"convoy/api"
	"convoy/cluster/state"
	"convoy/digest"
	"convoy/internal/system/logs"
	"convoy/job"
	"convoy/ps/control"
	"convoy/ps/wire"
)

const (
	commitRows  = maxUncommitted / 2     // rows that are worth an entry without waiting
	commitEvery = 100 * time.Millisecond // fewer rows wait that long
	maxEntry    = 3500                   // bytes of rows in an entry
)

// proposals decides what the leader appends to Raft's log: one entry of the job at a time.
type proposals struct {
	out      *wire.Outbox
	job      *state.Job
	members  *members
	receipts quorumView
	rules    rules

	inFlight    bool
	retryAt     time.Duration
	times       []published                  // publication times of the uncommitted steps, oldest first
	checkpoints map[uint64]map[string]string // step → replica → SHA-256
	ending      *api.Entry                   // the entry that ends the job as failed or suspect, or nil; set at most once
}

// quorumView is what the proposer needs to know of the replicas' acknowledgements.
type quorumView interface {
	held(own int) int
	lacking(n int) []string
	agreed(own digest.Sum) (ok bool, odd string)
	complete() bool
	newest() map[string]*api.Ack
}

// published is when a step's gradient went out.
type published struct {
	step int
	at   time.Duration
	took time.Duration // the work on it; 0 if the job's rows have no such times
}

func (p *proposals) published(step, committed int, took time.Duration) {
	p.times = append(p.times, published{step, p.out.Now, took})
	p.trim(committed)
}

// trim forgets the times of committed steps.
func (p *proposals) trim(committed int) {
	for len(p.times) > 0 && p.times[0].step < committed {
		p.times = p.times[1:]
	}
}

// lag is the time since the oldest step that is not committed was published.
func (p *proposals) lag() time.Duration {
	if len(p.times) == 0 {
		return 0
	}
	return p.out.Now - p.times[0].at
}

// failed takes the answer to an entry that may not have reached the log.
func (p *proposals) failed(err error) {
	p.inFlight, p.retryAt = false, p.out.Now+retryAfter
	p.out.Log(logs.Event("reading the log back", zap.Error(err)), "an entry may be missing from the log, reading it back: %v", err)
}

// fail ends the job with a reason. Only the first end counts.
func (p *proposals) fail(cause api.Cause, format string, args ...any) {
	p.end(&api.Entry{Body: &api.Entry_JobFailed{JobFailed: &api.JobFailed{Job: p.job.ID, Cause: cause, Reason: fmt.Sprintf(format, args...)}}})
}

// suspect ends a job whose machines disagree.
func (p *proposals) suspect(step int, evidence string) {
	p.end(&api.Entry{Body: &api.Entry_JobSuspect{JobSuspect: &api.JobSuspect{Job: p.job.ID, Step: uint64(step), Evidence: evidence}}})
}

func (p *proposals) end(e *api.Entry) {
	if p.ending == nil {
		p.ending = e
	}
}

// noteCheckpoint notes which file a replica has on disk.
func (p *proposals) noteCheckpoint(a *api.Ack) {
	if a.CheckpointStep == 0 || len(a.CheckpointSha256) == 0 {
		return
	}
	at := p.checkpoints[a.CheckpointStep]
	if at == nil {
		at = map[string]string{}
		p.checkpoints[a.CheckpointStep] = at
	}
	at[a.Replica] = string(a.CheckpointSha256)
}

// forgetOthers drops the checkpoints of replicas that are no longer members. One that
// joins again under the same name has none of its files.
func (p *proposals) forgetOthers() {
	for _, files := range p.checkpoints {
		maps.DeleteFunc(files, func(id, _ string) bool { return !p.members.votes(id) })
	}
}

// propose appends the entry that is due, if any. k is the state kept here, r the job as the
// log has it.
func (p *proposals) propose(k *state.TrainState, r *api.JobRecord) {
	if p.inFlight || p.out.Now < p.retryAt {
		return
	}
	switch {
	case p.ending != nil && r.Ending == nil:
		p.append(p.ending)
	case r.Phase == api.Phase_PHASE_QUEUED:
		p.start(k)
	case !r.Phase.Running():
	default:
		if c := p.commit(k, r); c != nil {
			p.append(&api.Entry{Body: &api.Entry_StepCommit{StepCommit: c}})
		} else if c := cmp.Or(p.best(r), p.checkpoint(r)); c != nil {
			p.append(&api.Entry{Body: &api.Entry_CheckpointRecord{CheckpointRecord: c}})
		} else if f := p.finish(k, r); f != nil {
			p.append(&api.Entry{Body: &api.Entry_JobFinished{JobFinished: f}})
		} else if p.saved(k, r) {
			p.append(endEntry(p.job.ID))
		} else if rest := p.rest(k, r); rest != nil {
			p.append(&api.Entry{Body: &api.Entry_JobPaused{JobPaused: rest}})
		}
	}
}

func (p *proposals) append(e *api.Entry) {
	p.inFlight = true
	p.out.Add(Propose{e})
}

// start begins the job once a majority has computed the same initial state.
func (p *proposals) start(k *state.TrainState) {
	if k.Step() != 0 {
		return
	}
	own := k.Digest()
	ok, odd := p.receipts.agreed(own)
	if !ok {
		if odd != "" && p.receipts.complete() {
			p.fail(api.Cause_CAUSE_UNSPECIFIED, "replicas %s and %s compute different initial states: run the same release everywhere and submit again", p.members.self, odd)
		}
		return
	}
	chain := digest.Chain0(p.job.Hash, own)
	p.append(&api.Entry{Body: &api.Entry_JobStart{JobStart: &api.JobStart{
		Job: p.job.ID, RecipeHash: p.job.Hash[:], ArithmeticVersion: job.ArithmeticVersion,
		StateDigest: own[:], Chain: chain[:],
	}}})
}

// commit returns an entry for the steps that a quorum holds, or nil while it is
// better to wait for more.
func (p *proposals) commit(k *state.TrainState, r *api.JobRecord) *api.StepCommit {
	k.DropRowsBefore(int(r.Committed))
	rows, held := k.UncommittedRows(), p.receipts.held(k.Step())
	if p.rules.noMajority {
		held = k.Step()
	}
	n := 0
	for n < len(rows) && int(rows[n].Step) < held && n < maxUncommitted {
		n++
	}
	if n == 0 || rows[0].Step != r.Committed {
		return nil
	}
	last := int(rows[n-1].Step)+1 >= k.Job().Sequence.ModelStep() || rows[n-1].Step+1 == r.HoldStep
	if n < commitRows && p.lag() < commitEvery && len(p.times) > 0 && !last && !control.PausePending(r) {
		return nil
	}
	c := newCommit(p.job.ID, rows[:n])
	p.date(c)
	return c
}

// date writes into the rows how long ago this leader published them, and how long they took.
func (p *proposals) date(c *api.StepCommit) {
	for _, out := range p.times {
		if i := out.step - int(c.First); i >= 0 && i < len(c.Rows) {
			age := (p.out.Now - out.at).Microseconds()
			c.Rows[i].PublishedUs = uint32(min(max(age, 1), math.MaxUint32))
			c.Rows[i].TookUs = uint64(out.took.Microseconds())
		}
	}
}

// datedBytes is what date may add to a row.
const datedBytes = 13

// newCommit makes an entry of as many rows as fit into it.
func newCommit(id string, rows []*api.StepRow) *api.StepCommit {
	c := &api.StepCommit{Job: id, First: rows[0].Step, ChainBefore: rows[0].Chain}
	index := map[string]uint32{}
	var before []*api.Share
	size := 0
	for _, r := range rows {
		named := len(c.Workers)
		shares := make([]*api.Share, len(r.Shares))
		for i, s := range r.Shares {
			worker := r.Workers[s.Worker]
			at, ok := index[worker]
			if !ok {
				at = uint32(len(c.Workers))
				index[worker] = at
				c.Workers = append(c.Workers, worker)
				size += len(worker) + 2
			}
			shares[i] = &api.Share{Worker: at, Low: s.Low, High: s.High}
		}
		row := &api.CommittedRow{
			GradientDigest: r.GradientDigest, LossSum: r.LossSum,
			Correct: r.Correct, Top5: r.Top5, Examples: r.Examples, StateDigest: r.StateDigest, Audited: r.Audited, Measured: r.Measured,
		}
		if !equalShares(shares, before) {
			row.Shares, before = shares, shares
		}
		size += proto.Size(row) + 3 + datedBytes
		if size > maxEntry && len(c.Rows) > 0 {
			c.Workers = c.Workers[:named]
			break
		}
		c.Rows = append(c.Rows, row)
	}
	return c
}

func equalShares(a, b []*api.Share) bool {
	if len(a) != len(b) {
		return false
	}
	for i := range a {
		if !proto.Equal(a[i], b[i]) {
			return false
		}
	}
	return true
}

// checkpoint returns a record of the newest file that a majority has with the same bytes.
func (p *proposals) checkpoint(r *api.JobRecord) *api.CheckpointRecord {
	var best *api.CheckpointRecord
	for step, files := range p.checkpoints {
		if step <= r.Checkpoint.GetStep() {
			delete(p.checkpoints, step)
			continue
		}
		if step > r.Committed || (best != nil && step < best.Step) {
			continue
		}
		count := map[string]int{}
		for id, sha := range files {
			if !p.members.votes(id) {
				continue
			}
			if count[sha]++; count[sha] >= p.members.majority() {
				best = &api.CheckpointRecord{Job: p.job.ID, Step: step, Sha256: []byte(sha)}
			}
		}
	}
	return best
}

// finish ends the job once its last step is committed and its model is on disk.
func (p *proposals) finish(k *state.TrainState, r *api.JobRecord) *api.JobFinished {
	seq := control.Sequence(r, p.job.Sequence)
	end, model := uint64(seq.Len()), seq.ModelStep()
	if r.Committed < end || r.Checkpoint.GetStep() < uint64(model) || k.Step() < model || p.awaitsBest(r) {
		return nil
	}
	d := k.Digest()
	return &api.JobFinished{Job: p.job.ID, Step: end, StateDigest: d[:]}
}

// rest names the step at which a pausing job rests: all published steps are committed. After
// the last step there is nothing to pause.
func (p *proposals) rest(k *state.TrainState, r *api.JobRecord) *api.JobPaused {
	at := r.Committed
	if !control.PausePending(r) || uint64(k.Step()) != at || int(at) >= control.Sequence(r, p.job.Sequence).Len() || (at > 0 && r.RestStep == at) {
		return nil
	}
	d := k.Digest()
	return &api.JobPaused{Job: p.job.ID, Step: at, StateDigest: d[:]}
}

// saved reports whether an ending job has all its steps committed and on disk.
func (p *proposals) saved(k *state.TrainState, r *api.JobRecord) bool {
	return r.Ending != nil && uint64(k.Step()) <= r.Committed && r.Checkpoint.GetStep() == r.Committed && !p.awaitsBest(r)
}

// waitingToRest says what a pausing or ending job waits for.
func (p *proposals) waitingToRest(k *state.TrainState, r *api.JobRecord) string {
	doing := "pausing"
	if r.Ending != nil {
		doing = "ending"
	}
	switch step := k.Step(); {
	case p.members.alone():
		return doing + ": " + waitingForDisk
	case step > int(r.Committed) && p.receipts.held(step) < step:
		return doing + ": waiting for replicas to hold the last gradient: " + strings.Join(p.receipts.lacking(step), ", ")
	case step > int(r.Committed) || r.RestStep == 0:
		return doing + ": waiting for the Raft log to commit"
	}
	return fmt.Sprintf("%s: waiting for a majority to have the checkpoint at step %d", doing, r.RestStep)
}
