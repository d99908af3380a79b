package control

import (
	"errors"
	"fmt"
	"io"

	"github.com/hashicorp/raft"

	"convoy/api"
)

// Snapshot copies the state, so that Raft can write it while entries go on.
func (c *FSM) Snapshot() (raft.FSMSnapshot, error) {
	return &fsmSnapshot{c.State(), c.syncLedgers}, nil
}

// Restore replaces the state with that of a snapshot.
func (c *FSM) Restore(from io.ReadCloser) error {
	defer func() { _ = from.Close() }() // only read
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
		if j.Number == 0 { // an earlier release keeps these only as unknown fields of the submission
			j.Tags, j.Notes = j.Submit.Tags, j.Submit.Notes
		}
		// Snapshots of version 1 have neither field, or an earlier release has kept old values.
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

type fsmSnapshot struct {
	state       *api.Control
	syncLedgers func() error
}

// Persist writes the state. Before that, the ledgers' rows become durable.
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
