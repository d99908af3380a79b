package runs

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"google.golang.org/protobuf/proto"

	"convoy/api"
	"convoy/checkpoint"
	"convoy/digest"
	"convoy/internal/cluster/ledger"
	"convoy/internal/data/core"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/formats/rundir"
	"convoy/internal/runs/verify"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
	"convoy/job"
	"convoy/models"
)

// folder is the Run of files on this machine. Except for its labels it changes none of them, and
// it does not open the Raft log, because the run may still be training.
type folder struct {
	dir    string     // a trial has this folder only once its sweep has ended
	home   string     // the folder of the process that trains: dir, or the sweep's
	job    string     // the job's folder, or ""
	file   string     // a ledger that was named and is not in a job's folder, or ""
	model  string     // a checkpoint that was named, or ""
	plan   *SweepPlan // of a trial's sweep, or nil
	number int        // of a trial, from 1
	note   func(string)

	mu     sync.Mutex
	latest reading
	sums   map[bool]fileSum // of the newest and the best checkpoint
}

// Open returns the run in a folder that `train` made.
func Open(dir string) Run { return runAt(dir) }

func (r *folder) ID() string     { return r.dir }
func (r *folder) Reader() Reader { return &Folders{fixed: true, runs: []*folder{r}} }

// fileSum is the SHA-256 of a checkpoint.
type fileSum struct {
	path, sha256 string
	modified     int64
	step         uint64
}

// Status adds the checkpoints' SHA-256, which would make a list of many runs slow.
func (r *folder) Status(context.Context) (*api.JobStatus, error) {
	now, err := r.read()
	if err != nil {
		return nil, failure.Usage(err)
	}
	s := proto.CloneOf(now.status)
	last := r.sum(false)
	s.CheckpointStep, s.CheckpointSha256 = last.step, last.sha256
	if s.Best != nil { // a calibration changes the file that the result has recorded
		s.BestSha256 = cmp.Or(r.sum(true).sha256, s.BestSha256)
	}
	return s, nil
}

// sum is empty if there is no such checkpoint. Training may remove it at any time.
func (r *folder) sum(best bool) fileSum {
	path, err := r.Model(context.Background(), best)
	r.mu.Lock()
	defer r.mu.Unlock()
	sum := r.sums[best]
	if err == nil && (sum.path != path || sum.modified != modified(path)) {
		sum, err = copyCheckpoint(io.Discard, path)
	}
	if err != nil {
		return fileSum{}
	}
	r.sums = map[bool]fileSum{best: sum, !best: r.sums[!best]}
	return sum
}

func copyCheckpoint(to io.Writer, path string) (fileSum, error) {
	about, err := checkpoint.About(path)
	if err != nil {
		return fileSum{}, err
	}
	f, err := os.Open(path)
	if err != nil {
		return fileSum{}, err
	}
	h := sha256.New()
	_, err = io.Copy(io.MultiWriter(to, h), f)
	return fileSum{path, hex.EncodeToString(h.Sum(nil)), modified(path), uint64(about.Step)}, errors.Join(err, f.Close())
}

func (r *folder) ledger() string {
	if r.job == "" {
		return r.file
	}
	return rundir.Ledger(r.job)
}

func (r *folder) Rows(_ context.Context, from uint64) iter.Seq2[*api.LedgerRow, error] {
	return func(yield func(*api.LedgerRow, error) bool) {
		if !rundir.Exists(r.ledger()) {
			if r.plan == nil && !inUse(r.home) { // else the job has not started
				yield(nil, failure.Usagef("%s has no ledger: name the folder of a run that has started", platform.Quote(r.dir)))
			}
			return
		}
		for row, err := range ledger.ReadRows(r.ledger()) {
			if (err != nil || row.Step >= from) && !yield(row, failure.Usage(err)) {
				return
			}
		}
	}
}

func (r *folder) Began() int64 {
	for row, err := range ledger.ReadRows(r.ledger()) {
		if err == nil {
			return row.DoneUnixNanos()
		}
	}
	return 0
}

func (r *folder) History(ctx context.Context) ([]EpochJSON, error) {
	now, err := r.read()
	if err == nil {
		return now.epochs, nil
	}
	var h History // the ledger may be whole although the result or the job file is not
	if h.recipe, err = recipeOf(r); err == nil {
		h.epochs, err = ledger.EpochHistory(h.recipe, r.Rows(ctx, 0))
	}
	return h.JSON(), failure.Usage(err)
}

// checkpoints lists those in the job's folder, newest first.
func (r *folder) checkpoints() (paths []string) {
	if r.job != "" {
		for _, c := range slices.Backward(rundir.ListCheckpoints(r.job)) {
			paths = append(paths, c.Path)
		}
	}
	return paths
}

func (r *folder) Model(_ context.Context, best bool) (string, error) {
	switch {
	case r.model != "" && best:
		return "", failure.Usagef("%s is a single checkpoint: leave out --best, or name the folder of its run", platform.Quote(r.model))
	case r.model != "":
		return r.model, nil
	case !best:
		path, err := scoring.NewestState(r.dir, r.job, r.home)
		return path, failure.Usage(err)
	}
	paths := []string{filepath.Join(r.dir, rundir.Best)}
	if now, err := r.read(); err == nil && now.status.Best != nil && r.job != "" {
		paths = append(paths, rundir.CheckpointAt(r.job, int(now.status.Best.Step)))
	}
	if i := slices.IndexFunc(paths, rundir.Exists); i >= 0 {
		return paths[i], nil
	}
	return "", failure.Usagef("run %s has no best checkpoint: it has no validation split to choose one, has not saved an epoch, or keeps none (checkpoint.best); leave out --best for its newest checkpoint, or add `--validation 0.1` to its training", platform.Quote(r.dir))
}

func (r *folder) WriteModel(ctx context.Context, best bool, f *os.File) (*api.JobStatus, error) {
	path, err := r.Model(ctx, best)
	if err != nil {
		return nil, err
	}
	s, err := r.Status(ctx)
	if err != nil {
		return nil, err
	}
	sum, err := copyCheckpoint(f, path)
	if err == nil {
		_, err = scoring.Open(path) // it checks the state's digest
	}
	if best {
		s.Best, s.BestSha256 = cmp.Or(s.Best, &api.Evaluated{}), sum.sha256
		s.Best.Step = sum.step
	} else {
		s.CheckpointStep, s.CheckpointSha256 = sum.step, sum.sha256
	}
	return s, err
}

// Recipe takes the recipe from the newest readable checkpoint. Without one it is the recipe that
// this release reads from the job file.
func (r *folder) Recipe() ([]byte, error) {
	paths := r.checkpoints()
	if r.model != "" {
		paths = []string{r.model}
	} else if model := filepath.Join(r.dir, rundir.Model); rundir.Exists(model) {
		paths = append(paths, model)
	}
	var errs []error
	for _, path := range paths {
		recipe, err := checkpoint.Recipe(path)
		if err == nil {
			return r.withLaterDecisions(recipe), nil
		}
		errs = append(errs, err)
	}
	file, _, err := r.jobFile()
	if errors.Is(err, os.ErrNotExist) || r.model != "" {
		return nil, failure.Usage(errors.Join(errs...))
	}
	var m core.Manifest
	if err == nil {
		m, err = scoring.ManifestNamed(r.home, file.Data.Name)
	}
	if err != nil {
		return nil, failure.Usage(err)
	}
	// The job file does not say which layers sent factors, but the ledger's chain does.
	recipe := file.Recipe(m.ForRecipe())
	if net, err := models.ForRecipe(recipe); err == nil && !r.beginsWith(recipe) {
		recipe = recipe.WithFactors(net.Layout())
	}
	return recipe.Canonical(), nil
}

// withLaterDecisions adds to the recipe of a checkpoint what a script's epoch loop has decided since. Only
// the job file has those changes of the rate, and the end of the loop.
func (r *folder) withLaterDecisions(canonical []byte) []byte {
	file, _, err := r.jobFile()
	hasDecisions := file.StopAfter > 0 || len(file.Schedule.Changes) > 0
	if err != nil || r.model != "" || !hasDecisions {
		return canonical
	}
	recipe, err := job.ParseRecipe(canonical)
	if err != nil {
		return canonical
	}
	recipe.Schedule.Changes, recipe.StopAfter = file.Schedule.Changes, file.StopAfter
	return recipe.Canonical()
}

// beginsWith reports whether the ledger's first row links to a recipe.
func (r *folder) beginsWith(recipe job.Recipe) bool {
	var initial digest.Sum
	rows := ledger.ReadRows(r.ledger())
	for row, err := range rows {
		if err != nil {
			return false
		}
		copy(initial[:], row.GetStateDigest())
		break
	}
	for _, err := range ledger.VerifyHashChains(digest.Chain0(recipe.HashAt(0), initial), rows) {
		return err == nil
	}
	return false
}

func (r *folder) Record(ctx context.Context) (verify.Run, error) {
	recipe, err := recipeOf(r)
	if err != nil {
		return verify.Run{}, failure.Usage(err)
	}
	run := verify.Run{
		Recipe: recipe, Rows: r.Rows(ctx, 0), Digests: map[int]digest.Sum{}, Data: r.Data,
		Start:   func(context.Context) (*core.Blob, error) { return scoring.Start(r.home, recipe.Stored()) },
		Teacher: func(context.Context) (*core.Blob, error) { return scoring.Start(r.home, recipe.Teacher.Stored()) },
	}
	paths := r.checkpoints()
	if len(paths) == 0 && r.job != "" {
		paths = rundir.Models(r.dir)
	}
	for _, path := range paths {
		about, err := checkpoint.About(path)
		if err != nil {
			if r.note != nil {
				r.note(err.Error())
			}
			continue
		}
		run.Digests[about.Step] = about.Digest
		run.States = append(run.States, verify.State{Step: about.Step, File: func(context.Context) (string, error) { return path, nil }})
	}
	return run, nil
}

func (r *folder) Manifest(context.Context) (*core.Manifest, error) {
	recipe, err := recipeOf(r)
	if err != nil {
		return nil, failure.Usage(err)
	}
	return scoring.ManifestAround(r.home, recipe.Data)
}

func (r *folder) Data(life context.Context, fail func(error)) (*core.Set, *core.Lazy, error) {
	recipe, err := recipeOf(r)
	if err != nil {
		return nil, nil, failure.Usage(err)
	}
	return scoring.DataAround(life, r.home, recipe, fail)
}

// jobFile returns the job file of a run, and its current tags and notes.
func (r *folder) jobFile() (job.File, job.Metadata, error) {
	path := filepath.Join(r.dir, rundir.JobFile)
	source, err := job.ReadSource(path)
	if r.plan != nil && errors.Is(err, fs.ErrNotExist) {
		path, source = rundir.Plan, []byte(r.plan.Trials[r.number-1].JobFile)
	} else if err != nil {
		if !IsFolder(r.dir) {
			err = fmt.Errorf("%s is not in the folder of a run (%s: %w): name that folder", platform.Quote(r.dir), rundir.JobFile, fs.ErrNotExist)
		}
		return job.File{}, job.Metadata{}, err
	}
	file, err := job.Parse(source, path)
	if err != nil {
		return file, job.Metadata{}, err
	}
	var labels job.Metadata
	if err = ReadJSONFile(filepath.Join(r.dir, rundir.Labels), &labels); errors.Is(err, fs.ErrNotExist) {
		return file, file.Labels, nil
	}
	return file, labels, err
}

// Label locks the job file so that commands take turns, because the folder's own lock belongs to
// the process that trains.
func (r *folder) Label(ctx context.Context, change *api.JobLabel) (labels job.Metadata, err error) {
	dir := r.dir
	if onlyReads(change) {
		_, labels, err = r.jobFile()
		return labels, failure.Usage(err)
	}
	if r.plan != nil && !rundir.IsRun(dir) {
		return labels, failure.Usagef("a trial has no folder for them before its sweep has ended: try again then")
	}
	f, err := os.Open(filepath.Join(dir, rundir.JobFile))
	if err != nil {
		return labels, failure.Usagef("%s has no run: %w; name a folder that `job list FOLDER` shows", platform.Quote(dir), err)
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	if errors.Is(platform.AwaitLock(ctx, f), platform.ErrLocked) { // on a disk without locks, the last writer wins
		return labels, ctx.Err()
	}
	if _, labels, err = r.jobFile(); err != nil {
		return labels, failure.Usage(err)
	}
	labels = labels.With(change.Add, change.Remove, change.Notes)
	if err := labels.Check(); err != nil {
		return labels, failure.Usage(err)
	}
	return labels, WriteJSONFile(filepath.Join(dir, rundir.Labels), labels)
}

func onlyReads(l *api.JobLabel) bool { return len(l.Add)+len(l.Remove) == 0 && l.Notes == nil }
