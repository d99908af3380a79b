package job

import (
	"errors"
	"slices"

	"convoy/internal/notice"
	"convoy/internal/text"
)

// This file has the rule that shortens a job to a trial of max_steps training steps. A job can end only with an epoch,
// so the trial is an ordinary job of one epoch that draws the examples of those steps. It keeps the batch and the rates
// of the whole job. Its schedule and its stages shrink in proportion, so it runs every stage and ends at the final rate.

// checkMaxSteps checks max_steps against the job's other keys.
func (f File) checkMaxSteps() error {
	if f.MaxSteps > 0 && f.Schedule.Start != (Start{}) {
		return errors.New("max_steps shortens a new job, but this one continues a run: leave it out")
	}
	return nil
}

// wholeSteps returns the number of batches that the job trains on without max_steps.
func (f *draft) wholeSteps() int {
	epochs := f.Epochs
	if f.StopAfter > 0 {
		epochs = min(epochs, f.StopAfter)
	}
	return epochs * f.Recipe(f.data).Sequence().BatchesPerEpoch()
}

func exceedsMaxSteps(f *draft) bool {
	return f.MaxSteps > 0 && hasNetwork(f) && f.MaxSteps < f.wholeSteps()
}

// wasCutShort reports whether cutShort has changed the job. Its settings are then final, also for its folds.
func (f File) wasCutShort() bool { return f.origin != nil && f.origin.cutShort }

// cutShort also replaces typed keys, because max_steps is typed too.
func (f *draft) cutShort() {
	before, steps, perEpoch := f.File, f.MaxSteps, f.Recipe(f.data).Sequence().BatchesPerEpoch()
	if most := f.data.Train / f.Batch; steps > most && f.fixedOrder() != "" {
		f.fail(f.Errorf("max_steps", "max_steps %d: with %s, a trial must fit into one epoch: give at most %d, or use --epochs", steps, f.fixedOrder(), most))
		return
	}
	f.tell(notice.Cautionf("cut_short", "this job is only a trial: max_steps has shortened it to %d of its %s", steps, text.NumberOf(f.wholeSteps(), "training step")).
		Advise("leave out --max-steps to train the real model"))

	s := &f.Schedule
	if warmup := s.WarmupSteps + s.WarmupEpochs*perEpoch; warmup > 0 {
		s.WarmupEpochs, s.WarmupSteps = 0, min(ceilDiv(warmup*steps, f.Epochs*perEpoch), steps-1)
		if s.WarmupSteps == 0 {
			s.WarmupFrom = Optional{}
		}
	}
	rounds := ceilDiv(steps, f.LocalSteps) // each stage needs one
	f.Stages = slices.Clone(f.Stages[max(0, len(f.Stages)-rounds):])
	for i := range f.Stages {
		f.Stages[i].Epochs /= float32(f.Epochs)
	}
	f.Epochs, f.EpochExamples, f.StopAfter, f.Optimizer.Average.Every = 1, steps*f.Batch, 0, 0

	f.change().cutShort = true
	for _, k := range byGroup() {
		if k.written(&before) != k.written(&f.File) && !f.claim(OriginMaxSteps, k.path) {
			f.adjusted(before, k)
		}
	}
}
