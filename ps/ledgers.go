package ps

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"

	"github.com/rogpeppe/go-internal/robustio"
	"go.uber.org/zap"

	"convoy/api"
	"convoy/digest"
	"convoy/internal/cluster/ledger"
	"convoy/internal/cluster/metrics"
	"convoy/internal/formats/rundir"
	"convoy/ps/control"
)

// ledgerStore manages the jobs' ledgers on this replica's disk. A ledger is an
// append-only file with one row for each committed step of a job. The store
// writes on its own goroutine, the ledger goroutine, so that neither Raft nor a
// training step waits for the disk. Ledgers have no gaps: the store first
// fetches missing earlier rows from other replicas.
type ledgerStore struct {
	// ctx bounds the gRPC calls that fetch ledger rows from other replicas. It
	// is cancelled when the replica stops.
	ctx     context.Context
	dataDir string
	members *memberList
	control *control.FSM
	// onDiskError is called when a ledger operation fails because of the disk,
	// and stops the replica. It must not block.
	onDiskError func(error)
	metrics     *metrics.Replica
	log         *zap.Logger

	// keepsOpen prevents closing the ledgers of inactive jobs. An epoch loop pauses
	// its job for each change of the rates, and opening a ledger reads all its rows.
	keepsOpen bool

	// raftLogReplayed is true once the FSM has applied all entries that the
	// Raft log had at startup.
	raftLogReplayed atomic.Bool

	workQueue chan func()
	done      chan struct{}

	// mu guards closed. A sender holds the read lock while it sends on
	// workQueue, so that the channel cannot be closed during the send.
	mu     sync.RWMutex
	closed bool

	// Only the ledger goroutine, which executes the functions from workQueue,
	// accesses the fields below.
	openLedgersByJob map[string]*openLedger
	// pendingRowsByJob has, by job ID, the committed ledger rows that are not
	// written yet. While the Raft log is replayed, rows wait here if their job
	// has no folder, because a later entry may delete the job.
	pendingRowsByJob map[string][]*api.LedgerRow
	// writeErrByJob has, by job ID, the error that left a job's ledger file
	// incomplete. No Raft snapshot can be written while the map has an entry.
	writeErrByJob map[string]error
}

// openLedger is the open ledger file (one row for each committed step) of a job
// that is active or is being read. Only the ledgerStore's goroutine changes its
// fields.
type openLedger struct {
	*ledger.Ledger
	readerCount int
	// dirty is true if rows have been appended to the ledger file since its
	// last successful fsync.
	dirty bool
}

func (o *openLedger) append(rows ...*api.LedgerRow) error {
	o.dirty = true
	return o.Append(rows...)
}

func (o *openLedger) sync() (err error) {
	if o.dirty {
		err = o.Sync()
		o.dirty = err != nil
	}
	return err
}

func newLedgerStore(ctx context.Context, dir string, members *memberList, onDiskError func(error), metrics *metrics.Replica, log *zap.Logger) *ledgerStore {
	l := &ledgerStore{
		ctx: ctx, dataDir: dir, members: members, onDiskError: onDiskError, metrics: metrics, log: log, workQueue: make(chan func(), 1024), done: make(chan struct{}),
		openLedgersByJob: map[string]*openLedger{}, pendingRowsByJob: map[string][]*api.LedgerRow{}, writeErrByJob: map[string]error{},
	}
	go func() {
		defer close(l.done)
		for f := range l.workQueue {
			f()
		}
	}()
	return l
}

// enqueue queues f to run on the goroutine that writes the ledger files. It
// blocks while the queue is full. If the store is closed, it drops f and
// returns false.
func (l *ledgerStore) enqueue(f func()) bool {
	l.mu.RLock()
	defer l.mu.RUnlock()
	if !l.closed {
		l.workQueue <- f
	}
	return !l.closed
}

// enqueueAndWait runs f on the goroutine that writes the ledger files, and
// returns f's error. It returns errReplicaStopping if the store is closed.
func (l *ledgerStore) enqueueAndWait(f func() error) error {
	answer := make(chan error, 1)
	if !l.enqueue(func() { answer <- f() }) {
		return errReplicaStopping
	}
	return <-answer
}

func (l *ledgerStore) path(jobID string) string { return rundir.Ledger(rundir.Job(l.dataDir, jobID)) }

// appendRows asynchronously appends the rows of consecutive committed steps to
// a job's ledger file. While the Raft log is replayed, it buffers the rows of a
// job that has no folder, because a later log entry may delete that job.
func (l *ledgerStore) appendRows(job *api.JobRecord, rows []*api.LedgerRow) {
	l.enqueue(func() {
		jobID := job.Submit.Job
		if pending := l.pendingRowsByJob[jobID]; len(pending) > 0 && pending[len(pending)-1].Step+1 != rows[0].Step {
			// The new rows do not continue the buffered rows, because a Raft
			// snapshot skipped the steps in between. Write the buffered rows first.
			l.flushPendingRows(job)
		}
		l.pendingRowsByJob[jobID] = append(l.pendingRowsByJob[jobID], rows...)
		if l.raftLogReplayed.Load() || rundir.Exists(rundir.Job(l.dataDir, jobID)) {
			l.flushPendingRows(job)
		}
	})
}

// flushPendingRows writes a job's buffered rows to its ledger file. If the
// write fails, it records the error and drops the rows, and the next write
// fetches them from another replica.
func (l *ledgerStore) flushPendingRows(job *api.JobRecord) {
	jobID := job.GetSubmit().GetJob()
	rows := l.pendingRowsByJob[jobID]
	if len(rows) == 0 {
		return
	}
	delete(l.pendingRowsByJob, jobID)
	err := l.writeRows(job, rows)
	if err == nil || l.control.IsJobDeleted(jobID) {
		delete(l.writeErrByJob, jobID)
		return
	}
	l.failReplicaOnDiskError(jobID, err)
	l.writeErrByJob[jobID] = err
	l.log.Error("ledger rows not written, trying again with the next ones",
		zap.String("job", jobID), zap.Uint64("step", rows[0].Step), zap.Error(err))
}

// failReplicaOnDiskError stops the replica if err is a disk error, because after a
// failed write or fsync a later success would not prove that the data is
// durable. It ignores the errors of a deleted job, whose folder may vanish
// during a write.
func (l *ledgerStore) failReplicaOnDiskError(jobID string, err error) {
	if errors.Is(err, ledger.ErrDiskWrite) && !l.control.IsJobDeleted(jobID) {
		l.onDiskError(err)
	}
}

func (l *ledgerStore) writeRows(job *api.JobRecord, rows []*api.LedgerRow) error {
	led, err := l.getOrOpen(job)
	if err == nil {
		err = l.backfillRows(job, led, rows[0].Step)
	}
	if err == nil {
		err = led.append(rows...)
	}
	return err
}

// backfillRows fetches from another replica the rows before endStep that a
// job's local ledger lacks, and appends them. Rows are missing if a Raft
// snapshot replaced their log entries, or if the ledger file was corrupt.
func (l *ledgerStore) backfillRows(job *api.JobRecord, led *openLedger, endStep uint64) error {
	next := led.NextStep()
	if next >= endStep {
		return nil
	}
	return l.fetchRows(job.Submit.Job, next, endStep, func(rows []*api.LedgerRow) error {
		last := rows[len(rows)-1]
		if endStep == job.Committed && (!bytes.Equal(last.Chain, job.Chain) || !bytes.Equal(last.RecordChain, job.RecordChain)) {
			return fmt.Errorf("its rows end at step %d with other chains than the log's", last.Step)
		}
		if err := led.append(rows...); err != nil {
			return err
		}
		l.metrics.CountRefetchedObjects(metrics.LabelLedgerRow, len(rows))
		return nil
	})
}

func (l *ledgerStore) getOrOpen(job *api.JobRecord) (*openLedger, error) {
	jobID := job.Submit.Job
	if l.control.IsJobDeleted(jobID) {
		return nil, errJobDeleted
	}
	if led := l.openLedgersByJob[jobID]; led != nil {
		return led, nil
	}
	chain, ok := control.InitialChainHash(job)
	if !ok {
		return nil, fmt.Errorf("job %s has not started", jobID)
	}
	if err := os.MkdirAll(filepath.Dir(l.path(jobID)), 0o755); err != nil {
		return nil, fmt.Errorf("folder of the ledger: %w; %w", err, ledger.ErrDiskWrite)
	}
	led, err := ledger.Open(l.path(jobID), chain)
	if errors.Is(err, ledger.ErrDamaged) {
		led, err = l.replaceDamagedLedger(jobID, chain, err)
	}
	if err != nil {
		return nil, err
	}
	if torn := led.TruncatedTailBytes(); torn > 0 {
		l.log.Warn("the ledger ended in a torn row, which is cut off and written again", zap.String("job", jobID), zap.Int64("bytes", torn))
	}
	l.openLedgersByJob[jobID] = &openLedger{Ledger: led}
	return l.openLedgersByJob[jobID], nil
}

// replaceDamagedLedger renames a corrupt ledger file by appending ".damaged",
// and opens an empty ledger in its place. The replica later refills the new
// ledger from the Raft log and from other replicas.
func (l *ledgerStore) replaceDamagedLedger(jobID string, initialChainHash digest.Sum, damage error) (*ledger.Ledger, error) {
	aside := l.path(jobID) + ".damaged"
	if err := robustio.Rename(l.path(jobID), aside); err != nil {
		return nil, fmt.Errorf("%w, and cannot be set aside: %w; %w", damage, err, ledger.ErrDiskWrite)
	}
	l.log.Warn("the ledger is damaged; it is set aside, and its rows are fetched from the other replicas",
		zap.String("job", jobID), zap.String("path", aside), zap.Error(damage))
	return ledger.Open(l.path(jobID), initialChainHash)
}

// syncAll writes and fsyncs all ledger rows that have been queued so far. It
// returns an error if any job's ledger is incomplete or cannot be synced.
func (l *ledgerStore) syncAll() error {
	return l.enqueueAndWait(func() error {
		for jobID := range l.pendingRowsByJob {
			l.flushPendingRows(l.control.Job(jobID))
			l.closeIfUnused(jobID)
		}
		err := l.dropDeletedJobs()
		for _, e := range l.writeErrByJob {
			err = errors.Join(err, e)
		}
		for jobID, led := range l.openLedgersByJob {
			failed := led.sync()
			l.failReplicaOnDiskError(jobID, failed)
			err = errors.Join(err, failed)
		}
		return err
	})
}

// chainHashesFrom reads a job's ledger from firstStep on. It returns a map from
// each step to the chain hash (the running hash of all gradients) after that
// step. After a read error, it returns the hashes that it has read so far.
func (l *ledgerStore) chainHashesFrom(job *api.JobRecord, firstStep int) map[int]digest.Sum {
	known := map[int]digest.Sum{}
	for row, err := range l.readRows(job, uint64(firstStep), true) {
		if err != nil {
			l.log.Warn("ledger not read to its end", zap.String("job", job.Submit.Job), zap.Error(err))
			break
		}
		if c, ok := digest.FromBytes(row.Chain); ok {
			known[int(row.Step)] = c
		}
	}
	return known
}

// readRows iterates over a job's ledger rows from firstStep on. If fetchMissing
// is true, it first fetches from other replicas the committed rows that this
// replica lacks. If the file turns out to be corrupt, readRows reopens the
// ledger, which repairs it, and continues.
func (l *ledgerStore) readRows(job *api.JobRecord, firstStep uint64, fetchMissing bool) iter.Seq2[*api.LedgerRow, error] {
	return func(yield func(*api.LedgerRow, error) bool) {
		if _, started := control.InitialChainHash(job); !started {
			return
		}
		for tries := 1; ; tries++ {
			led, err := l.openForReading(job, fetchMissing)
			if err != nil {
				yield(nil, err)
				return
			}
			defer l.doneReading(job.Submit.Job, led)
			again := false
			for row, err := range led.Rows(firstStep) {
				again = tries < 3 && (errors.Is(err, ledger.ErrDamaged) || errors.Is(err, os.ErrClosed))
				if again {
					l.log.Warn("opening the ledger again", zap.String("job", job.Submit.Job), zap.Error(err))
					break
				}
				if !yield(row, err) || err != nil {
					return
				}
				firstStep = row.Step + 1
			}
			if !again {
				return
			}
			if err := l.enqueueAndWait(func() error { return l.closeLedger(job.Submit.Job, led) }); err != nil {
				yield(nil, err)
				return
			}
		}
	}
}

// openForReading opens a job's ledger and registers a reader, which keeps the
// file open. If fetchMissing is true, it first fetches missing committed rows
// from other replicas. After it succeeds, call doneReading.
func (l *ledgerStore) openForReading(job *api.JobRecord, fetchMissing bool) (led *openLedger, err error) {
	jobID := job.Submit.Job
	err = l.enqueueAndWait(func() (err error) {
		l.flushPendingRows(job)
		led, err = l.getOrOpen(job)
		if err == nil && fetchMissing {
			err = l.backfillRows(job, led, job.Committed)
		}
		if err != nil {
			l.failReplicaOnDiskError(jobID, err)
			l.closeIfUnused(jobID)
			return err
		}
		led.readerCount++
		return nil
	})
	return led, err
}

// closeLedger syncs and closes the ledger file led. It does nothing if led has
// already been closed, or replaced by a reopened ledger of the same job.
func (l *ledgerStore) closeLedger(jobID string, led *openLedger) error {
	if l.openLedgersByJob[jobID] != led {
		return nil
	}
	delete(l.openLedgersByJob, jobID)
	return errors.Join(led.sync(), led.Close())
}

func (l *ledgerStore) close() error {
	l.mu.Lock()
	l.closed = true
	close(l.workQueue)
	l.mu.Unlock()
	<-l.done
	var err error
	for _, led := range l.openLedgersByJob {
		err = errors.Join(err, led.sync(), led.Close())
	}
	return err
}

// fetchMissingRows completes a job's local ledger by fetching the missing
// committed rows from other replicas.
func (l *ledgerStore) fetchMissingRows(job *api.JobRecord) error {
	led, err := l.openForReading(job, true)
	if err == nil {
		l.doneReading(job.Submit.Job, led)
	}
	return err
}

func (l *ledgerStore) doneReading(jobID string, led *openLedger) {
	l.enqueue(func() {
		led.readerCount--
		l.closeIfUnused(jobID)
	})
}

// closeIfUnused closes a job's ledger file, unless the job is active, the
// ledger has a reader, or the store keeps all ledgers open.
func (l *ledgerStore) closeIfUnused(jobID string) {
	if led := l.openLedgersByJob[jobID]; led != nil && led.readerCount == 0 && !l.keepsOpen && !l.control.Job(jobID).GetActive() {
		if err := l.closeLedger(jobID, led); err != nil {
			l.writeErrByJob[jobID] = err
			l.failReplicaOnDiskError(jobID, err)
		}
	}
}

// dropDeletedJobs closes the ledger files of deleted jobs, and discards those
// jobs' buffered rows and recorded write errors.
func (l *ledgerStore) dropDeletedJobs() (err error) {
	maps.DeleteFunc(l.writeErrByJob, func(jobID string, _ error) bool { return l.control.IsJobDeleted(jobID) })
	maps.DeleteFunc(l.pendingRowsByJob, func(jobID string, _ []*api.LedgerRow) bool { return l.control.IsJobDeleted(jobID) })
	for jobID, led := range l.openLedgersByJob {
		if l.control.IsJobDeleted(jobID) {
			delete(l.openLedgersByJob, jobID)
			err = errors.Join(err, led.Close())
		}
	}
	return err
}
