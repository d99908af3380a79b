package ps

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"go.uber.org/zap"

	"convoy/api"
	"convoy/checkpoint"
	"convoy/cluster/state"
	"convoy/data/core"
	"convoy/digest"
	"convoy/internal/formats/rundir"
	"convoy/internal/system/failpoint"
	"convoy/internal/system/logs"
	"convoy/internal/system/sleep"
	"convoy/job"
	"convoy/optim"
	"convoy/ps/control"
	"convoy/ps/protocol"
)

// prepare finds the first state and gives it to the machine. That is the newest checkpoint
// that is not damaged, or state 0. Only committed steps are written, see the machine's
// saves.
func (s *jobShell) prepare(record *api.JobRecord) {
	s.repairCheckpoint(record)
	keeper, saved := s.fromCheckpoint(record)
	if keeper == nil {
		var err error
		if keeper, err = s.fromStart(record); err != nil {
			s.giveUp(err)
			return
		}
	}
	known := s.ledgers.chains(record, keeper.Step())
	pace := s.paceAfter(record)
	keeper.UseThreads(s.cfg.Pool)
	s.loop.post(func() {
		if s.closed {
			return
		}
		s.known, s.pace = known, pace
		for _, file := range saved {
			s.step(file)
		}
		s.step(protocol.StatePrepared{TrainState: keeper})
	})
}

// repairCheckpoint fetches the recorded checkpoint if it is missing or damaged here.
// Without it the job continues from an older one.
func (s *jobShell) repairCheckpoint(record *api.JobRecord) {
	if _, recorded, here := s.checkpoints.Checkpoint(s.id()); recorded == nil || here {
		return
	}
	if err := s.checkpoints.fetch(s.ctx, s.id(), record.Checkpoint); err != nil {
		s.journal.write(s.id(), logs.Event("recorded checkpoint missing", zap.Error(err)),
			fmt.Sprintf("continuing without the recorded checkpoint: %v", err))
	}
}

// fromCheckpoint returns the state of the newest checkpoint that is not damaged, nil
// without one. saved has its file, and older ones that may yet be recorded as the best.
func (s *jobShell) fromCheckpoint(record *api.JobRecord) (keeper *state.TrainState, saved []protocol.CheckpointWritten) {
	files := rundir.ListCheckpoints(s.dir)
	for i := len(files) - 1; i >= 0; i-- {
		if keeper != nil && !control.MayBecomeBest(record, files[i].Step) {
			continue
		}
		from, meta, err := s.load(files[i].Path)
		if err == nil && meta.Recipe.Hash() != s.job.Hash {
			err = fmt.Errorf("%s belongs to another recipe", files[i].Path)
		}
		var sha digest.Sum
		if err == nil {
			sha, err = fileDigest(files[i].Path)
		}
		if err != nil {
			s.journal.write(s.id(), logs.Event("checkpoint passed over", zap.Error(err)), fmt.Sprintf("checkpoint skipped: %v", err))
			continue
		}
		saved = append(saved, protocol.CheckpointWritten{Step: meta.Step, SHA256: sha})
		if keeper == nil {
			s.journal.write(s.id(), logs.Event("checkpoint loaded", zap.Int("step", meta.Step)),
				fmt.Sprintf("continuing from the checkpoint at step %d", meta.Step))
			keeper = state.NewTrainState(s.job, from, meta.Step, meta.Chain)
		}
	}
	return keeper, saved
}

// load reads a checkpoint of the job.
func (s *jobShell) load(path string) (*optim.State, checkpoint.Meta, error) {
	into, err := s.cfg.Zeros(s.job.Recipe)
	if err != nil {
		return nil, checkpoint.Meta{}, err
	}
	meta, err := checkpoint.Load(path, into)
	return into, meta, err
}

func fileDigest(path string) (digest.Sum, error) {
	f, err := os.Open(path)
	if err != nil {
		return digest.Sum{}, err
	}
	defer func() { _ = f.Close() }() // only read
	h := sha256.New()
	if _, err := io.Copy(h, f); err != nil {
		return digest.Sum{}, fmt.Errorf("read %s: %w", path, err)
	}
	return digest.Sum(h.Sum(nil)), nil
}

// fromStart returns state 0. It must be the one that the log has.
func (s *jobShell) fromStart(record *api.JobRecord) (*state.TrainState, error) {
	first, err := s.initial()
	if errors.Is(err, core.ErrMissing) {
		first, err = s.fetchInitial(err)
	}
	if err != nil {
		return nil, fmt.Errorf("initial state: %w", err)
	}
	chain := digest.Chain0(s.job.Hash, first.Digest())
	if want, ok := control.InitialChain(record); ok && want != chain {
		return nil, errors.New("it computes another initial state than the log has: run the same release everywhere")
	}
	return state.NewTrainState(s.job, first, 0, chain), nil
}

// fetchFor is how long a replica repeats a fetch that fails, since the others may be restarting.
const fetchFor = 10 * time.Second

// fetchInitial is initial for a replica that lacks the blob, or has found it damaged. Only a majority
// is sure to have it when the job begins.
func (s *jobShell) fetchInitial(lack error) (*optim.State, error) {
	manifest, err := digest.Parse(s.job.Recipe.Stored().Manifest)
	if err != nil || s.cfg.Fetch == nil || len(s.members.others()) == 0 {
		return nil, lack
	}
	var failingSince time.Time
	for {
		if err = s.cfg.Fetch(s.ctx, manifest); err == nil {
			var first *optim.State
			if first, err = s.initial(); !errors.Is(err, core.ErrMissing) { // else it has found a damaged shard
				return first, err
			}
		}
		if failingSince.IsZero() {
			failingSince = time.Now()
		}
		if time.Since(failingSince) > fetchFor || !sleep.For(s.ctx, completeEvery) {
			return nil, err
		}
	}
}

// initial returns the state that the recipe gives. If the job continues another one or has
// pretrained weights, the recipe names a blob. If the store lacks it, the error wraps
// core.ErrMissing.
func (s *jobShell) initial() (*optim.State, error) {
	failpoint.PassIn(s.id(), failpoint.Initialise)
	if s.job.Recipe.Stored() == (job.Start{}) {
		return s.cfg.Initial(s.job.Recipe)
	}
	store, err := core.OpenStore(filepath.Join(s.cfg.Dir, rundir.Data))
	if err != nil {
		return nil, err
	}
	blob, err := state.StoredBlob(store, s.job.Recipe.Stored())
	if err != nil {
		return nil, err
	}
	first, err := s.cfg.Zeros(s.job.Recipe)
	if err != nil {
		return nil, err
	}
	state.MarkAbsent(first.Params)
	if err := state.Load(s.job.Recipe, blob, first); err != nil {
		return nil, err
	}
	return first, s.cfg.Complete(s.job.Recipe, first.Params)
}
