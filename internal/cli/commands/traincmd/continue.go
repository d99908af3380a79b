package traincmd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"convoy/checkpoint"
	"convoy/coordinator"
	"convoy/data"
	"convoy/internal/cli"
	"convoy/internal/cluster/state"
	"convoy/internal/inspect"
	"convoy/internal/jobs/source"
	"convoy/internal/runs"
	"convoy/internal/runs/rundir"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
	"convoy/job"
	"convoy/models"
	"convoy/optim"
)

// former is a finished training, read from a run's folder or a checkpoint. Another job can
// continue it.
type former struct {
	run    string // as the user named it
	file   job.File
	about  checkpoint.Meta
	state  *optim.State
	epochs int // trained so far
}

// planContinued plans a job that starts from the state of another job. That is the case if
// --resume names a finished run or a checkpoint and the flags ask for more epochs, or if
// --job names the file of such a job. It prepares a folder that the job then starts in like
// a resumed one. For other runs it does nothing and returns false.
func (f trainFlags) planContinued(c *cobra.Command, r *trainRun, given []string) (bool, error) {
	var file job.File
	var pieces *data.Set
	var err error
	switch {
	case f.resume != "" && f.jobFile == "":
		file, pieces, err = continued(c.Context(), f.resume, given)
	case f.resume == "" && f.jobFile != "":
		file, pieces, err = startedBefore(c.Context(), f.jobFile, given)
	}
	if c.Context().Err() != nil {
		return false, c.Context().Err()
	}
	if err != nil || pieces == nil {
		return false, failure.Usage(err)
	}
	if err := checkFree(f.out); err != nil {
		return false, err
	}
	if r.dir = f.out; r.dir == "" {
		if r.dir, err = NewFolder(file.Name); err != nil {
			return false, err
		}
	}
	r.file, r.resumed = file, true
	if err := prepare(r.dir, file, pieces); err != nil {
		if f.out == "" {
			err = errors.Join(err, os.Remove(r.dir))
		}
		return false, err
	}
	from := file.Schedule.Start
	cli.Note(c, fmt.Sprintf("a new job continues from epoch %d of %s, state %s", from.Epochs, platform.Quote(from.Run), from.State))
	return true, nil
}

// continued returns the resolved file of a job that continues a run, and the pieces of the
// state that it starts from. The pieces are nil if the run has not finished, or if the flags
// ask for nothing new.
func continued(ctx context.Context, run string, given []string) (file job.File, pieces *data.Set, err error) {
	path := LastState(run)
	if path == "" || path != run && !asksMore(run, given) {
		return file, nil, nil
	}
	e, err := endOf(run, path)
	if err != nil {
		return file, nil, err
	}
	file = e.file
	for _, o := range given {
		if err := file.Set(o); err != nil {
			return file, nil, err
		}
	}
	other := file.Weights.From != e.file.Weights.From
	file.Weights = job.Weights{Freeze: file.Weights.Freeze} // the state replaces given weights
	switch {
	case other:
		return file, nil, fmt.Errorf("--resume continues with the weights of %s: leave out --weights or --resume", platform.Quote(run))
	case !names(given, "epochs"):
		return file, nil, fmt.Errorf("%s has trained %d epochs: give the total of the new job with --epochs, for example --epochs %d", platform.Quote(run), e.epochs, 2*e.epochs)
	case file.Epochs <= e.epochs:
		return file, nil, fmt.Errorf("--epochs %d: %s has already trained %d epochs, and --epochs includes them: ask for more, for example --epochs %d", file.Epochs, platform.Quote(run), e.epochs, 2*e.epochs)
	}
	if err := file.Check(); err != nil {
		return file, nil, err
	}
	job, err := source.Opener{}.Resolve(ctx, file)
	if err != nil {
		return file, nil, err
	}
	if was := e.about.Recipe.Data; job.Recipe.Data.Manifest != was.Manifest && !names(given, "data") {
		return file, nil, fmt.Errorf("the data set %s in %s is not the one that %s was trained on: restore its files, or name the new data with --data-dir", was.Name, platform.Quote(job.File.Data.Dir), platform.Quote(run))
	}
	job.File.Schedule.Start, pieces, err = e.start(job.Recipe)
	return job.File, pieces, err
}

// startedBefore reads the file of a job that starts from a state in its run's folder. The
// pieces are nil if the job starts from scratch.
func startedBefore(ctx context.Context, path string, given []string) (job.File, *data.Set, error) {
	file, err := source.ReadJobFile(path, given)
	if err != nil || file.Schedule.Start == (job.Start{}) {
		return file, nil, err
	}
	job, err := source.Opener{}.Resolve(ctx, file)
	if err != nil {
		return file, nil, err
	}
	pieces, err := inspect.Start(filepath.Dir(path), file.Schedule.Start)
	return job.File, pieces, err
}

// names reports whether an override gives a key, or one of its group.
func names(given []string, key string) bool {
	return slices.ContainsFunc(given, func(o string) bool {
		name, _, _ := strings.Cut(o, "=")
		name = strings.TrimSpace(name)
		return name == key || strings.HasPrefix(name, key+".")
	})
}

// LastState returns the file with the last state of a finished run, or run itself if it is a
// file; "" if there is none.
func LastState(run string) string {
	info, err := os.Stat(run)
	if err == nil && info.IsDir() {
		run = filepath.Join(run, rundir.Model)
		_, err = os.Stat(run)
	}
	if err != nil {
		return ""
	}
	return run
}

// asksMore reports whether the flags give epochs, or a setting that differs from the run's.
func asksMore(run string, given []string) bool {
	if names(given, "epochs") {
		return true
	}
	file, err := source.ReadJobFile(filepath.Join(run, rundir.JobFile), nil)
	if err != nil {
		return false // resuming reports why
	}
	what, err := contradiction(file, given)
	return what != "" && err == nil
}

// endOf reads a finished training from the file with its last state.
func endOf(run, path string) (e *former, err error) {
	e = &former{run: run}
	if e.about, err = checkpoint.About(path); err != nil {
		if path == run && filepath.Ext(path) != ".safetensors" {
			return nil, fmt.Errorf("%s is neither the folder of a run nor a checkpoint: name one of them, such as model.safetensors in the folder that `train` printed", platform.Quote(path))
		}
		return nil, err
	}
	if err := coordinator.CheckMemory(e.about.Recipe, 1); err != nil {
		return nil, err
	}
	if e.state, err = models.ZerosFor(e.about.Recipe); err != nil {
		return nil, err
	}
	if _, err = checkpoint.Load(path, e.state); err != nil {
		return nil, err
	}
	e.file = job.FileOf(e.about.Recipe)
	if path != run {
		if err := e.readJobFile(); err != nil {
			return nil, err
		}
	}
	seq := e.about.Recipe.Sequence()
	behind := seq.TrainingBefore(e.about.Step)
	if behind == 0 || behind%seq.TrainingPerEpoch() != 0 {
		return nil, fmt.Errorf("%s holds a state from the middle of an epoch, after %d training steps of %d an epoch: name a checkpoint from the end of one", platform.Quote(path), behind, seq.TrainingPerEpoch())
	}
	e.epochs = behind / seq.TrainingPerEpoch()
	return e, nil
}

// readJobFile adds the settings of the run's job file that the recipe does not have.
func (e *former) readJobFile() error {
	path := filepath.Join(e.run, rundir.JobFile)
	file, err := source.ReadJobFile(path, nil)
	if err != nil {
		return err
	}
	differences, err := changesSince(e.about.Recipe, file)
	if err != nil {
		return err
	}
	if len(differences) > 0 {
		d := differences[0]
		return fmt.Errorf("%s was changed after the run: %s is %s, and the run had %s; restore it, and give changes as flags", platform.Quote(path), d.Key, d.B, d.A)
	}
	e.file = file
	return nil
}

// start cuts the state into the pieces that a job starts from. The state must fit the job's
// network. If the optimizer needs a velocity that the run did not have, it starts with
// zeros; if it needs none, the run's is dropped.
func (e *former) start(r job.Recipe) (job.Start, *data.Set, error) {
	s, err := models.ZerosFor(r)
	if err != nil {
		return job.Start{}, nil, err
	}
	same := func(a, b optim.Tensor) bool { return a.Name == b.Name && slices.Equal(a.Dims, b.Dims) }
	if !slices.EqualFunc(s.Layout, e.state.Layout, same) {
		return job.Start{}, nil, fmt.Errorf("the state of %s is of model %s and does not fit %s with these settings and data: leave out what changes the network, or take the layers that fit with --weights instead of --resume", platform.Quote(e.run), e.about.Recipe.Model, r.Model)
	}
	s.Inherit(e.state)
	pieces, err := state.Pieces(s)
	if err != nil {
		return job.Start{}, nil, err
	}
	return job.Start{Epochs: e.epochs, Missed: r.Missed(e.about.Recipe, e.epochs), State: s.Digest().String(), Manifest: pieces.Manifest.Digest().String(), Run: e.run}, pieces, nil
}

// prepare makes the folder of a new run. It writes the state that the run starts from, and
// the job file last, because that makes the folder a run.
func prepare(dir string, file job.File, pieces *data.Set) (err error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return failure.Usagef("folder for the run: %w: name one that can be written with --out", err)
	}
	content := filepath.Join(dir, rundir.Data)
	defer func() {
		if err != nil {
			err = errors.Join(err, os.RemoveAll(content))
		}
	}()
	store, err := data.OpenStore(content)
	if err != nil {
		return err
	}
	for _, shard := range pieces.Manifest.Shards {
		b, err := pieces.Shard(shard)
		if err == nil {
			err = store.Put(shard.Digest(), b)
		}
		if err != nil {
			return err
		}
	}
	if err := store.PutManifest(pieces.Manifest); err != nil {
		return err
	}
	return runs.WriteFile(filepath.Join(dir, rundir.JobFile), file.YAML())
}
