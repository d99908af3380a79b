// Package control is the state machine that Raft replicates: which jobs there are,
// in which phase each is, and how many of its steps are committed. It holds no
// tensors.
//
// Every replica applies the same entries in the same order, so applying one must
// give the same result everywhere: it reads no clock and no disk, and an entry that
// does not fit the state any more changes nothing.
package control

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"

	"github.com/hashicorp/raft"
	"google.golang.org/protobuf/proto"

	"convoy/api"
	"convoy/digest"
	"convoy/internal/failpoint"
	"convoy/internal/ledger"
	"convoy/job"
)

// FSM is the Raft FSM. Its methods may be called from any goroutine.
type FSM struct {
	mu    sync.Mutex
	state *api.Control
	watch func(Change) // told of every entry; must not block
	// settle returns once all rows that watch was given are durable. A snapshot
	// waits for it, because Raft then deletes the entries that the rows came from.
	settle func() error
}

// Change is what one applied entry changed.
type Change struct {
	Index uint64           // of the entry; 0 if a snapshot replaced the whole state
	Job   *api.JobRecord   // nil if no job changed
	Rows  []*api.LedgerRow // of the steps that the entry committed
}

// New returns an FSM without jobs. See FSM for watch and settle.
func New(watch func(Change), settle func() error) *FSM {
	return &FSM{state: &api.Control{}, watch: watch, settle: settle}
}

// State returns a copy of the whole state.
func (c *FSM) State() *api.Control {
	c.mu.Lock()
	defer c.mu.Unlock()
	return proto.CloneOf(c.state)
}

// UID identifies the cluster; "" until its first leader has chosen it.
func (c *FSM) UID() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.state.Uid
}

// Apply carries out a committed entry.
func (c *FSM) Apply(l *raft.Log) any {
	entry := &api.Entry{}
	if err := proto.Unmarshal(l.Data, entry); err != nil {
		return fmt.Errorf("log entry %d: %w", l.Index, err)
	}
	failpoint.Pass(failpoint.BeforeCommit)
	c.mu.Lock()
	made := c.apply(entry)
	made.Index = l.Index
	if made.Job != nil {
		made.Job = proto.CloneOf(made.Job)
	}
	c.mu.Unlock()
	failpoint.Pass(failpoint.AfterCommit)
	c.watch(made)
	return nil
}

// apply carries out an entry. If that makes room, the next job gets its turn.
func (c *FSM) apply(e *api.Entry) Change {
	made := c.carryOut(e)
	if r := c.current(); r != nil && r.Phase == api.Phase_PHASE_QUEUED && r.Start != nil {
		r.Phase = api.Phase_PHASE_RUNNING // it was paused, and it is its turn
	}
	return made
}

func (c *FSM) carryOut(e *api.Entry) Change {
	switch b := e.Body.(type) {
	case *api.Entry_JobSubmit:
		return Change{Job: c.submit(b.JobSubmit, e.UnixNanos)}
	case *api.Entry_DataCommit:
		if d := b.DataCommit.ManifestDigest; !slices.ContainsFunc(c.state.Manifests, func(m []byte) bool { return bytes.Equal(m, d) }) {
			c.state.Manifests = append(c.state.Manifests, d)
		}
	case *api.Entry_JobStart:
		return Change{Job: c.start(b.JobStart, e.UnixNanos)}
	case *api.Entry_StepCommit:
		return c.commit(b.StepCommit, e.UnixNanos)
	case *api.Entry_CheckpointRecord:
		return Change{Job: c.checkpoint(b.CheckpointRecord)}
	case *api.Entry_JobCancel:
		return Change{Job: c.end(b.JobCancel.Job, api.Phase_PHASE_CANCELLED, "cancelled by a user", e.UnixNanos)}
	case *api.Entry_JobFinished:
		if r := c.running(b.JobFinished.Job); r != nil && r.Committed == b.JobFinished.Step {
			r.LastDigest, r.LastDigestStep = b.JobFinished.StateDigest, b.JobFinished.Step
			return Change{Job: c.end(b.JobFinished.Job, api.Phase_PHASE_FINISHED, "", e.UnixNanos)}
		}
	case *api.Entry_ClusterBegin:
		if c.state.Uid == "" || b.ClusterBegin.Recovered {
			c.state.Uid = b.ClusterBegin.Uid
		}
	case *api.Entry_JobFailed:
		return Change{Job: c.end(b.JobFailed.Job, api.Phase_PHASE_FAILED, b.JobFailed.Reason, e.UnixNanos)}
	case *api.Entry_JobSuspect:
		return Change{Job: c.end(b.JobSuspect.Job, api.Phase_PHASE_SUSPECT, b.JobSuspect.Evidence, e.UnixNanos)}
	case *api.Entry_JobPause:
		return Change{Job: c.pause(b.JobPause)}
	case *api.Entry_JobPaused:
		return Change{Job: c.paused(b.JobPaused)}
	case *api.Entry_JobResume:
		return Change{Job: c.resume(b.JobResume)}
	}
	return Change{}
}

// Job returns a copy of a job's record, nil if there is no such job.
func (c *FSM) Job(id string) *api.JobRecord {
	r, _ := c.JobAndActive(id)
	return r
}

// JobAndActive returns a copy of a job's record, nil if there is no such job, and the
// id of the active job at that time, "" without one.
func (c *FSM) JobAndActive(id string) (r *api.JobRecord, active string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if r = c.find(id); r != nil {
		r = proto.CloneOf(r)
	}
	return r, c.current().GetSubmit().GetJob()
}

// Jobs returns copies of all records and the id of the active job.
func (c *FSM) Jobs() (all []*api.JobRecord, active string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return proto.CloneOf(c.state).Jobs, c.current().GetSubmit().GetJob()
}

// Active returns a copy of the record of the job that the cluster works on, nil without one.
func (c *FSM) Active() *api.JobRecord {
	c.mu.Lock()
	defer c.mu.Unlock()
	if r := c.current(); r != nil {
		return proto.CloneOf(r)
	}
	return nil
}

// current returns the job that runs, or else the first one in the queue.
func (c *FSM) current() *api.JobRecord {
	var next *api.JobRecord
	for _, r := range c.state.Jobs {
		switch {
		case r.Phase.Running():
			return r
		case next == nil && r.Phase == api.Phase_PHASE_QUEUED:
			next = r
		}
	}
	return next
}

func (c *FSM) find(id string) *api.JobRecord {
	for _, r := range c.state.Jobs {
		if r.Submit.Job == id {
			return r
		}
	}
	return nil
}

func (c *FSM) running(id string) *api.JobRecord {
	if r := c.find(id); r != nil && r.Phase.Running() {
		return r
	}
	return nil
}

func (c *FSM) submit(s *api.JobSubmit, now int64) *api.JobRecord {
	if c.find(s.Job) != nil {
		return nil
	}
	r := &api.JobRecord{
		Submit: s, Phase: api.Phase_PHASE_QUEUED, SubmittedUnixNanos: now,
		WorkersUsed: map[string]uint64{},
	}
	c.state.Jobs = append(c.state.Jobs, r)
	return r
}

func (c *FSM) start(s *api.JobStart, now int64) *api.JobRecord {
	r := c.find(s.Job)
	if r == nil || r.Phase != api.Phase_PHASE_QUEUED || r != c.current() {
		return nil // a resumed job may be before it now
	}
	r.Phase, r.Start, r.Chain, r.StartedUnixNanos = api.Phase_PHASE_RUNNING, s, s.Chain, now
	r.LastDigest = s.StateDigest
	return r
}

func (c *FSM) end(id string, phase api.Phase, reason string, now int64) *api.JobRecord {
	r := c.find(id)
	if r == nil || r.Phase.Ended() {
		return nil
	}
	r.Phase, r.Reason, r.EndedUnixNanos = phase, reason, now
	return r
}

// pause pauses a job, unless its turn has changed since the user decided that. A job with
// steps under way is first PAUSING.
func (c *FSM) pause(p *api.JobPause) *api.JobRecord {
	r := c.find(p.Job)
	if r == nil || r.Turn != p.Turn {
		return nil
	}
	switch r.Phase {
	case api.Phase_PHASE_QUEUED:
		r.Phase = api.Phase_PHASE_PAUSED
	case api.Phase_PHASE_RUNNING:
		r.Phase, r.RestStep = api.Phase_PHASE_PAUSING, 0
	default:
		return nil
	}
	r.Turn++
	return r
}

// paused notes the step at which a pausing job rests. If a replica that was out of reach
// holds a later step, that is committed, and the job rests there.
func (c *FSM) paused(p *api.JobPaused) *api.JobRecord {
	r := c.find(p.Job)
	if r == nil || r.Phase != api.Phase_PHASE_PAUSING || r.Committed != p.Step {
		return nil
	}
	r.RestStep = p.Step
	c.settlePause(r)
	return r
}

// settlePause makes a pausing job PAUSED once a majority has written the state where it
// rests. A job without steps rests at its initial state, which nobody writes.
func (c *FSM) settlePause(r *api.JobRecord) {
	if r.Phase == api.Phase_PHASE_PAUSING && r.RestStep == r.Committed && r.Checkpoint.GetStep() == r.Committed {
		r.Phase = api.Phase_PHASE_PAUSED
	}
}

// resume lets a job continue, unless its turn has changed since the user decided that. A
// paused job goes back into the queue. One that is still pausing continues at once.
func (c *FSM) resume(p *api.JobResume) *api.JobRecord {
	r := c.find(p.Job)
	if r == nil || r.Turn != p.Turn {
		return nil
	}
	switch r.Phase {
	case api.Phase_PHASE_PAUSED:
		r.Phase = api.Phase_PHASE_QUEUED
	case api.Phase_PHASE_PAUSING:
		r.Phase = api.Phase_PHASE_RUNNING
	default:
		return nil
	}
	r.RestStep = 0
	r.Turn++
	return r
}

// commit moves a job's head over a range of steps, which must start at the head.
func (c *FSM) commit(s *api.StepCommit, now int64) Change {
	r := c.running(s.Job)
	if r == nil || s.First != r.Committed || !bytes.Equal(s.ChainBefore, r.Chain) || len(s.Rows) == 0 {
		return Change{}
	}
	recipe, err := job.ParseRecipe(r.Submit.Recipe)
	if err != nil || int(s.First)+len(s.Rows) > int(End(r, recipe.Sequence())) || slices.ContainsFunc(s.Rows, malformed) {
		return Change{}
	}
	seq := recipe.Sequence()
	r.RecordChain = ledger.RecordChain(r.RecordChain, s, now)
	rows := ledger.FromCommit(seq, s, now, r.RecordChain)
	for _, row := range rows {
		c.row(r, row)
		r.Standing = After(r.Standing, row, &recipe, r.Submit.CheckpointBest)
	}
	r.Committed += uint64(len(rows))
	r.Chain = rows[len(rows)-1].Chain
	return Change{Job: r, Rows: rows}
}

// malformed reports whether the ledger would refuse a row.
func malformed(r *api.CommittedRow) bool {
	return len(r.GradientDigest) != len(digest.Gradient{}) || r.Examples == 0 || r.Correct > r.Top5 || r.Top5 > r.Examples ||
		(len(r.StateDigest) != 0 && len(r.StateDigest) != len(digest.Sum{}))
}

// row updates the record's figures with those of a committed step.
func (c *FSM) row(r *api.JobRecord, row *api.LedgerRow) {
	mean := row.LossSum / float64(row.Examples)
	if len(row.StateDigest) > 0 {
		r.LastDigest, r.LastDigestStep = row.StateDigest, row.Step
	}
	if row.Evaluation {
		r.HasTest, r.TestLoss = true, mean
		r.TestAccuracy, r.TestTop5 = float64(row.Correct)/float64(row.Examples), float64(row.Top5)/float64(row.Examples)
		return
	}
	r.HasTrainLoss, r.TrainLoss = true, mean
	if r.WorkersUsed == nil {
		r.WorkersUsed = map[string]uint64{}
	}
	for _, s := range row.Shares {
		if int(s.Worker) < len(row.Workers) {
			r.WorkersUsed[row.Workers[s.Worker]]++
		}
	}
}

// Snapshot copies the state, so that Raft can write it while entries go on.
func (c *FSM) Snapshot() (raft.FSMSnapshot, error) {
	return &snapshot{c.State(), c.settle}, nil
}

// Restore replaces the state with that of a snapshot.
func (c *FSM) Restore(from io.ReadCloser) error {
	defer func() { _ = from.Close() }() // only read
	b, err := io.ReadAll(from)
	if err != nil {
		return fmt.Errorf("read a Raft snapshot: %w", err)
	}
	restored := &api.Control{}
	if err := proto.Unmarshal(b, restored); err != nil {
		return fmt.Errorf("parse a Raft snapshot: %w", err)
	}
	for i, j := range restored.Jobs {
		if j.GetSubmit() == nil {
			return fmt.Errorf("parse a Raft snapshot: job %d of %d has no submission", i+1, len(restored.Jobs))
		}
	}
	c.mu.Lock()
	c.state = restored
	c.mu.Unlock()
	c.watch(Change{})
	return nil
}

type snapshot struct {
	state  *api.Control
	settle func() error
}

// Persist writes the state. Before that, the ledgers' rows become durable.
func (s *snapshot) Persist(sink raft.SnapshotSink) error {
	err := s.settle()
	if err == nil {
		var b []byte
		if b, err = (proto.MarshalOptions{Deterministic: true}).Marshal(s.state); err == nil {
			_, err = sink.Write(b)
		}
	}
	if err != nil {
		return errors.Join(fmt.Errorf("write a Raft snapshot: %w", err), sink.Cancel())
	}
	return sink.Close()
}

func (s *snapshot) Release() {}

// InitialChain returns c(0) of a job. ok is false if the job has not started.
func InitialChain(r *api.JobRecord) (c digest.Sum, ok bool) {
	return digest.FromBytes(r.GetStart().GetChain())
}
