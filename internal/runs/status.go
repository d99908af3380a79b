package runs

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"time"

	"google.golang.org/protobuf/encoding/protojson"

	"convoy/api"
	"convoy/internal/cluster/ledger"
	"convoy/internal/evaluate/cautions"
	"convoy/internal/formats/rundir"
	"convoy/internal/migrate"
	"convoy/internal/prepare/resolve"
	"convoy/internal/system/bounded"
	"convoy/internal/system/platform"
	"convoy/job"
)

// restFactor bounds the cost of polling a run: after reading its files, a folder caches the result
// for this multiple of the time that it took.
const restFactor = 20

// A reading describes a folder like a cluster's job whose ID is the folder's path.
type reading struct {
	status   *api.JobStatus
	epochs   []EpochJSON
	measured *api.JobStatus // see WriteMeasured; it may be nil

	stamp   stamp
	expires time.Time
}

// A stamp changes when a folder's status may have changed.
type stamp struct {
	files  [5]int64
	inUse  bool
	ledger int64 // bytes
}

func (r *folder) stamp() stamp {
	s := stamp{inUse: inUse(r.home), files: [...]int64{
		modified(filepath.Join(r.dir, rundir.JobFile)), modified(filepath.Join(r.dir, rundir.Labels)),
		modified(filepath.Join(r.dir, rundir.Result)), modified(rundir.Events(r.job)), modified(filepath.Join(r.home, rundir.Jobs)),
	}}
	if info, err := os.Stat(r.ledger()); err == nil {
		s.ledger = info.Size()
	}
	return s
}

// read returns the run's status and history, which the caller must not change.
func (r *folder) read() (reading, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	began, now := time.Now(), reading{stamp: r.stamp()}
	old := r.latest.stamp
	if began.Before(r.latest.expires) && now.stamp.inUse {
		old.ledger = now.stamp.ledger
	}
	if r.latest.status != nil && old == now.stamp {
		return r.latest, nil
	}
	if err := now.fill(r); err != nil {
		return reading{}, err
	}
	now.expires = began.Add(restFactor * time.Since(began))
	r.latest = now
	return now, nil
}

func (o *reading) fill(r *folder) error {
	s := &api.JobStatus{Job: r.dir, Phase: api.Phase_PHASE_RUNNING}
	o.status = s
	file, labels, err := r.jobFile()
	if err == nil {
		s.Name, s.JobFile, s.Epochs, s.Priority = file.Name, string(file.YAML()), uint32(file.Epochs), int32(file.Priority)
		s.Tags, s.Notes, s.WorkersMax = labels.Tags, labels.Notes, uint32(file.Workers.Max)
	} else if !errors.Is(err, fs.ErrNotExist) || MadeByTrain(r.dir) || r.ledger() == "" { // a coordinator's jobs have no job file
		return err
	}
	if r.plan != nil {
		s.Sweep = r.plan.ID()
	}
	if !o.stamp.inUse {
		s.Phase, s.Reason = api.Phase_PHASE_PAUSED, fmt.Sprintf("interrupted: continue with `%s`", platform.Coordinator("train", "--resume", r.home))
	}
	var folds []*folder
	if file.Data.Folds > 0 {
		folds = r.foldFolders()
	}
	o.readEvents(r, folds)
	o.measured = r.storedMeasured()
	if err = o.readResult(r.dir); errors.Is(err, fs.ErrNotExist) || !IsFolder(r.dir) {
		err = o.readLedger(r, file)
	} else if err == nil && len(o.epochs) == 0 && o.stamp.ledger > 0 { // the result is an earlier release's
		err = o.readLedger(r, file)
	}
	if s.Phase == api.Phase_PHASE_QUEUED && folds != nil {
		s.Phase = api.Phase_PHASE_RUNNING
	}
	s.Committed = s.Step
	s.SubmittedUnixNanos = cmp.Or(modified(filepath.Join(r.home, rundir.Plan)), s.StartedUnixNanos, o.stamp.files[0])
	if n := len(o.epochs); n > 0 {
		last := o.epochs[n-1]
		s.Validation, s.HasValidationTop5, s.HasTestTop5 = last.Validation(), last.ValidationTop5 != nil, last.TestTop5 != nil
		if test := last.Test(); test != nil {
			s.HasTest, s.TestAccuracy, s.TestLoss, s.TestTop5 = true, test.Accuracy, test.Loss, test.Top5
			s.TestMeasured = cmp.Or(o.measured.GetTestMeasured(), test.Measured)
		}
		if v := s.Validation; v != nil {
			v.Measured = cmp.Or(o.measured.GetValidation().GetMeasured(), v.Measured)
		}
		s.Course, s.AspectRatios = courseOf(o.epochs), o.measured.GetAspectRatios()
		s.ClassNames, s.Copies, s.DataWarnings = o.measured.GetClassNames(), o.measured.GetCopies(), o.measured.GetDataWarnings()
		s.Unfamiliar = o.measured.GetUnfamiliar()
	}
	if cautions.PositiveName(s) != "" && len(s.GetCopies().GetTwoClasses()) == 0 { // it is unfinished, or an earlier release's
		if names := r.twoClassNames(); names != nil {
			s.ClassNames = names
		}
	}
	if s.Best == nil && s.JobFile != "" && file.BestBy() != "" {
		s.Best = Best(s, o.epochs, file.BestBy())
	}
	return err
}

// probing keeps two readers in this process from taking each other for training.
var probing sync.Mutex

// inUse reports whether a process holds the lock of a folder.
func inUse(dir string) bool {
	probing.Lock()
	defer probing.Unlock()
	f, err := os.Open(filepath.Join(dir, rundir.Lock))
	if err != nil {
		return false
	}
	return errors.Is(errors.Join(platform.Lock(f), f.Close()), platform.ErrLocked)
}

// readEvents takes the times and the end from the job's events. Without them, the times of files
// serve. A cross-validation starts with the first of its folds.
func (o *reading) readEvents(r *folder, folds []*folder) {
	s := o.status
	var end *api.Ending
	for _, event := range r.events() {
		s.StartedUnixNanos = cmp.Or(s.StartedUnixNanos, event.UnixNanos)
		switch {
		case event.Text == api.ResumedLogText:
			end, s.EndedUnixNanos = nil, 0
		case end == nil && event.Ending != nil:
			end, s.EndedUnixNanos = event.Ending, event.UnixNanos
		}
	}
	for _, fold := range folds {
		if events := fold.events(); len(events) > 0 {
			s.StartedUnixNanos = min(events[0].UnixNanos, cmp.Or(s.StartedUnixNanos, events[0].UnixNanos))
		}
	}
	// A run is not finished before `train` has written its model and result.
	awaitsResult := end.GetPhase() == api.Phase_PHASE_FINISHED && r.plan == nil && s.JobFile != ""
	if end != nil && !awaitsResult {
		s.Phase, s.Reason, s.Cause = end.Phase, end.Reason, end.Cause
	}
}

// readResult reads the result of a run that has finished.
func (o *reading) readResult(dir string) error {
	res, err := ReadResult(dir)
	if err != nil {
		return explainDamage(filepath.Join(dir, rundir.Result), err)
	}
	recipe, err := o.takeRecipe(res.Recipe)
	if err != nil {
		return fmt.Errorf("%s: %w", rundir.Result, err)
	}
	s, seq := o.status, recipe.Sequence()
	o.epochs = completed(res.History, recipe)
	s.Phase, s.Reason, s.StoppedEarly = api.Phase_PHASE_FINISHED, res.Reason, res.StoppedEarly
	s.Epoch, s.TrainingSteps, s.TrainingStepsTotal = res.Epochs, res.Steps, res.Steps
	s.Step = uint64(max(0, int(res.Epochs)-seq.Before) * seq.PerEpoch())
	if n := len(o.epochs); seq.Val > 0 && n > 0 && o.epochs[n-1].Test() != nil {
		s.Step++
	}
	s.Steps, s.Digest, s.DigestStep = s.Step, res.Digest, s.Step
	s.HasTrainLoss, s.TrainLoss, s.ImagesPerSecond, s.WorkersUsed = true, res.TrainLoss, res.ImagesPerSecond, res.WorkersUsed
	if s.CrossValidation = res.CrossValidation.message(); s.CrossValidation != nil {
		s.CrossValidation.Measured = cmp.Or(o.measured.GetCrossValidation().GetMeasured(), s.CrossValidation.Measured)
		s.CrossValidation.RecallIntervals = o.measured.GetCrossValidation().GetRecallIntervals()
	}
	if b := res.Best; b != nil {
		s.Best, s.BestSha256 = cmp.Or(o.measured.GetBest(), b.evaluated()), b.SHA256
	}
	s.EndedUnixNanos = cmp.Or(s.EndedUnixNanos, modified(filepath.Join(dir, rundir.Result)))
	s.StartedUnixNanos = cmp.Or(s.StartedUnixNanos, s.EndedUnixNanos-int64(Seconds(o.epochs)*1e9))
	return nil
}

// readLedger reads how far a run without a result is.
func (o *reading) readLedger(r *folder, file job.File) (err error) {
	s := o.status
	if o.stamp.ledger == 0 {
		if s.Phase == api.Phase_PHASE_RUNNING {
			s.Phase = api.Phase_PHASE_QUEUED
		}
		return nil
	}
	var canonical []byte
	if r.plan != nil && len(r.checkpoints()) == 0 {
		// The plan has enough of the recipe to count steps, but not to show it.
		d := r.plan.Trials[r.number-1].Data
		canonical = file.Recipe(job.Data{Train: d.TrainExamples + d.UnlabelledExamples, Unlabelled: d.UnlabelledExamples, Val: d.ValidationExamples, Test: d.TestExamples, Classes: d.Classes, Target: d.TargetKind}).Canonical()
	} else if canonical, err = r.Recipe(); err != nil {
		return err
	} else if len(canonical) == 0 {
		return noRecipe(r)
	}
	var h History
	if h.recipe, err = o.takeRecipe(canonical); err != nil {
		return err
	}
	var recent []*api.LedgerRow
	var progress *ledger.TimeLeftEstimator
	if s.Phase == api.Phase_PHASE_RUNNING {
		progress = ledger.NewTimeLeftEstimator(h.recipe, resolve.StageCosts(h.recipe), MadeByTrain(r.dir))
	}
	s.WorkersUsed = map[string]uint64{}
	h.epochs, err = ledger.EpochHistory(h.recipe, func(yield func(*api.LedgerRow, error) bool) {
		for row, err := range r.Rows(context.Background(), 0) {
			if !yield(row, err) {
				return
			}
			takeRow(s, row)
			if progress != nil {
				progress.AddRow(row)
			}
			recent = append(recent[max(0, len(recent)-speedRows):], row)
			if row.Evaluation {
				recent = recent[len(recent)-1:]
			} else if took := row.DoneUnixNanos() - recent[0].DoneUnixNanos(); took > 0 {
				s.ImagesPerSecond = float64(len(recent)-1) * h.recipe.Sequence().MeanBatch() * 1e9 / float64(took)
			}
		}
	})
	seq := h.recipe.Sequence()
	if n := len(recent); n > 0 && recent[n-1].Final { // it may have stopped early
		seq.Stop = int(recent[n-1].Step)
		s.Steps, s.TrainingStepsTotal = s.Step, uint64(seq.BatchesBefore(seq.Len()))
	}
	if n := len(h.epochs); n > 0 && o.measured == nil {
		o.measured = r.measuredIn(h.epochs[n-1], s.Phase.Ended())
	}
	h.names = o.measured.GetClassNames()
	o.epochs, s.TrainingSteps = h.JSON(), uint64(seq.BatchesBefore(int(s.Step)))
	if rung := r.rung(o.epochs); s.Phase == api.Phase_PHASE_RUNNING && rung > 0 && s.Step == uint64(rung*seq.PerEpoch()) && s.Step < s.Steps {
		s.Phase, s.Reason = api.Phase_PHASE_QUEUED, "waiting for the other trials of its sweep"
	}
	if s.Phase == api.Phase_PHASE_RUNNING {
		s.SecondsLeft = progress.TimeLeft().Seconds()
	} else {
		s.Workers, s.ImagesPerSecond = 0, 0
	}
	return err
}

// speedRows is the number of the last steps that give a run's speed.
const speedRows = 32

func takeRow(s *api.JobStatus, row *api.LedgerRow) {
	s.Step, s.Epoch, s.Workers = row.Step+1, row.Epoch, uint32(len(row.Workers))
	if !row.Evaluation {
		s.HasTrainLoss, s.TrainLoss = true, ledger.MeanLoss(row)
	}
	for _, share := range row.Shares {
		if int(share.Worker) < len(row.Workers) {
			s.WorkersUsed[row.Workers[share.Worker]]++
		}
	}
}

// takeRecipe reads a recipe, which may be indented, and notes the job's length.
func (o *reading) takeRecipe(source []byte) (job.Recipe, error) {
	var r job.Recipe
	if json.Unmarshal(source, &r) != nil || r.Batch < 1 || r.Data.Train < 1 {
		return r, errors.New("the recipe is damaged")
	}
	s, seq := o.status, r.Sequence()
	if r.Data.Manifest != "" {
		s.Recipe, s.RecipeHash = string(r.Canonical()), r.Hash().String()
	}
	s.Epochs = uint32(r.Epochs)
	s.Steps, s.TrainingStepsTotal = uint64(seq.Len()), uint64(seq.BatchesBefore(seq.Len()))
	return r, nil
}

// events returns the job's log. It is empty if there is none.
func (r *folder) events() (events []*api.LogLine) {
	if r.job == "" {
		return nil
	}
	content, _ := bounded.ReadFile(rundir.Events(r.job), bounded.Large())
	for line := range bytes.Lines(content) {
		event := &api.LogLine{}
		if (protojson.UnmarshalOptions{DiscardUnknown: true}).Unmarshal(line, event) == nil { // a crash may have cut one off
			if phase, reason := migrate.Ending(event.Text); phase != "" && event.Ending == nil {
				event.Ending = &api.Ending{Phase: api.Phase(api.Phase_value[phase]), Reason: reason}
			}
			events = append(events, event)
		}
	}
	return events
}
