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
	"convoy/digest"
	"convoy/internal/cluster/state"
	"convoy/internal/system/logs"
	"convoy/job"
	"convoy/ps/control"
	"convoy/ps/wire"
)

const (
	// fullCommitBatchSteps is the number of uncommitted steps at which the leader
	// proposes them without further delay. At half of maxUncommittedSteps,
	// training can continue while Raft commits the batch.
	fullCommitBatchSteps = maxUncommittedSteps / 2
	// maxCommitBatchDelay is how long the leader waits for more steps before it
	// proposes a smaller batch. Batching saves disk syncs when steps are fast.
	maxCommitBatchDelay = 100 * time.Millisecond
	// maxCommitEntryBytes limits the size of the ledger rows in one Raft entry,
	// which keeps each append to the Raft log small.
	maxCommitEntryBytes = 3500
)

// logProposer decides which entry the leader appends to the Raft log next for
// one job: the job's start, batches of completed steps, checkpoints, and the
// job's pause or end. Entries hold digests and metrics, never tensors.
//
// The leader owns it. Invariants: at most one proposal is in flight, and a step
// is proposed only after a quorum holds its gradient. Each proposal is derived
// from the job's current record, so one whose outcome is unknown is simply
// derived again.
type logProposer struct {
	out       *wire.Outbox
	job       *state.Job
	members   *membership
	acks      quorumView
	mutations mutations

	proposalInFlight bool
	// jobIsHeld is true while the job waits at the end of an epoch, so that a
	// batch of steps cannot grow.
	jobIsHeld bool
	// retryAt is the earliest time for the next proposal after one has failed.
	retryAt time.Duration
	// uncommittedSteps has the publication times of the steps that this leader
	// has published but Raft has not committed, oldest first.
	uncommittedSteps []publishedStep
	// checkpointHashesByStep has the SHA-256 of each checkpoint file that a
	// replica has reported, by step and then by replica ID.
	checkpointHashesByStep map[uint64]map[string]string
	// failedOrSuspectEntry is the Raft entry that ends the job as failed or suspect,
	// or nil. It is set at most once, and no gradient is published after that.
	failedOrSuspectEntry *api.Entry
}

// quorumView is what the proposer needs to know of the replicas' acknowledgements.
type quorumView interface {
	gradientsHeldByQuorum(localCount int) int
	votersBehind(n int) []string
	quorumAgreesOnInitialState(local digest.Sum) (ok bool, dissenter string)
	allVotersAcked() bool
	latestAcks() map[string]*api.Ack
}

// publishedStep records when the leader published a step's gradient, until Raft
// has committed the step.
type publishedStep struct {
	step        int
	publishedAt time.Duration
	// workTime is how long the cluster worked on the step. It is 0 if the job's
	// ledger rows do not store such times.
	workTime time.Duration
}

func (p *logProposer) recordPublication(step, committedSteps int, workTime time.Duration) {
	p.uncommittedSteps = append(p.uncommittedSteps, publishedStep{step, p.out.Now, workTime})
	p.dropCommittedSteps(committedSteps)
}

// dropCommittedSteps forgets the publication times of the steps that Raft has
// committed.
func (p *logProposer) dropCommittedSteps(committedSteps int) {
	for len(p.uncommittedSteps) > 0 && p.uncommittedSteps[0].step < committedSteps {
		p.uncommittedSteps = p.uncommittedSteps[1:]
	}
}

// commitLag returns how long ago the oldest uncommitted step was published, or
// 0 if all steps are committed.
func (p *logProposer) commitLag() time.Duration {
	if len(p.uncommittedSteps) == 0 {
		return 0
	}
	return p.out.Now - p.uncommittedSteps[0].publishedAt
}

// handleProposalFailure handles a proposal that Raft may or may not have
// committed. After queryAndProposalRetryInterval, the next proposal is derived from the job's
// record, which shows the outcome.
func (p *logProposer) handleProposalFailure(err error) {
	p.proposalInFlight, p.retryAt = false, p.out.Now+queryAndProposalRetryInterval
	p.out.Log(logs.Event("reading the log back", zap.Error(err)), "an entry may be missing from the log, reading it back: %v", err)
}

// failJob makes the leader propose that the job has failed, with a message for
// users. It has no effect if the job is already being ended.
func (p *logProposer) failJob(cause api.Cause, format string, args ...any) {
	p.setFailedOrSuspectEntry(&api.Entry{Body: &api.Entry_JobFailed{JobFailed: &api.JobFailed{Job: p.job.ID, Cause: cause, Reason: fmt.Sprintf(format, args...)}}})
}

// endJobAsSuspect makes the leader propose that the job ends because its
// workers compute different results for the same input.
func (p *logProposer) endJobAsSuspect(step int, evidence string) {
	p.setFailedOrSuspectEntry(&api.Entry{Body: &api.Entry_JobSuspect{JobSuspect: &api.JobSuspect{Job: p.job.ID, Step: uint64(step), Evidence: evidence}}})
}

func (p *logProposer) setFailedOrSuspectEntry(e *api.Entry) {
	if p.failedOrSuspectEntry == nil {
		p.failedOrSuspectEntry = e
	}
}

// recordReplicaCheckpoint records the newest checkpoint file that a replica
// reports in its acknowledgement.
func (p *logProposer) recordReplicaCheckpoint(a *api.Ack) {
	if a.CheckpointStep == 0 || len(a.CheckpointSha256) == 0 {
		return
	}
	at := p.checkpointHashesByStep[a.CheckpointStep]
	if at == nil {
		at = map[string]string{}
		p.checkpointHashesByStep[a.CheckpointStep] = at
	}
	at[a.Replica] = string(a.CheckpointSha256)
}

// dropNonVoters forgets the checkpoint files of replicas that are no longer
// voters. A replica that rejoins under the same name has none of its old files.
func (p *logProposer) dropNonVoters() {
	for _, files := range p.checkpointHashesByStep {
		maps.DeleteFunc(files, func(id, _ string) bool { return !p.members.isVoter(id) })
	}
}

// proposeNextEntry proposes the most urgent Raft entry that is due for the job,
// unless a proposal is still in flight. ts is the leader's training state, and
// r is the job's record in the Raft FSM.
func (p *logProposer) proposeNextEntry(ts *state.TrainState, r *api.JobRecord) {
	if p.proposalInFlight || p.out.Now < p.retryAt {
		return
	}
	switch {
	case p.failedOrSuspectEntry != nil && r.Ending == nil:
		p.propose(p.failedOrSuspectEntry)
	case r.Phase == api.Phase_PHASE_QUEUED:
		p.proposeJobStart(ts)
	case !r.Phase.Running():
	default:
		if c := p.nextStepCommit(ts, r); c != nil {
			p.propose(&api.Entry{Body: &api.Entry_StepCommit{StepCommit: c}})
		} else if c := cmp.Or(p.belatedBestCheckpointEntry(r), p.nextCheckpointRecord(r)); c != nil {
			p.propose(&api.Entry{Body: &api.Entry_CheckpointRecord{CheckpointRecord: c}})
		} else if f := p.jobFinishedEntry(ts, r); f != nil {
			p.propose(&api.Entry{Body: &api.Entry_JobFinished{JobFinished: f}})
		} else if p.isFinalStateSaved(ts, r) {
			p.propose(newJobEndEntry(p.job.ID))
		} else if paused := p.jobPausedEntry(ts, r); paused != nil {
			p.propose(&api.Entry{Body: &api.Entry_JobPaused{JobPaused: paused}})
		}
	}
}

func (p *logProposer) propose(e *api.Entry) {
	p.proposalInFlight = true
	p.out.Add(Propose{e})
}

// proposeJobStart proposes the job's start once a quorum of replicas has
// computed the same initial parameters. It fails the job if all voters have
// reported and no quorum agrees with the leader.
func (p *logProposer) proposeJobStart(ts *state.TrainState) {
	if ts.Step() != 0 {
		return
	}
	own := ts.StateDigest()
	ok, dissenter := p.acks.quorumAgreesOnInitialState(own)
	if !ok {
		if dissenter != "" && p.acks.allVotersAcked() {
			p.failJob(api.Cause_CAUSE_UNSPECIFIED, "replicas %s and %s compute different initial states: run the same release everywhere, then resume the job", p.members.selfID, dissenter)
		}
		return
	}
	chain := digest.Chain0(p.job.Recipe.HashAt(0), own)
	p.propose(&api.Entry{Body: &api.Entry_JobStart{JobStart: &api.JobStart{
		Job: p.job.ID, RecipeHash: p.job.RecipeHash[:], ArithmeticVersion: job.ArithmeticVersion,
		StateDigest: own[:], Chain: chain[:],
	}}})
}

// nextStepCommit returns a Raft entry that commits the steps whose gradients a
// quorum holds. It returns nil if there are none, or if it is better to wait
// for a larger batch.
func (p *logProposer) nextStepCommit(ts *state.TrainState, r *api.JobRecord) *api.StepCommit {
	ts.DropLedgerRowsBefore(int(r.Committed))
	rows, held := ts.UncommittedLedgerRows(), p.acks.gradientsHeldByQuorum(ts.Step())
	if p.mutations.proposeWithoutQuorum {
		held = ts.Step()
	}
	n := 0
	for n < len(rows) && int(rows[n].Step) < held && n < maxUncommittedSteps {
		n++
	}
	if n == 0 || rows[0].Step != r.Committed {
		return nil
	}
	last := int(rows[n-1].Step)+1 >= ts.Job().StepSequence.ModelStep() || rows[n-1].Step+1 == r.HoldStep
	batchCanGrow := n < fullCommitBatchSteps && len(p.uncommittedSteps) > 0 && p.commitLag() < maxCommitBatchDelay
	urgent := last || p.jobIsHeld || control.PausePending(r)
	if batchCanGrow && !urgent {
		return nil
	}
	c := newStepCommit(p.job.ID, rows[:n])
	p.addStepTimes(c)
	return c
}

// addStepTimes writes into each row of a commit entry how long ago this leader
// published the step, and how long the step took.
func (p *logProposer) addStepTimes(c *api.StepCommit) {
	for _, out := range p.uncommittedSteps {
		if i := out.step - int(c.First); i >= 0 && i < len(c.Rows) {
			age := (p.out.Now - out.publishedAt).Microseconds()
			c.Rows[i].PublishedUs = uint32(min(max(age, 1), math.MaxUint32))
			c.Rows[i].TookUs = uint64(out.workTime.Microseconds())
		}
	}
}

// maxEncodedRowTimingBytes is the most that addStepTimes adds to the encoded size of
// one ledger row.
const maxEncodedRowTimingBytes = 13

// newStepCommit returns a Raft entry with as many of the given ledger rows as
// fit into maxCommitEntryBytes, but at least one. To save space, a row lists
// its workers only if they differ from the previous row's.
func newStepCommit(jobID string, rows []*api.StepRow) *api.StepCommit {
	c := &api.StepCommit{Job: jobID, First: rows[0].Step, ChainBefore: rows[0].Chain}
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
		size += proto.Size(row) + 3 + maxEncodedRowTimingBytes
		if size > maxCommitEntryBytes && len(c.Rows) > 0 {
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

// nextCheckpointRecord returns a Raft entry for the newest unrecorded
// checkpoint that a quorum has written with identical bytes, or nil if there is
// none.
func (p *logProposer) nextCheckpointRecord(r *api.JobRecord) *api.CheckpointRecord {
	var best *api.CheckpointRecord
	for step, files := range p.checkpointHashesByStep {
		if step <= r.Checkpoint.GetStep() {
			delete(p.checkpointHashesByStep, step)
			continue
		}
		if step > r.Committed || (best != nil && step < best.Step) {
			continue
		}
		count := map[string]int{}
		for id, sha := range files {
			if !p.members.isVoter(id) {
				continue
			}
			if count[sha]++; count[sha] >= p.members.quorumSize() {
				best = &api.CheckpointRecord{Job: p.job.ID, Step: step, Sha256: []byte(sha)}
			}
		}
	}
	return best
}

// jobFinishedEntry returns the Raft entry that finishes the job once its last
// step is committed and its final model is on disk, and nil before that.
func (p *logProposer) jobFinishedEntry(ts *state.TrainState, r *api.JobRecord) *api.JobFinished {
	seq := control.StepSequenceWithEarlyStop(r, p.job.StepSequence)
	end, model := uint64(seq.Len()), seq.ModelStep()
	modelIsSaved := r.Checkpoint.GetStep() >= uint64(model) && ts.Step() >= model
	if r.Committed < end || !modelIsSaved || p.awaitsBestCheckpoint(r) {
		return nil
	}
	d := ts.StateDigest()
	return &api.JobFinished{Job: p.job.ID, Step: end, StateDigest: d[:]}
}

// jobPausedEntry returns the Raft entry that fixes the step at which a pausing
// job stops, once all published steps are committed. It returns nil before
// that, and after the job's last step, where nothing is left to pause.
func (p *logProposer) jobPausedEntry(ts *state.TrainState, r *api.JobRecord) *api.JobPaused {
	at := r.Committed
	if !control.PausePending(r) || uint64(ts.Step()) != at {
		return nil
	}
	alreadyRecorded := at > 0 && r.RestStep == at
	if alreadyRecorded || int(at) >= control.StepSequenceWithEarlyStop(r, p.job.StepSequence).Len() {
		return nil
	}
	d := ts.HashState()
	return &api.JobPaused{Job: p.job.ID, Step: at, StateDigest: d[:]}
}

// isFinalStateSaved reports whether a cancelled or failed job has committed all
// its steps and recorded a checkpoint of the last one, so that it can end.
func (p *logProposer) isFinalStateSaved(ts *state.TrainState, r *api.JobRecord) bool {
	allStepsOnDisk := uint64(ts.Step()) <= r.Committed && r.Checkpoint.GetStep() == r.Committed
	return r.Ending != nil && allStepsOnDisk && !p.awaitsBestCheckpoint(r)
}

// drainWaitReason tells users what a job that is pausing or ending is still
// waiting for.
func (p *logProposer) drainWaitReason(ts *state.TrainState, r *api.JobRecord) string {
	doing := "pausing"
	if r.Ending != nil {
		doing = "ending"
	}
	switch step := ts.Step(); {
	case p.members.hasSingleVoter():
		return doing + ": " + diskWaitReason
	case step > int(r.Committed) && p.acks.gradientsHeldByQuorum(step) < step:
		return doing + ": waiting for replicas to hold the last gradient: " + strings.Join(p.acks.votersBehind(step), ", ")
	case step > int(r.Committed) || r.RestStep == 0:
		return doing + ": waiting for the Raft log to commit"
	}
	return fmt.Sprintf("%s: waiting for a majority to have the checkpoint at step %d", doing, r.RestStep)
}
