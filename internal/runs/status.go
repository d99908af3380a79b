package runs

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"os"
	"path/filepath"
	"regexp"

	"google.golang.org/protobuf/encoding/protojson"

	"convoy/api"
	"convoy/internal/cluster/ledger"
	"convoy/internal/inspect"
	"convoy/internal/runs/rundir"
	"convoy/internal/system/platform"
	"convoy/job"
)

// Read describes a run like a cluster's job whose ID is the folder's path. It changes no
// file and does not open the Raft log, because the run may still be training.
func (run RunFiles) Read() (Outcome, error) {
	file, labels, err := readRunFile(run.Dir)
	if run.sweep != "" && errors.Is(err, fs.ErrNotExist) {
		file, err = job.Parse([]byte(run.trial.JobFile), rundir.Plan)
		labels = file.Labels
	}
	if err != nil {
		return Outcome{}, err
	}
	s := &api.JobStatus{
		Job: run.Dir, Sweep: run.sweep, Name: file.Name, JobFile: string(file.YAML()), Epochs: uint32(file.Epochs), Priority: int32(file.Priority),
		Tags: labels.Tags, Notes: labels.Notes, Phase: api.Phase_PHASE_RUNNING,
	}
	if !inUse(run.Home) {
		s.Phase, s.Reason = api.Phase_PHASE_PAUSED, fmt.Sprintf("interrupted: continue with `%s`", platform.Coordinator("train", "--resume", run.Home))
	}
	o := Outcome{Status: s, Folder: run.Job}
	if run.Job != "" {
		o.readEvents(run.Job)
	}
	if err = o.readResult(run.Dir); errors.Is(err, fs.ErrNotExist) {
		err = o.readLedger(run, file)
	}
	s.Committed = s.Step
	s.SubmittedUnixNanos = cmp.Or(modified(filepath.Join(run.Home, rundir.Plan)), s.StartedUnixNanos, modified(filepath.Join(run.Dir, rundir.JobFile)))
	if len(o.Epochs) > 0 {
		last := o.Last()
		s.HasTest, s.TestAccuracy, s.TestLoss = true, last.TestAccuracy, last.TestLoss
		if last.TestTop5 != nil {
			s.HasTestTop5, s.TestTop5 = true, *last.TestTop5
		}
	}
	if s.Best == nil && file.BestBy() != "" {
		s.Best = o.BestBy(file.BestBy())
	}
	return o, err
}

// inUse reports whether a process holds the lock of a folder.
func inUse(dir string) bool {
	f, err := os.Open(filepath.Join(dir, rundir.Lock))
	if err != nil {
		return false
	}
	return errors.Is(errors.Join(platform.Lock(f), f.Close()), platform.ErrLocked)
}

// endEvent matches the event with which a job ends. endPhases has the meaning of its first word.
var (
	endEvent  = regexp.MustCompile(`(?s)^(finished|failed|ended) after \d+ (?:committed )?steps: (?:state \w+$)?(.*)`)
	endPhases = map[string]api.Phase{"finished": api.Phase_PHASE_FINISHED, "failed": api.Phase_PHASE_FAILED, "ended": api.Phase_PHASE_SUSPECT}
)

// EventsIn returns the events in a job's folder, if there are any.
func EventsIn(folder string) iter.Seq[*api.LogLine] {
	return func(yield func(*api.LogLine) bool) {
		events, _ := os.ReadFile(rundir.Events(folder))
		for line := range bytes.Lines(events) {
			event := &api.LogLine{}
			if protojson.Unmarshal(line, event) == nil && !yield(event) { // a crash may have cut one off
				return
			}
		}
	}
}

// readEvents takes the times and the end from the events in a job's folder, if there are any.
func (o *Outcome) readEvents(folder string) {
	s := o.Status
	for event := range EventsIn(folder) { // without them, the times of files serve
		s.StartedUnixNanos = cmp.Or(s.StartedUnixNanos, event.UnixNanos)
		if end := endEvent.FindStringSubmatch(event.Text); end != nil {
			s.EndedUnixNanos = event.UnixNanos
			// A run is not finished before `train` has written its model and result.
			if phase := endPhases[end[1]]; phase != api.Phase_PHASE_FINISHED || s.Sweep != "" {
				s.Phase, s.Reason = phase, end[2]
			}
			return
		}
	}
}

// readResult reads the result of a run that has finished.
func (o *Outcome) readResult(dir string) error {
	var res Result
	if err := readJSONFile(filepath.Join(dir, rundir.Result), &res); err != nil {
		return err
	}
	recipe, err := o.takeRecipe(res.Recipe)
	if err != nil {
		return fmt.Errorf("%s: %w", rundir.Result, err)
	}
	s, seq := o.Status, recipe.Sequence()
	o.Epochs = res.History
	s.Phase, s.Reason, s.StoppedEarly = api.Phase_PHASE_FINISHED, res.Reason, res.StoppedEarly
	s.Epoch, s.TrainingSteps, s.TrainingStepsTotal = res.Epochs, res.Steps, res.Steps
	s.Step = uint64(max(0, int(res.Epochs)-seq.Before) * seq.PerEpoch())
	s.Steps, s.Digest, s.DigestStep = s.Step, res.Digest, s.Step
	s.HasTrainLoss, s.TrainLoss, s.ImagesPerSecond, s.WorkersUsed = true, res.TrainLoss, res.ImagesPerSecond, res.WorkersUsed
	if b := res.Best; b != nil {
		s.Best, s.BestSha256 = &api.Evaluated{Step: b.Step, Epoch: b.Epoch, TestLoss: b.TestLoss, TestAccuracy: b.TestAccuracy}, b.SHA256
	}
	s.EndedUnixNanos = cmp.Or(s.EndedUnixNanos, modified(filepath.Join(dir, rundir.Result)))
	s.StartedUnixNanos = cmp.Or(s.StartedUnixNanos, s.EndedUnixNanos-int64(o.Seconds()*1e9))
	return nil
}

// readLedger reads how far a run without a result is.
func (o *Outcome) readLedger(run RunFiles, file job.File) error {
	s := o.Status
	if run.Job == "" || modified(rundir.Ledger(run.Job)) == 0 {
		if s.Phase == api.Phase_PHASE_RUNNING {
			s.Phase = api.Phase_PHASE_QUEUED
		}
		return nil
	}
	record, err := inspect.OpenRecord(run.Job)
	if err != nil {
		return err
	}
	var canonical []byte
	if d := run.trial.Data; run.sweep != "" && len(rundir.ListCheckpoints(run.Job)) == 0 {
		// The plan has enough of the recipe to count steps, but not to show it.
		canonical = file.Recipe(job.Data{Train: d.TrainExamples, Test: d.TestExamples, Classes: d.Classes}).Canonical()
	} else if canonical, err = record.Recipe(); err != nil {
		return err
	}
	var h History
	if h.recipe, err = o.takeRecipe(canonical); err != nil {
		return err
	}
	h.epochs, err = ledger.History(h.recipe, func(yield func(*api.LedgerRow, error) bool) {
		for row, err := range record.Rows() {
			if !yield(row, err) {
				return
			}
			if s.Step, s.Epoch = row.Step+1, row.Epoch; !row.Evaluation {
				s.HasTrainLoss, s.TrainLoss = true, row.LossSum/float64(max(1, row.Examples))
			}
		}
	})
	o.Epochs, s.TrainingSteps = h.JSON(), uint64(h.recipe.Sequence().TrainingBefore(int(s.Step)))
	return err
}

// takeRecipe reads a recipe, which may be indented, and notes the job's length.
func (o *Outcome) takeRecipe(source []byte) (job.Recipe, error) {
	var r job.Recipe
	if json.Unmarshal(source, &r) != nil || r.Batch < 1 || r.Data.Train < 1 {
		return r, errors.New("the recipe is damaged")
	}
	s, seq := o.Status, r.Sequence()
	if r.Data.Manifest != "" {
		s.Recipe, s.RecipeHash = string(r.Canonical()), r.Hash().String()
	}
	s.Epochs = uint32(r.Epochs)
	s.Steps, s.TrainingStepsTotal = uint64(seq.Len()), uint64(seq.TrainingBefore(seq.Len()))
	return r, nil
}

// BestBy returns the first of the best epochs by a metric, nil if there is no epoch.
func (o Outcome) BestBy(metric string) (best *api.Evaluated) {
	for _, e := range o.Epochs {
		if best == nil || metric == job.MetricLoss && e.TestLoss < best.TestLoss || metric != job.MetricLoss && e.TestAccuracy > best.TestAccuracy {
			best = &api.Evaluated{Epoch: uint32(e.Epoch), TestLoss: e.TestLoss, TestAccuracy: e.TestAccuracy}
		}
	}
	if r, err := job.ParseRecipe([]byte(o.Status.Recipe)); err == nil && best != nil {
		best.Step = uint64((int(best.Epoch) - r.Sequence().Before) * r.Sequence().PerEpoch())
	}
	return best
}

func (o Outcome) Last() EpochJSON { return o.Epochs[len(o.Epochs)-1] }

// Seconds returns the time of all epochs.
func (o Outcome) Seconds() (sum float64) {
	for _, e := range o.Epochs {
		sum += e.Seconds
	}
	return sum
}

func readJSONFile(path string, into any) error {
	b, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(b, into); err != nil {
		return fmt.Errorf("%s is damaged (%w): restore or remove it", path, err)
	}
	return nil
}
