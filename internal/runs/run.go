package runs

import (
	"context"
	"iter"
	"os"

	"convoy/api"
	"convoy/client"
	"convoy/digest"
	"convoy/internal/data/core"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/lists"
	"convoy/internal/runs/verify"
	"convoy/job"
)

// A Run is a cluster's job or the folder of a run. It may still be training.
type Run interface {
	// ID is the job's ID or the run's path. Users can name the run by it.
	ID() string
	// Reader has the run under its ID. It gives the log and later statuses.
	Reader() Reader
	// Status describes the run. Of a cluster's job it is the status with which the job was found.
	Status(ctx context.Context) (*api.JobStatus, error)
	// Recipe returns the canonical recipe, which may be another release's. It is empty for a
	// ledger's file outside its folder.
	Recipe() ([]byte, error)
	// Rows returns the rows of the ledger, starting with a step.
	Rows(ctx context.Context, from uint64) iter.Seq2[*api.LedgerRow, error]
	// Began returns the time from which the ledger's times count, in Unix nanoseconds: the job's
	// start or, because a folder may have no log, its first step. It is 0 before that,
	// and if only the first row tells.
	Began() int64
	// History returns the results of the finished epochs.
	History(ctx context.Context) ([]EpochJSON, error)
	// Label changes the tags and notes, and returns them. An empty change needs no permission.
	Label(ctx context.Context, change *api.JobLabel) (job.Metadata, error)

	// Model returns the path of the newest or the best checkpoint. That of a cluster's job is a
	// download, which the Finder's Close removes.
	Model(ctx context.Context, best bool) (path string, err error)
	// WriteModel replaces the content of f with that checkpoint, after checking it. The
	// status that it returns has the checkpoint's step and SHA-256.
	WriteModel(ctx context.Context, best bool, f *os.File) (*api.JobStatus, error)
	// Manifest describes the data set that the run trains on. It is nil for a file outside its
	// run's folder.
	Manifest(ctx context.Context) (*core.Manifest, error)
	// Data opens that data set. A set that does not fit into memory is lazy: it can be used until
	// life ends, and calls fail if it cannot read a shard.
	Data(life context.Context, fail func(error)) (*core.Set, *core.Lazy, error)
	// Record returns what is needed to recompute the run's steps.
	Record(ctx context.Context) (verify.Run, error)
}

// A Reader has jobs and sweeps. It is a *client.Client, which documents the methods, or *Folders.
type Reader interface {
	Status(ctx context.Context, job string) (*api.JobStatus, error)
	Watch(ctx context.Context, job string, see func(*api.JobStatus) error) error
	Rows(ctx context.Context, job string, step uint64) iter.Seq2[*api.LedgerRow, error]
	Logs(ctx context.Context, job string, following bool, see func(*api.LogLine) error) error
	Search(context.Context, client.Query) (jobs []*api.JobStatus, total int, err error)
	SearchPage(ctx context.Context, q client.Query, token string) (client.Page, error)

	Sweep(ctx context.Context, sweep string) (*api.SweepRecord, error)
	WatchSweep(ctx context.Context, sweep string, see func(*api.SweepRecord) error) error
	Sweeps(context.Context) iter.Seq2[*api.SweepSummary, error]

	WriteModel(ctx context.Context, job string, best bool, f *os.File) (*api.JobStatus, error)
	Manifest(context.Context, job.Data) (core.Manifest, error)
	Shard(context.Context, digest.Sum) ([]byte, error)
	FileNames(context.Context, job.Data) ([]byte, error)
}

// Listed is one of several runs, with the status that it had when it was found.
type Listed struct {
	Run    Run
	Status *api.JobStatus
}

// Statuses returns the statuses of runs.
func Statuses(list []Listed) []*api.JobStatus {
	return lists.Map(list, func(l Listed) *api.JobStatus { return l.Status })
}

// HasTrained reports whether a network is a state of the job s. The job may have got other learning rates since.
func HasTrained(s *api.JobStatus, t *scoring.Network) bool {
	if s.GetRecipeHash() == t.Recipe.Hash().String() {
		return true
	}
	recipe, err := job.ParseRecipe([]byte(s.GetRecipe()))
	return err == nil && recipe.HashAt(t.Step) == t.Recipe.HashAt(t.Step)
}
