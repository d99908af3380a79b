package train

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"convoy/checkpoint"
	"convoy/data"
	"convoy/internal/cluster/state"
	"convoy/internal/coordinator"
	"convoy/internal/data/core"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/formats/rundir"
	"convoy/internal/job/plateau"
	"convoy/internal/notice"
	"convoy/internal/prepare"
	"convoy/internal/runs"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
	"convoy/job"
	"convoy/models"
	"convoy/optim"
)

// previousRun is a finished training, read from a run's folder or a checkpoint. Another job can
// continue it.
type previousRun struct {
	run    string // as the user named it
	path   string // of the checkpoint
	file   job.File
	about  checkpoint.Meta
	state  *optim.State
	epochs int // trained so far
	// schedule is the state of the run's plateau schedule, if it had one.
	schedule plateau.State
}

// continueFrom trains a job that starts from the last state of another one. That state is in the
// file path, and name is the run as the caller named it.
func (s *session) continueFrom(ctx context.Context, name, path string, overrides []string) (*Result, error) {
	p, err := readPreviousRun(name, path)
	if err != nil {
		return nil, failure.Usage(err)
	}
	file, err := p.extended(overrides)
	if err = cmp.Or(failure.Usage(err), checkFree(s.Dir)); err != nil {
		return nil, err
	}
	predecessor := prepare.PredecessorAt(ctx, path)
	if !names(overrides, "decision") {
		earlier, err := predecessor.Decision()
		if err != nil {
			return nil, err
		}
		file.Decision, file.Positive = earlier.Decision, cmp.Or(earlier.Positive, file.Positive)
	}
	j, err := s.source.Continuing(path, p.about.Recipe.Data).Resolve(ctx, file)
	if ownLayers := len(file.Layers) > 0 && !names(overrides, "model"); err != nil && ownLayers && j.Set != nil {
		return nil, cmp.Or(p.checkCount(file, j.Set.Manifest), err)
	} else if err != nil {
		return nil, err
	}
	losses, dropped := predecessor.Losses(ctx, j.Set), predecessor.CheckClasses(ctx, file, j.Set, p.about.Recipe.Data)
	j.Close()
	if was := p.about.Recipe.Data; j.Recipe.Data.Manifest != was.Manifest && !names(overrides, "data") {
		return nil, failure.Usagef("the data set %s in %s is not the one that %s was trained on: restore its files, or name the new data with --data-dir", was.Name, platform.Quote(j.File.Data.Dir), platform.Quote(name))
	}
	matched, err := p.matchClasses(j)
	if err == nil {
		err = cmp.Or(p.matchScales(j), dropped)
	}
	if err != nil {
		return nil, failure.Usage(err)
	}
	if j.File.Schedule.Start, j.Initial, err = p.start(j.Recipe); err != nil {
		return nil, failure.Usage(err)
	}
	if err := j.File.Recipe(j.Recipe.Data).Check(); err != nil { // stages count from the start
		return nil, failure.Usage(err)
	}
	s.tell(matched)
	if !names(overrides, "data") {
		losses = append(losses, prepare.PythonCautions(ctx, runs.Open(name))...)
	}
	return s.trainContinued(prepare.Telling(ctx, losses), j)
}

// openContinued prepares the job file of a continued run for another training. The state that it starts
// from is in the folder of that file. The data set of the result is already closed.
func (s *session) openContinued(ctx context.Context, file job.File) (prepare.Job, error) {
	j, err := s.source.Resolve(ctx, file)
	if err != nil {
		return prepare.Job{}, err
	}
	j.Close()
	if err := prepare.CheckStart(ctx, file, j.Set.Manifest); err != nil {
		return prepare.Job{}, err
	}
	j.Initial, err = scoring.Start(filepath.Dir(file.At("")), file.Schedule.Start)
	return j, failure.Usage(err)
}

// tellStart says from which state a continued job starts.
func (s *session) tellStart(from job.Start) {
	s.tell(notice.Notef("continued", "a new job continues from epoch %d of %s, state %s", from.Epochs, platform.Quote(from.Run), from.State))
}

// trainContinued prepares a folder with the state that j starts from, and trains in it as in that
// of a resumed run.
func (s *session) trainContinued(ctx context.Context, j prepare.Job) (*Result, error) {
	named := s.Dir != ""
	if err := s.makeFolder(j.File.Name, j.File); err != nil {
		return nil, err
	}
	if err := prepareContinuation(s.Dir, j); err != nil {
		if !named {
			err = errors.Join(err, os.Remove(s.Dir))
		}
		return nil, err
	}
	s.source.Home = s.Dir
	s.tellStart(j.File.Schedule.Start)
	return (&run{session: s, file: j.File}).train(ctx)
}

// extended returns the file of the job that continues the run.
func (p *previousRun) extended(overrides []string) (job.File, error) {
	file := p.file
	if n := len(file.Stages); n > 0 { // the further epochs are like the last stage
		file.Stages = file.Stages[n-1:]
	}
	file.StopAfter, file.Decision = 0, job.Decision{}
	if names(overrides, "optimizer.lr") || names(overrides, "schedule") { // the new rates are meant as they are given
		file.Schedule.Changes = nil
	}
	for _, o := range overrides {
		if err := file.Set(o); err != nil {
			return file, err
		}
	}
	other := file.Weights.From != p.file.Weights.From || file.Weights.Key != p.file.Weights.Key || file.Pretrained && file.Weights.From == ""
	file.Pretrained = false
	file.Weights = job.Weights{Freeze: file.Weights.Freeze} // the state replaces pretrained weights
	switch {
	case other:
		return file, fmt.Errorf("--resume continues with the weights of %s: leave out --weights and --pretrained, or --resume", platform.Quote(p.run))
	case file.MaxSteps > 0:
		return file, errors.New("--max-steps shortens a new job: leave it out, or --resume")
	case !names(overrides, "epochs"):
		return file, fmt.Errorf("%s has trained %d epochs: give the total of the new job with --epochs, for example --epochs %d", platform.Quote(p.run), p.epochs, 2*p.epochs)
	case file.Epochs <= p.epochs:
		return file, fmt.Errorf("--epochs %d: %s has already trained %d epochs, and --epochs includes them: ask for more, for example --epochs %d", file.Epochs, platform.Quote(p.run), p.epochs, 2*p.epochs)
	}
	return file, file.Check()
}

// names reports whether an override gives a key, or one of its group.
func names(overrides []string, key string) bool {
	return slices.ContainsFunc(overrides, func(o string) bool {
		name, _, _ := strings.Cut(o, "=")
		name = strings.TrimSpace(name)
		return name == key || strings.HasPrefix(name, key+".")
	})
}

// asksMore reports whether the overrides give epochs, or a setting that differs from the run's. A run that
// its loop has stopped still has its planned epochs to train, so only other epochs count for it.
func asksMore(run string, overrides []string, stoppedByLoop bool) bool {
	if names(overrides, "epochs") && !stoppedByLoop {
		return true
	}
	file, err := prepare.ReadJobFile(filepath.Join(run, rundir.JobFile), nil)
	if err != nil {
		return false // resuming reports why
	}
	what, err := contradiction(file, overrides)
	return what != "" && err == nil
}

// readPreviousRun reads a finished training from the file with its last state.
func readPreviousRun(run, path string) (p *previousRun, err error) {
	p = &previousRun{run: run, path: path}
	if p.about, err = checkpoint.About(path); err != nil {
		if path == run && filepath.Ext(path) != ".safetensors" {
			return nil, fmt.Errorf("%s is neither the folder of a run nor a checkpoint: name one of them, such as model.safetensors in the folder that `train` printed", platform.Quote(path))
		}
		return nil, err
	}
	if err := coordinator.CheckLocalRunMemory(p.about.Recipe, 1); err != nil {
		return nil, err
	}
	if p.state, err = models.ZerosFor(p.about.Recipe); err != nil {
		return nil, err
	}
	if _, err = checkpoint.Load(path, p.state); err != nil {
		return nil, err
	}
	p.file = job.FileOf(p.about.Recipe)
	p.file.Input.Photos = cmp.Or(p.file.Input.Photos, job.PhotosReduced) // no default may replace it
	if path != run {
		if err := p.readJobFile(); err != nil {
			return nil, err
		}
	}
	seq := p.about.Recipe.Sequence()
	behind := seq.BatchesBefore(p.about.Step)
	if behind == 0 || behind%seq.BatchesPerEpoch() != 0 {
		return nil, fmt.Errorf("%s holds a state from the middle of an epoch, after %d training steps of %d an epoch: name a checkpoint from the end of one", platform.Quote(path), behind, seq.BatchesPerEpoch())
	}
	if p.state.Plateau != nil && !seq.EndsEpoch(p.about.Step) {
		return nil, fmt.Errorf("%s holds a state from before its epoch's evaluation, which its plateau schedule needs: name the run's folder, or its best checkpoint", platform.Quote(path))
	}
	p.epochs, p.schedule = behind/seq.BatchesPerEpoch(), plateau.StateIn(p.state.Plateau)
	return p, nil
}

// readJobFile adds the settings of the run's job file that the recipe does not have.
func (p *previousRun) readJobFile() error {
	path := filepath.Join(p.run, rundir.JobFile)
	file, err := prepare.ReadJobFile(path, nil)
	if err != nil {
		return err
	}
	saved := file // a loop may have decided more after the state was saved
	saved.Schedule.Changes, saved.StopAfter = p.about.Recipe.Schedule.Changes, p.about.Recipe.StopAfter
	differences, err := changesSince(p.about.Recipe, saved)
	if err != nil {
		return err
	}
	if len(differences) > 0 {
		d := differences[0]
		return fmt.Errorf("%s was changed after the run: %s is %s, and the run had %s; restore it, and give changes as flags", platform.Quote(path), d.Key, d.B, d.A)
	}
	p.file = file
	return nil
}

// start returns the state that a job starts from, as a blob. The state must fit the job's
// network. If the optimizer needs a velocity that the run did not have, it starts with
// zeros; if it needs none, the run's is dropped.
func (p *previousRun) start(r job.Recipe) (job.Start, *data.Blob, error) {
	r.Schedule.Start.Plateau = p.schedule.Continued(&p.about.Recipe, &r)
	s, err := models.ZerosFor(r)
	if err != nil {
		return job.Start{}, nil, err
	}
	if !slices.EqualFunc(s.Layout, p.state.Layout, sameShape) {
		return job.Start{}, nil, fmt.Errorf("the state of %s is of model %s and does not fit %s with these settings and data: leave out what changes the network, or take the layers that fit with --weights instead of --resume", platform.Quote(p.run), p.about.Recipe.Model, r.Model)
	}
	s.Inherit(p.state)
	blob, err := state.ToBlob(s)
	if err != nil {
		return job.Start{}, nil, err
	}
	return job.Start{
		Epochs: p.epochs, Missed: r.Missed(p.about.Recipe, p.epochs), Plateau: r.Schedule.Start.Plateau,
		State: s.Digest().String(), Manifest: blob.Manifest().Digest().String(), Run: p.run,
	}, blob, nil
}

// prepareContinuation fills the folder of a new run. It writes the state that the run starts from, and
// the job file last, because that makes the folder a run.
func prepareContinuation(dir string, j prepare.Job) (err error) {
	content := filepath.Join(dir, rundir.Data)
	defer func() {
		if err != nil {
			err = errors.Join(err, os.RemoveAll(content))
		}
	}()
	store, err := core.OpenStore(content)
	if err != nil {
		return err
	}
	if err := errors.Join(store.PutBlob(j.Initial), j.KeepLineage(dir)); err != nil {
		return err
	}
	if j.Teacher != nil {
		if err := store.PutBlob(j.Teacher); err != nil {
			return err
		}
	}
	return runs.WriteRecord(dir, j.File.YAML())
}
