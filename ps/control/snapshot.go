package control

import (
	"errors"
	"fmt"
	"io"

	"github.com/hashicorp/raft"

	"convoy/api"
)

// Snapshot implements raft.FSM. It copies the FSM's state, so that Raft can
// write the snapshot to disk while the FSM applies further entries.
func (c *FSM) Snapshot() (raft.FSMSnapshot, error) {
	return &fsmSnapshot{c.State(), c.syncLedgers}, nil
}

// Restore implements raft.FSM. It replaces the FSM's whole state with that of a
// Raft snapshot, and then calls onChange with the zero Change.
func (c *FSM) Restore(from io.ReadCloser) error {
	defer func() { _ = from.Close() }() // the snapshot is read-only, so a Close error loses no data
	restored, err := readSnapshot(from)
	if err != nil {
		return fmt.Errorf("parse a Raft snapshot: %w", err)
	}
	jobs := newJobTable()
	for b := restored.Tombstones; len(b) >= len(tombstone{}); b = b[len(tombstone{}):] {
		jobs.tombstones[tombstone(b)] = true
	}
	var last uint64
	for i, j := range restored.Jobs {
		if j.GetSubmit() == nil || jobs.find(j.Submit.Job) != nil {
			return fmt.Errorf("parse a Raft snapshot: job %d of %d has no submission of its own", i+1, len(restored.Jobs))
		}
		// A record without a number comes from an older release, which kept the
		// job's tags and notes only inside the submission, as unknown protobuf
		// fields.
		if j.Number == 0 {
			j.Tags, j.Notes = j.Submit.Tags, j.Submit.Notes
		}
		// Recompute the job's Number and Active fields. Snapshots of log
		// version 1 lack both, and an older release may have carried outdated
		// values along as unknown protobuf fields.
		j.Number, j.Active = max(j.Number, last+1), j.Active && restored.Version > 1 || j.Phase.Running()
		last = j.Number
		jobs.updateIndexes(j)
	}
	restored.Jobs, restored.Submitted = nil, max(restored.Submitted, last)
	c.mu.Lock()
	jobs.queueRevision += c.jobs.queueRevision + 1
	c.state, c.jobs = restored, jobs
	c.sweeps = extractSweepTable(restored)
	c.autoAdmitJobUnderLogVersion1()
	c.jobs.takeChanged()
	c.mu.Unlock()
	c.onChange(Change{})
	return nil
}

// fsmSnapshot is a point-in-time copy of the FSM's state. It implements
// raft.FSMSnapshot.
type fsmSnapshot struct {
	state       *api.Control
	syncLedgers func() error
}

// Persist writes the Raft snapshot to sink. It first makes all committed ledger
// rows durable, because Raft afterwards deletes the log entries from which
// those rows could be rebuilt.
func (s *fsmSnapshot) Persist(sink raft.SnapshotSink) error {
	err := s.syncLedgers()
	if err == nil {
		err = writeSnapshot(sink, s.state)
	}
	if err != nil {
		return errors.Join(fmt.Errorf("write a Raft snapshot: %w", err), sink.Cancel())
	}
	return sink.Close()
}

func (s *fsmSnapshot) Release() {}
