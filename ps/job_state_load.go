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

// loadTrainState finds the first state and gives it to the machine. That is the newest checkpoint
// that is not damaged, or state 0. Only committed steps are written, see the machine's
// saves.
func (d *jobDriver) loadTrainState(record *api.JobRecord) {
	d.repairCheckpoint(record)
	ts, saved := d.restoreNewestCheckpoint(record)
	if ts == nil {
		var err error
		ts, err = d.newInitialTrainState(record)
		if err != nil {
			d.postFailure(err)
			return
		}
	}
	chainHashes := d.ledgers.chainHashesFrom(record, ts.Step())
	pace := d.newTimeLeftEstimator(record)
	ts.UseThreads(d.cfg.Pool)
	d.loop.post(func() {
		if d.closed {
			return
		}
		d.committedChainHashes, d.timeLeftEstimator = chainHashes, pace
		for _, file := range saved {
			d.handleEvent(file)
		}
		d.handleEvent(protocol.StatePrepared{TrainState: ts})
	})
}

// repairCheckpoint fetches the recorded checkpoint if it is missing or damaged here.
// Without it the job continues from an older one.
func (d *jobDriver) repairCheckpoint(record *api.JobRecord) {
	if _, recorded, here := d.checkpoints.Checkpoint(d.jobID()); recorded == nil || here {
		return
	}
	if err := d.checkpoints.fetchIfMissing(d.ctx, d.jobID(), record.Checkpoint); err != nil {
		d.jobLog.write(d.jobID(), logs.Event("recorded checkpoint missing", zap.Error(err)),
			fmt.Sprintf("continuing without the recorded checkpoint: %v", err))
	}
}

// restoreNewestCheckpoint returns the state of the newest checkpoint that is not damaged, nil
// without one. saved has its file, and older ones that may yet be recorded as the best.
func (d *jobDriver) restoreNewestCheckpoint(record *api.JobRecord) (ts *state.TrainState, saved []protocol.CheckpointWritten) {
	files := rundir.ListCheckpoints(d.dir)
	for i := len(files) - 1; i >= 0; i-- {
		if ts != nil && !control.MayBecomeBest(record, files[i].Step) {
			continue
		}
		from, meta, err := d.readCheckpoint(files[i].Path)
		if err == nil && meta.Recipe.Hash() != d.job.Hash {
			err = fmt.Errorf("%s belongs to another recipe", files[i].Path)
		}
		var sha digest.Sum
		if err == nil {
			sha, err = fileDigest(files[i].Path)
		}
		if err != nil {
			d.jobLog.write(d.jobID(), logs.Event("checkpoint passed over", zap.Error(err)), fmt.Sprintf("checkpoint skipped: %v", err))
			continue
		}
		saved = append(saved, protocol.CheckpointWritten{Step: meta.Step, SHA256: sha})
		if ts == nil {
			d.jobLog.write(d.jobID(), logs.Event("checkpoint loaded", zap.Int("step", meta.Step)),
				fmt.Sprintf("continuing from the checkpoint at step %d", meta.Step))
			ts = state.NewTrainState(d.job, from, meta.Step, meta.Chain)
		}
	}
	return ts, saved
}

// readCheckpoint reads a checkpoint of the job.
func (d *jobDriver) readCheckpoint(path string) (*optim.State, checkpoint.Meta, error) {
	into, err := d.cfg.Zeros(d.job.Recipe)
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

// newInitialTrainState returns state 0. It must be the one that the log has.
func (d *jobDriver) newInitialTrainState(record *api.JobRecord) (*state.TrainState, error) {
	first, err := d.buildInitialState()
	if errors.Is(err, core.ErrMissing) {
		first, err = d.fetchBlobAndBuildInitialState(err)
	}
	if err != nil {
		return nil, fmt.Errorf("initial state: %w", err)
	}
	chain := digest.Chain0(d.job.Hash, first.Digest())
	if want, ok := control.InitialChainHash(record); ok && want != chain {
		return nil, errors.New("it computes another initial state than the log has: run the same release everywhere")
	}
	return state.NewTrainState(d.job, first, 0, chain), nil
}

// blobFetchRetryPeriod is how long a replica repeats a fetch that fails, since the others may be restarting.
const blobFetchRetryPeriod = 10 * time.Second

// fetchBlobAndBuildInitialState is initial for a replica that lacks the blob, or has found it damaged. Only a majority
// is sure to have it when the job begins.
func (d *jobDriver) fetchBlobAndBuildInitialState(missingErr error) (*optim.State, error) {
	manifest, err := digest.Parse(d.job.Recipe.Stored().Manifest)
	if err != nil || d.cfg.Fetch == nil || len(d.members.others()) == 0 {
		return nil, missingErr
	}
	var failingSince time.Time
	for {
		err = d.cfg.Fetch(d.ctx, manifest)
		if err == nil {
			var first *optim.State
			first, err = d.buildInitialState()
			if !errors.Is(err, core.ErrMissing) { // else it has found a damaged shard
				return first, err
			}
		}
		if failingSince.IsZero() {
			failingSince = time.Now()
		}
		if time.Since(failingSince) > blobFetchRetryPeriod || !sleep.For(d.ctx, repairRetryInterval) {
			return nil, err
		}
	}
}

// buildInitialState returns the state that the recipe gives. If the job continues another one or has
// pretrained weights, the recipe names a blob. If the store lacks it, the error wraps
// core.ErrMissing.
func (d *jobDriver) buildInitialState() (*optim.State, error) {
	failpoint.PassIn(d.jobID(), failpoint.Initialise)
	if d.job.Recipe.Stored() == (job.Start{}) {
		return d.cfg.Initial(d.job.Recipe)
	}
	store, err := core.OpenStore(filepath.Join(d.cfg.Dir, rundir.Data))
	if err != nil {
		return nil, err
	}
	blob, err := state.StoredBlob(store, d.job.Recipe.Stored())
	if err != nil {
		return nil, err
	}
	first, err := d.cfg.Zeros(d.job.Recipe)
	if err != nil {
		return nil, err
	}
	state.MarkAbsent(first.Params)
	if err := state.Load(d.job.Recipe, blob, first); err != nil {
		return nil, err
	}
	return first, d.cfg.Complete(d.job.Recipe, first.Params)
}
