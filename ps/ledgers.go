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
	"convoy/cluster/ledger"
	"convoy/cluster/metrics"
	"convoy/digest"
	"convoy/internal/formats/rundir"
	"convoy/ps/control"
)

// ledgers writes the committed rows of all jobs to this replica's disk, in a goroutine of
// its own, so that neither Raft nor a step waits for the disk. Rows that are missing here
// come from other replicas.
type ledgers struct {
	ctx     context.Context // for calls to other replicas
	dir     string
	members *members
	control *control.FSM
	failed  func(error) // told when the disk fails; must not block
	metrics *metrics.Replica
	log     *zap.Logger

	replayed atomic.Bool // the entries that the log had at the start are applied

	work  chan func()
	ended chan struct{}

	mu     sync.RWMutex // held for reading while work is sent
	closed bool

	// Only the ledgers' goroutine accesses these fields.
	open map[string]*openLedger
	held map[string][]*api.LedgerRow // see append
	errs map[string]error            // why a job's rows are not all there, by job
}

// openLedger is the ledger of a job that is active or being read.
type openLedger struct {
	*ledger.Ledger
	readers int
	dirty   bool // rows may not be durable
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

func newLedgers(ctx context.Context, dir string, members *members, failed func(error), metrics *metrics.Replica, log *zap.Logger) *ledgers {
	l := &ledgers{
		ctx: ctx, dir: dir, members: members, failed: failed, metrics: metrics, log: log, work: make(chan func(), 1024), ended: make(chan struct{}),
		open: map[string]*openLedger{}, held: map[string][]*api.LedgerRow{}, errs: map[string]error{},
	}
	go func() {
		defer close(l.ended)
		for f := range l.work {
			f()
		}
	}()
	return l
}

// later runs f in the ledgers' goroutine. It returns false if that has ended.
func (l *ledgers) later(f func()) bool {
	l.mu.RLock()
	defer l.mu.RUnlock()
	if !l.closed {
		l.work <- f
	}
	return !l.closed
}

// do runs f in the ledgers' goroutine and waits for it.
func (l *ledgers) do(f func() error) error {
	answer := make(chan error, 1)
	if !l.later(func() { answer <- f() }) {
		return errStopping
	}
	return <-answer
}

func (l *ledgers) path(job string) string { return rundir.Ledger(rundir.Job(l.dir, job)) }

// append writes rows that follow each other. While the log is replayed, it holds back the
// rows of a job without a folder, because a later entry may have deleted that job.
func (l *ledgers) append(job *api.JobRecord, rows []*api.LedgerRow) {
	l.later(func() {
		id := job.Submit.Job
		if held := l.held[id]; len(held) > 0 && held[len(held)-1].Step+1 != rows[0].Step {
			l.flush(job) // a snapshot came between them
		}
		l.held[id] = append(l.held[id], rows...)
		if l.replayed.Load() || rundir.Exists(rundir.Job(l.dir, id)) {
			l.flush(job)
		}
	})
}

// flush writes the rows that are held for a job.
func (l *ledgers) flush(job *api.JobRecord) {
	id := job.GetSubmit().GetJob()
	rows := l.held[id]
	if len(rows) == 0 {
		return
	}
	delete(l.held, id)
	err := l.write(job, rows)
	if err == nil || l.control.Deleted(id) {
		delete(l.errs, id)
		return
	}
	l.note(id, err)
	l.errs[id] = err
	l.log.Error("ledger rows not written, trying again with the next ones",
		zap.String("job", id), zap.Uint64("step", rows[0].Step), zap.Error(err))
}

// note reports an error of the disk. After one, a later success would prove nothing. The
// folder of a deleted job may vanish during a write, which is not such an error.
func (l *ledgers) note(id string, err error) {
	if errors.Is(err, ledger.ErrDisk) && !l.control.Deleted(id) {
		l.failed(err)
	}
}

func (l *ledgers) write(job *api.JobRecord, rows []*api.LedgerRow) error {
	led, err := l.ledger(job)
	if err == nil {
		err = l.fill(job, led, rows[0].Step)
	}
	if err == nil {
		err = led.append(rows...)
	}
	return err
}

// fill fetches the rows before step that are missing here. They are missing if a Raft
// snapshot replaced their entries, or if the file was damaged.
func (l *ledgers) fill(job *api.JobRecord, led *openLedger, step uint64) error {
	next := led.Next()
	if next >= step {
		return nil
	}
	return l.fetch(job.Submit.Job, next, step, func(rows []*api.LedgerRow) error {
		last := rows[len(rows)-1]
		if step == job.Committed && (!bytes.Equal(last.Chain, job.Chain) || !bytes.Equal(last.RecordChain, job.RecordChain)) {
			return fmt.Errorf("its rows end at step %d with other chains than the log's", last.Step)
		}
		if err := led.append(rows...); err != nil {
			return err
		}
		l.metrics.Repaired(metrics.LedgerRow, len(rows))
		return nil
	})
}

func (l *ledgers) ledger(job *api.JobRecord) (*openLedger, error) {
	id := job.Submit.Job
	if l.control.Deleted(id) {
		return nil, errDeleted
	}
	if led := l.open[id]; led != nil {
		return led, nil
	}
	chain, ok := control.InitialChain(job)
	if !ok {
		return nil, fmt.Errorf("job %s has not started", id)
	}
	if err := os.MkdirAll(filepath.Dir(l.path(id)), 0o755); err != nil {
		return nil, fmt.Errorf("folder of the ledger: %w; %w", err, ledger.ErrDisk)
	}
	led, err := ledger.Open(l.path(id), chain)
	if errors.Is(err, ledger.ErrDamaged) {
		led, err = l.replace(id, chain, err)
	}
	if err != nil {
		return nil, err
	}
	if torn := led.Torn(); torn > 0 {
		l.log.Warn("the ledger ended in a torn row, which is cut off and written again", zap.String("job", id), zap.Int64("bytes", torn))
	}
	l.open[id] = &openLedger{Ledger: led}
	return l.open[id], nil
}

// replace renames a damaged ledger and starts an empty one. Its rows come from the log and
// from other replicas.
func (l *ledgers) replace(id string, chain digest.Sum, damage error) (*ledger.Ledger, error) {
	aside := l.path(id) + ".damaged"
	if err := robustio.Rename(l.path(id), aside); err != nil {
		return nil, fmt.Errorf("%w, and cannot be set aside: %w; %w", damage, err, ledger.ErrDisk)
	}
	l.log.Warn("the ledger is damaged; it is set aside, and its rows are fetched from the other replicas",
		zap.String("job", id), zap.String("path", aside), zap.Error(damage))
	return ledger.Open(l.path(id), chain)
}

// settle returns once all rows so far are durable.
func (l *ledgers) settle() error {
	return l.do(func() error {
		for id := range l.held {
			l.flush(l.control.Job(id))
			l.release(id)
		}
		err := l.forgetDeleted()
		for _, e := range l.errs {
			err = errors.Join(err, e)
		}
		for id, led := range l.open {
			failed := led.sync()
			l.note(id, failed)
			err = errors.Join(err, failed)
		}
		return err
	})
}

// chains returns c(t+1) of the rows from a step on.
func (l *ledgers) chains(job *api.JobRecord, from int) map[int]digest.Sum {
	known := map[int]digest.Sum{}
	for row, err := range l.rows(job, uint64(from), true) {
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

// rows returns the rows from a step on. With whole, it first fetches committed rows that
// are missing here. If the file turns out to be damaged, it opens the ledger again, which
// repairs it.
func (l *ledgers) rows(job *api.JobRecord, from uint64, whole bool) iter.Seq2[*api.LedgerRow, error] {
	return func(yield func(*api.LedgerRow, error) bool) {
		if _, started := control.InitialChain(job); !started {
			return
		}
		for tries := 1; ; tries++ {
			led, err := l.readable(job, whole)
			if err != nil {
				yield(nil, err)
				return
			}
			defer l.doneReading(job.Submit.Job, led)
			again := false
			for row, err := range led.Rows(from) {
				if again = tries < 3 && (errors.Is(err, ledger.ErrDamaged) || errors.Is(err, os.ErrClosed)); again {
					l.log.Warn("opening the ledger again", zap.String("job", job.Submit.Job), zap.Error(err))
					break
				}
				if !yield(row, err) || err != nil {
					return
				}
				from = row.Step + 1
			}
			if !again {
				return
			}
			if err := l.do(func() error { return l.shut(job.Submit.Job, led) }); err != nil {
				yield(nil, err)
				return
			}
		}
	}
}

// readable opens a job's ledger, and with whole fetches missing rows. After it succeeds, call
// doneReading.
func (l *ledgers) readable(job *api.JobRecord, whole bool) (led *openLedger, err error) {
	id := job.Submit.Job
	err = l.do(func() (err error) {
		l.flush(job)
		if led, err = l.ledger(job); err == nil && whole {
			err = l.fill(job, led, job.Committed)
		}
		if err != nil {
			l.note(id, err)
			l.release(id)
			return err
		}
		led.readers++
		return nil
	})
	return led, err
}

// shut closes a ledger, unless another one has replaced it.
func (l *ledgers) shut(id string, led *openLedger) error {
	if l.open[id] != led {
		return nil
	}
	delete(l.open, id)
	return errors.Join(led.sync(), led.Close())
}

func (l *ledgers) close() error {
	l.mu.Lock()
	l.closed = true
	close(l.work)
	l.mu.Unlock()
	<-l.ended
	var err error
	for _, led := range l.open {
		err = errors.Join(err, led.sync(), led.Close())
	}
	return err
}

// complete fetches the committed rows of a job that are missing here.
func (l *ledgers) complete(job *api.JobRecord) error {
	led, err := l.readable(job, true)
	if err == nil {
		l.doneReading(job.Submit.Job, led)
	}
	return err
}

func (l *ledgers) doneReading(id string, led *openLedger) {
	l.later(func() {
		led.readers--
		l.release(id)
	})
}

// release closes a job's ledger, unless the job is active or the ledger is being read.
func (l *ledgers) release(id string) {
	if led := l.open[id]; led != nil && led.readers == 0 && !l.control.Job(id).GetActive() {
		if err := l.shut(id, led); err != nil {
			l.errs[id] = err
			l.note(id, err)
		}
	}
}

// forgetDeleted closes the ledgers of deleted jobs, and drops their rows and errors.
func (l *ledgers) forgetDeleted() (err error) {
	maps.DeleteFunc(l.errs, func(id string, _ error) bool { return l.control.Deleted(id) })
	maps.DeleteFunc(l.held, func(id string, _ []*api.LedgerRow) bool { return l.control.Deleted(id) })
	for id, led := range l.open {
		if l.control.Deleted(id) {
			delete(l.open, id)
			err = errors.Join(err, led.Close())
		}
	}
	return err
}
