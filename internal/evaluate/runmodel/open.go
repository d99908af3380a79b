package runmodel

import (
	"context"
	"errors"
	"fmt"
	"os"

	"convoy/client"
	"convoy/digest"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/modelfile"
	"convoy/internal/runs"
)

// Options say how a run's model is opened.
type Options struct {
	Best bool // it is the best checkpoint instead of the newest
	// OptionalData means that the caller has other images, so a cluster need not have the job's data set.
	OptionalData bool
}

// Open returns the model that a run's name means: its newest or its best checkpoint, with its calibration.
func Open(ctx context.Context, run runs.Run, o Options) (*scoring.Network, error) {
	path, err := run.Model(ctx, o.Best)
	if err != nil {
		return nil, err
	}
	t, err := scoring.Open(path)
	if err != nil {
		return nil, UnreadableError{path, err}
	}
	if runs.AsLocal(run) == nil {
		_ = os.Remove(path) // in case a signal ends the process; otherwise the run's Finder removes the download
		t.File = run.ID()
	}
	return t, Attach(ctx, run, t, o)
}

// An UnreadableError says why Open cannot read the file at Path.
type UnreadableError struct {
	Path string
	error
}

func (e UnreadableError) Unwrap() error { return e.error }

// Attach completes a checkpoint of a run with what only the run has: the data set of a cluster's job, and the
// calibration of its folds.
func Attach(ctx context.Context, run runs.Run, t *scoring.Network, o Options) error {
	if cluster, remote := run.Reader().(*client.Client); remote {
		if err := t.SearchAlso(func() error { return useClusterData(ctx, cluster, run.ID(), t, o) }); err != nil {
			return err
		}
	}
	if t.Adjusted() {
		return nil
	}
	if err := CalibrateByFolds(ctx, run, t); err != nil && t.UnusedCalibration == nil {
		t.UnusedCalibration = fmt.Errorf("the calibration of its folds cannot be read (%w)", err)
	} else if t.Adjusted() && errors.As(t.UnusedCalibration, &modelfile.OtherWeights{}) {
		t.UnusedCalibration = nil
	}
	return ctx.Err()
}

func useClusterData(ctx context.Context, cluster *client.Client, job string, t *scoring.Network, o Options) error {
	m, err := cluster.Manifest(ctx, t.Recipe.Data)
	if err == nil {
		err = t.SetShards(m, func(sha digest.Sum) ([]byte, error) { return cluster.Shard(ctx, sha) },
			func() ([]byte, error) { return cluster.FileNames(ctx, t.Recipe.Data) })
	}
	if err != nil && !o.OptionalData {
		return fmt.Errorf("data set %s of job %s: %w; or name the set with --data", t.Recipe.Data.Name, job, err)
	}
	return nil
}

// OtherCalibrated returns the model in the calibrated file of t's run if that has other weights than t, and t has no
// calibration of its own. Otherwise it returns nil.
func OtherCalibrated(t *scoring.Network) *scoring.Network {
	other, is := errors.AsType[modelfile.OtherWeights](t.UnusedCalibration)
	if !is {
		return nil
	}
	found, _ := scoring.Open(other.File) // nil if it is damaged
	return found
}
