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
	"convoy/digest"
	"convoy/internal/cluster/state"
	"convoy/internal/data/core"
	"convoy/internal/formats/rundir"
	"convoy/internal/system/failpoint"
	"convoy/internal/system/logs"
	"convoy/internal/system/sleep"
	"convoy/job"
	"convoy/optim"
	"convoy/ps/control"
	"convoy/ps/protocol"
)

// loadTrainState loads the training state from which the job starts on this
// replica, and passes it to the job's state machine. That state is the newest
// intact checkpoint, or else the initial state. Any checkpoint is safe to
// resume from, because checkpoints are written only for committed steps. The
// method runs in a background task.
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
	ts.UseThreads(d.cfg.ThreadPool)
	d.loop.post(func() {
		if d.closed {
			return
		}
		d.committedChainHashes, d.timeLeftEstimator = chainHashes, pace
		for _, file := range saved {
			d.handleEvent(file)
		}
		d.handleEvent(protocol.InitialStateLoaded{TrainState: ts})
	})
}

// repairCheckpoint fetches the job's newest recorded checkpoint from another
// replica if the local file is missing or corrupt. If the fetch fails, the
// method logs that, and the job resumes from an older checkpoint.
func (d *jobDriver) repairCheckpoint(record *api.JobRecord) {
	if _, recorded, here := d.checkpoints.NewestCheckpoint(d.jobID()); recorded == nil || here {
		return
	}
	if err := d.checkpoints.fetchIfMissing(d.ctx, d.jobID(), record.Checkpoint); err != nil {
		d.jobLog.write(d.jobID(), logs.Event("recorded checkpoint missing", zap.Error(err)),
			fmt.Sprintf("continuing without the recorded checkpoint: %v", err))
	}
}

// restoreNewestCheckpoint loads the training state from the job's newest intact
// checkpoint file. ts is nil if there is no such file. saved has the step and
// SHA-256 of that file, and of each older file that the Raft log may still
// record as the best epoch's checkpoint.
func (d *jobDriver) restoreNewestCheckpoint(record *api.JobRecord) (ts *state.TrainState, saved []protocol.CheckpointWritten) {
	files := rundir.ListCheckpoints(d.jobDir)
	for i := len(files) - 1; i >= 0; i-- {
		if ts != nil && !control.MayBecomeBestCheckpoint(record, files[i].Step) {
			continue
		}
		from, meta, err := d.readCheckpoint(files[i].Path)
		if err == nil && meta.Recipe.HashAt(meta.Step) != d.job.Recipe.HashAt(meta.Step) {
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

// readCheckpoint reads the checkpoint file at path into a newly allocated state
// with the shape of the job's model.
func (d *jobDriver) readCheckpoint(path string) (*optim.State, checkpoint.Meta, error) {
	into, err := d.cfg.NewZeroState(d.job.Recipe)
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
	defer func() { _ = f.Close() }() // the file is read-only, so a Close error loses no data
	h := sha256.New()
	if _, err := io.Copy(h, f); err != nil {
		return digest.Sum{}, fmt.Errorf("read %s: %w", path, err)
	}
	return digest.Sum(h.Sum(nil)), nil
}

// newInitialTrainState builds the job's training state before step 0, and
// fetches missing pretrained weights if necessary. If the job has already
// started, the state's hash must equal the one in the Raft log, or the method
// returns an error.
func (d *jobDriver) newInitialTrainState(record *api.JobRecord) (*state.TrainState, error) {
	first, err := d.buildInitialState()
	if errors.Is(err, core.ErrMissing) {
		first, err = d.fetchWeightsAndBuildState(err)
	}
	if err != nil {
		return nil, fmt.Errorf("initial state: %w", err)
	}
	chain := digest.Chain0(d.job.Recipe.HashAt(0), first.Digest())
	if want, ok := control.InitialChainHash(record); ok && want != chain {
		return nil, errors.New("it computes another initial state than the log has: run the same release everywhere")
	}
	return state.NewTrainState(d.job, first, 0, chain), nil
}

// startWeightsFetchRetryWindow is how long a replica keeps retrying a failed download
// of the stored weights from which a job starts. The replicas that have the
// weights may be restarting.
const startWeightsFetchRetryWindow = 10 * time.Second

// fetchWeightsAndBuildState downloads the blob with the job's starting
// weights from other replicas, and then builds the initial state. It is for a
// replica whose copy of the blob is missing or corrupt: only a quorum is sure
// to have the blob when a job starts. It returns missingErr if there is no
// replica to download from.
func (d *jobDriver) fetchWeightsAndBuildState(missingErr error) (*optim.State, error) {
	manifest, err := digest.Parse(d.job.Recipe.Stored().Manifest)
	if err != nil || d.cfg.FetchBlob == nil || len(d.members.others()) == 0 {
		return nil, missingErr
	}
	var failingSince time.Time
	for {
		err = d.cfg.FetchBlob(d.ctx, manifest)
		if err == nil {
			var first *optim.State
			first, err = d.buildInitialState()
			// ErrMissing here means that a shard of the blob turned out to be
			// corrupt, so the loop downloads the blob again.
			if !errors.Is(err, core.ErrMissing) {
				return first, err
			}
		}
		if failingSince.IsZero() {
			failingSince = time.Now()
		}
		if time.Since(failingSince) > startWeightsFetchRetryWindow || !sleep.For(d.ctx, repairRetryInterval) {
			return nil, err
		}
	}
}

// buildInitialState returns the job's parameters and optimizer slots before
// step 0. If the job continues another job or uses pretrained weights, the
// values come from a blob that the job's recipe names. If the local store lacks
// that blob, the error wraps core.ErrMissing.
func (d *jobDriver) buildInitialState() (*optim.State, error) {
	failpoint.PassIn(d.jobID(), failpoint.Initialise)
	if d.job.Recipe.Stored() == (job.Start{}) {
		return d.cfg.NewInitialState(d.job.Recipe)
	}
	store, err := core.OpenStore(filepath.Join(d.cfg.DataDir, rundir.Data))
	if err != nil {
		return nil, err
	}
	blob, err := state.OpenWarmStartBlob(store, d.job.Recipe.Stored())
	if err != nil {
		return nil, err
	}
	first, err := d.cfg.NewZeroState(d.job.Recipe)
	if err != nil {
		return nil, err
	}
	state.MarkWeightsAbsent(first.Params)
	if err := state.LoadWarmStartState(d.job.Recipe, blob, first); err != nil {
		return nil, err
	}
	return first, d.cfg.InitNonPretrainedParams(d.job.Recipe, first.Params)
}
