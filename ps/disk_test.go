package ps

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"convoy/api"
	"convoy/digest"
	"convoy/internal/cluster/bus"
	"convoy/internal/cluster/state"
	"convoy/internal/numeric/tree"
	"convoy/internal/system/failpoint"
	"convoy/internal/test/skip"
	"convoy/job"
	"convoy/optim"
	"convoy/ps/raftnode"
	"convoy/test/toyjob"
)

const toyCluster = "toy"

// toyJob is a short job on a toy network, with all that a worker would send for it.
type toyJob struct {
	recipe   job.Recipe
	partials []bus.Message // of each step, the whole batch
	last     digest.Sum    // of the state at the end
}

func newToyJob() *toyJob {
	r := toyjob.Recipe(4)
	r.Epochs = 1
	all := tree.Node{Low: 0, High: r.MicroBatches}
	toy, j := &toyJob{recipe: r}, state.NewJob(toyjob.ID, r)
	s := toyjob.Initial(j)
	ts := state.NewTrainState(j, s, 0, digest.Chain0(j.RecipeHash, s.Digest()))
	for t := range j.StepSequence.Len() {
		data, sums := toyjob.Partial(j, t, all, ts.State().Params)
		chain := ts.ChainHash()
		sent, isEvaluation := data, j.StepSequence.At(t).Evaluation
		if isEvaluation {
			sent = toyjob.Answers(j, t, all, ts.State().Params)
		}
		toy.partials = append(toy.partials, bus.Message{Data: sent, Envelope: &api.Envelope{
			Job: toyjob.ID, From: "w1", Body: &api.Envelope_Partial{Partial: &api.Partial{
				RecipeHash: j.RecipeHash[:], Step: uint64(t), Chain: chain[:], High: uint32(all.High), Chunks: 1, LossSum: sums.Loss,
				Correct: uint32(sums.Correct), Top5: uint32(sums.Top5), Examples: uint32(sums.Examples), Answers: isEvaluation,
			}},
		}})
		g := append([]float32(nil), data...)
		for i := range g {
			g[i] /= float32(sums.Examples)
		}
		ts.Apply(&state.Gradient{LedgerRow: ts.NewLedgerRow(g, sums), Data: g})
	}
	toy.last = ts.State().Digest()
	return toy
}

// work sends a step's partial as soon as the one before is over, and again with
// each head.
func (toy *toyJob) work(transport bus.Transport) (stop func(), err error) {
	return transport.Subscribe(bus.JobBroadcastSubject(toyCluster, toyjob.ID), func(m bus.Message) {
		next := uint64(0)
		switch {
		case m.GetHead() != nil:
			next = m.GetHead().Step
		case m.GetGradient() != nil:
			next = m.GetGradient().Step + 1
		case m.GetRow() != nil:
			next = m.GetRow().Step + 1
		}
		if next < uint64(len(toy.partials)) { // what is lost of this the next head has sent again
			h, p := bus.Message{Envelope: &api.Envelope{
				From: "w1", Job: toyjob.ID, Term: 1,
				Body: &api.Envelope_Hello{Hello: &api.Hello{Release: api.Release, ArithmeticVersion: job.ArithmeticVersion, Ready: true, Step: next}},
			}}, toy.partials[next]
			h.Cluster = m.Cluster
			p.Envelope = proto.CloneOf(p.Envelope)
			p.Cluster = m.Cluster
			_ = transport.Publish(bus.WorkerHeartbeatSubject(toyCluster, "w1"), h)
			_ = transport.Publish(bus.ReplicaInboxSubject(toyCluster, "r1"), p)
		}
	})
}

// live runs a replica alone in dir until the job is done and a snapshot taken, or
// until the replica stops by itself.
func (toy *toyJob) live(t *testing.T, dir string) error {
	transport := bus.NewInProcessTransport()
	defer func() { _ = transport.Close() }() // it has no disk
	stop, err := toy.work(transport)
	if err != nil {
		return err
	}
	defer stop()
	r, err := Open(Config{
		ReplicaID: "r1", ClusterName: toyCluster, DataDir: dir, Transport: transport, Log: zap.NewNop(), Raft: raftnode.Config{InitialMembers: []raftnode.Member{{ID: "r1"}}},
		Dial:            func(string) (grpc.ClientConnInterface, error) { return nil, errors.New("it is alone") },
		NewInitialState: func(r job.Recipe) (*optim.State, error) { return toyjob.Initial(state.NewJob(toyjob.ID, r)), nil },
		NewZeroState: func(r job.Recipe) (*optim.State, error) {
			return toyjob.Initial(state.NewJob(toyjob.ID, r)).Blank(), nil
		},
	})
	if err != nil {
		return err
	}
	ctx, leave := context.WithCancel(t.Context())
	defer leave()
	stopped := make(chan error, 1)
	go func() { stopped <- r.Run(ctx) }()
	for submitted := false; ; {
		changed := r.Changed()
		record := r.control.Job(toyjob.ID)
		if r.IsLeader() && !submitted && record == nil {
			submitted = true
			entry := &api.Entry{Body: &api.Entry_JobSubmit{JobSubmit: &api.JobSubmit{Job: toyjob.ID, Recipe: toy.recipe.Canonical(), CheckpointEvery: 2}}}
			if err := r.Propose(ctx, entry); err != nil {
				return <-stopped
			}
			continue
		}
		if record != nil && record.Phase.Ended() {
			break
		}
		select {
		case <-changed:
		case err := <-stopped:
			return err
		}
	}
	if err := r.node.Snapshot(); err != nil {
		return <-stopped
	}
	wrong := toy.check(r)
	leave()
	// A write in the background may fail during the check. The replica then stops answering, and its next run is checked.
	if err := <-stopped; err != nil {
		return err
	}
	return wrong
}

// check holds what a replica has of the job against what it should be.
func (toy *toyJob) check(r *Replica) error {
	record := r.control.Job(toyjob.ID)
	if record.Phase != api.Phase_PHASE_FINISHED || !bytes.Equal(record.LastDigest, toy.last[:]) {
		return fmt.Errorf("the job ends as %v (%s) with digest %x, want %s", record.Phase, record.Reason, record.LastDigest, toy.last)
	}
	if path, _, whole := r.NewestCheckpoint(toyjob.ID); !whole {
		return fmt.Errorf("the checkpoint %s is not what was recorded", path)
	}
	rows := 0
	for _, err := range r.LedgerRows(toyjob.ID, 0) {
		if err != nil {
			return fmt.Errorf("ledger: %w", err)
		}
		rows++
	}
	if rows != len(toy.partials) {
		return fmt.Errorf("the ledger has %d rows of %d", rows, len(toy.partials))
	}
	return nil
}

// faultyDisks fail one operation each, by folder.
type faultyDisks struct {
	sync.Mutex
	left map[string]*int
	what map[string]string
}

func (d *faultyDisks) decide(do failpoint.Operation, path string) error {
	d.Lock()
	defer d.Unlock()
	for dir, left := range d.left {
		if strings.HasPrefix(path, dir) {
			if *left--; *left == 0 {
				d.what[dir] = fmt.Sprintf("%s %s", do, strings.TrimPrefix(path, dir))
				return &fs.PathError{Op: string(do), Path: path, Err: syscall.EIO}
			}
		}
	}
	return nil
}

// TestEveryFaultOfTheDisk has the first operation on a replica's disk fail, in
// another run the second, and so on until a run ends before it gets there: writes,
// of which half is left, fsyncs, renames and new files, of the Raft log, its seal and
// index, snapshots, the ledger and checkpoints. Each time the replica stops with an
// error that names the file, and starts again on what is there: it ends the job with
// the right state, and all files are whole. `go test ./...` takes every eighth operation, and
// `make test-long` the others.
func TestEveryFaultOfTheDisk(t *testing.T) {
	toy := newToyJob()
	disks := &faultyDisks{left: map[string]*int{}, what: map[string]string{}}
	defer failpoint.FailDisk(disks.decide)()
	var next, passed atomic.Int64
	var runs sync.WaitGroup
	for range 8 { // most of a run is waiting
		runs.Go(func() {
			for passed.Load() == 0 {
				n := int(next.Add(1))
				if quick := n%8 == 0; quick != skip.Full() && !toy.fault(t, disks, n) {
					passed.Store(int64(n))
				}
			}
		})
	}
	runs.Wait()
	if passed.Load() < 40 {
		t.Errorf("a run has %d operations on its disk: some are not tried", passed.Load())
	}
	t.Logf("a run has fewer than %d operations", passed.Load())
}

// fault has the nth operation fail and reports whether there was one.
func (toy *toyJob) fault(t *testing.T, disks *faultyDisks, n int) bool {
	dir := t.TempDir()
	disks.Lock()
	left := n
	disks.left[dir] = &left
	disks.Unlock()
	err := toy.live(t, dir)
	disks.Lock()
	what, struck := disks.what[dir]
	delete(disks.left, dir)
	disks.Unlock()
	if !struck {
		if err != nil {
			t.Errorf("without a fault: %v", err)
		}
		return false
	}
	if err == nil || !strings.Contains(err.Error(), syscall.EIO.Error()) || !strings.Contains(err.Error(), dir) {
		t.Errorf("%d: %s fails, and the replica ends with %v", n, what, err)
	}
	if err := toy.live(t, dir); err != nil {
		t.Errorf("%d: after %s had failed it does not start again: %v", n, what, err)
	}
	return true
}
