package ps

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"convoy/api"
	"convoy/internal/data/core"
	"convoy/internal/formats/rundir"
	"convoy/internal/job/card"
	"convoy/internal/job/coding"
	"convoy/internal/system/sleep"
	"convoy/internal/target"
	"convoy/job"
)

// modelCardBuilder builds the model card (metadata such as class names and
// input preprocessing) for each checkpoint of one job. A card depends only on
// the Raft log, the dataset's manifest and a committed ledger row, so all
// replicas build the same card. The goroutine that writes the job's checkpoints
// owns the builder.
type modelCardBuilder struct {
	jobID  string
	recipe job.Recipe
	// dataStoreDir is the folder in which this replica stores datasets and
	// their manifests.
	dataStoreDir              string
	resolveInputPreprocessing func(job.Recipe) (job.Input, error)
	ledgers                   *ledgerStore
	jobLog                    *jobEventLog

	// datasetManifest caches the manifest of the job's dataset. It is nil until
	// readManifest succeeds.
	datasetManifest *core.Manifest
}

func (d *jobDriver) newModelCardBuilder() *modelCardBuilder {
	return &modelCardBuilder{
		jobID: d.jobID(), recipe: d.job.Recipe, dataStoreDir: filepath.Join(d.cfg.DataDir, rundir.Data), resolveInputPreprocessing: d.cfg.ResolveInputPreprocessing,
		ledgers: d.ledgers, jobLog: d.jobLog,
	}
}

// build returns the model card for the checkpoint at a committed step, or nil
// if the job's checkpoints have no cards. It blocks while the dataset's
// manifest or a needed ledger row is missing on this replica, until
// anti-entropy has fetched them. A nil record means that the job was deleted,
// and build then returns errJobDeleted.
func (b *modelCardBuilder) build(ctx context.Context, record *api.JobRecord, step int) (*card.Card, error) {
	if record == nil {
		return nil, errJobDeleted
	}
	if !record.Carded {
		return nil, nil
	}
	var thresholds []float32
	err := b.retryRead(ctx, step, func() (err error) {
		err = b.readManifest()
		if err == nil {
			thresholds, err = b.labelDecisionThresholds(record, step)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	in, err := b.resolveInputPreprocessing(b.recipe)
	if err != nil {
		return nil, err
	}
	mean, std, err := core.InputMoments(*b.datasetManifest, in)
	if err != nil {
		return nil, err
	}
	made := card.New(b.recipe, step, in, b.datasetManifest.NamesOfClasses(), mean, std)
	facts := record.Submit.Card
	if made.Input.Background == card.BackgroundAuto && facts.Background != "" {
		made.Input.Background = facts.Background
	}
	made.Input.Figure.Box, made.Thresholds = int(facts.FigureBox), thresholds
	made.Scales = b.recipe.OutputScales(b.datasetManifest.Scales)
	if record.DescribesFiles {
		made.Input.Files, err = coding.Parse(facts.Files)
		if err != nil {
			return nil, fmt.Errorf("the description of the image files %w", err)
		}
	}
	return made, made.Check()
}

// retryRead calls read with exponential backoff until read succeeds, the job is
// deleted, or ctx ends. When the backoff reaches its maximum, retryRead notes
// once in the job's event log that the checkpoint at step is delayed.
func (b *modelCardBuilder) retryRead(ctx context.Context, step int, read func() error) error {
	for pause := time.Millisecond; ; pause = min(2*pause, repairRetryInterval) {
		readErr := read()
		if readErr == nil || errors.Is(readErr, errJobDeleted) {
			return readErr
		}
		if pause < repairRetryInterval && 2*pause >= repairRetryInterval {
			b.jobLog.logCheckpointDelay(b.jobID, step, readErr)
		}
		if !sleep.For(ctx, pause) {
			return ctx.Err()
		}
	}
}

func (b *modelCardBuilder) readManifest() error {
	if b.datasetManifest != nil {
		return nil
	}
	m, err := readDatasetManifest(b.dataStoreDir, b.recipe.Data)
	if err != nil {
		return fmt.Errorf("the names of its classes are not here yet: %w", err)
	}
	b.datasetManifest = &m
	return nil
}

// labelDecisionThresholds returns the per-label decision thresholds from the
// validation pass that ended at step. It returns nil if no validation ended
// there, or if the job's task has no thresholds. The job record keeps the
// thresholds only until the next validation is committed or the job ends. After
// that, they are read from the job's ledger.
func (b *modelCardBuilder) labelDecisionThresholds(record *api.JobRecord, step int) ([]float32, error) {
	seq := b.recipe.Sequence()
	if !b.recipe.Data.Kind().Has(target.Thresholds) || seq.Val == 0 || !seq.EndsEpoch(step) {
		return nil, nil
	}
	if !record.Phase.Ended() && record.Committed < uint64(step+seq.PerEpoch()) {
		return record.Thresholds, nil
	}
	for row, err := range b.ledgers.readRows(record, uint64(step-1), false) {
		return row.GetMeasured().GetThresholds(), err
	}
	return nil, fmt.Errorf("the row of step %d, which has its thresholds, is not here yet", step-1)
}
