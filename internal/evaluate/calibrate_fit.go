package evaluate

import (
	"context"
	"errors"

	"convoy/data"
	"convoy/internal/data/core"
	"convoy/internal/evaluate/cautions"
	"convoy/internal/evaluate/runmodel"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/job/card"
	"convoy/internal/notice"
	"convoy/internal/numeric/measure"
	"convoy/internal/runs"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
	"convoy/internal/target"
	"convoy/internal/text"
)

// With fewer than reliableFit images, the share that a threshold for 95 % accepts varies by more than
// three points (two standard errors).
const reliableFit = 200

// fit calibrates the network on images that did not train it, and describes those in r.
func (e Evaluator) fit(ctx context.Context, m Model, o CalibrateOptions, r *Calibration) (err error) {
	if r.set, err = e.imagesToFit(ctx, m, o); err != nil {
		return err
	}
	t, about := m.Network, r.set.Manifest
	if about.TrainAll && t.TrainedOn(about) {
		return failure.Usagef("the network was trained on all %d images of %s: run %v", about.Train, about.Name, m.CalibrationAdvice(ctx))
	}
	// A file outside its run has no folds. Its training images can fit a temperature, but no distance.
	withoutFolds := m.Images != nil && m.status(ctx) == nil && o.Accept == 1
	if about.Test+about.Val == 0 && !withoutFolds {
		return fitByFolds(ctx, m, o, r)
	}
	on := scoring.CalibrateOptions{Split: scoring.SplitToCalibrate(about), Accept: o.Accept}
	if o.Sensitivity != 0 && t.TrainedOn(about) {
		if on.Split, _, _, err = scoring.SplitForSensitivity(ctx, r.set, t.PositiveName(), o.Sensitivity); err != nil {
			return err
		}
	}
	if o.Sensitivity != 0 && on.Split == data.Train {
		return failure.Usagef("--sensitivity needs images that did not train the network: name the folder of its run, or new images with --data")
	}
	if on.Only, r.Cautions, err = e.untrained(ctx, m, r.set, on.Split); err != nil {
		return err
	}
	r.Cautions = cautions.GravestFirst(append(r.Cautions, m.warningsAbout(ctx, r.set)...))
	why, err := e.FindThresholds(ctx, m)
	if err != nil {
		return err
	}
	meter := e.start("calibrating", "images")
	on.Progress = meter.Count
	fit, err := t.Calibrate(ctx, e.Pool, r.set, on)
	meter.Close()
	if err != nil {
		return err
	}
	if t.LacksThresholds() {
		fit.Notes.Add(why)
	}
	e.tell(append(fit.Notes, doubtAbout(fit))...)
	r.Data, r.Split, r.Examples, r.IsWhole = about.Name, on.Split, fit.FittedOn.Count, about.Train+about.Val == 0
	r.Before, r.After, r.scored = errorOf(fit.Before), errorOf(fit.After), fit.Scored
	return nil
}

// imagesToFit is imagesOf. It also checks that the training images are there if the fit needs them.
func (e Evaluator) imagesToFit(ctx context.Context, m Model, o CalibrateOptions) (*data.Set, error) {
	if _, err := m.Network.Set(); err != nil && !m.Network.IsPublished() {
		if m.Images == nil {
			return nil, failure.Usagef("%w, as in %v", err, m.CalibrationAdvice(ctx))
		}
		if o.Accept < 1 {
			return nil, failure.Usagef("to mark unfamiliar images, the command needs the training images, and %s is not the set as it was trained on: name the folder of the network's run%s", m.Images.Manifest.Name,
				text.If(m.Network.Kind().Has(target.Probabilities), ", or add --accept 1"))
		}
	}
	return e.imagesOf(ctx, m)
}

// untrained returns the examples of a split that did not train the network, or nil for all.
func (e Evaluator) untrained(ctx context.Context, m Model, set *data.Set, split string) ([]scoring.Position, []cautions.Caution, error) {
	switch about := set.Manifest; {
	case m.Run == nil:
		return nil, nil, nil
	case m.Network.TrainedOn(about) && split == data.Train:
		return nil, []cautions.Caution{cautions.OnTrained(about.Train, about.Train, nil)}, nil
	case m.Network.TrainedOn(about):
		return nil, m.runCautions(ctx, cautions.Caution.IsLeak), nil
	}
	groups, _ := e.groupsOf(ctx, m, set)
	known, err := e.recognise(ctx, m, set, groups, false)
	if err != nil {
		return nil, nil, err
	}
	others, all := unseenIn(known.set.Manifest, split, known.exposure), known.set.Manifest.Len(split)
	switch why := others.whyLeftOut("the model"); {
	case why == "":
	case others.positions == nil:
		return nil, nil, failure.Usagef("no image is left to calibrate the model on: of the %d images of %s, %s: run %v", all, set.Manifest.Name, why, m.CalibrationAdvice(ctx))
	default:
		e.note("trained_images", "left out %d of the %d images: %s", all-len(others.positions), all, why)
	}
	if known.set.Leaks.Untraced {
		return others.positions, []cautions.Caution{cautions.UnknownTraining()}, nil
	}
	return others.positions, cautions.Warned(core.GroupDoubts(known.set)), nil
}

// warningsAbout returns the warnings about a set. The run has those of its own set.
func (m Model) warningsAbout(ctx context.Context, set *data.Set) []cautions.Caution {
	if len(set.Warnings) == 0 && m.Run != nil && m.Network.TrainedOn(set.Manifest) {
		return m.runCautions(ctx, cautions.Caution.IsWarning)
	}
	return cautions.Warned(core.CautionsOf(set.Warnings))
}

// doubtAbout says why a fit may not hold for new images. It returns an empty notice if nothing speaks against it.
func doubtAbout(fit scoring.Calibrated) notice.Notice {
	const name = "rough_fit"
	switch n := fit.FittedOn.Count; {
	case fit.Temperature == measure.MinTemperature || fit.Temperature == measure.MaxTemperature:
		return notice.Cautionf(name, "the temperature has reached its limit, so the scores say little about these images").Advise("check the network with `coordinator model eval`")
	case fit.After.Answers > 0 && fit.After.Right == fit.After.Answers:
		return notice.Cautionf(name, "no answer for the %d images is wrong, so the fit assumes about one mistake", n).Advise("name more or harder images with --data")
	case n < reliableFit:
		return notice.Cautionf(name, "%d images give only a rough fit", n).Advise("name %d or more with --data", reliableFit)
	}
	return notice.Notice{}
}

// fitByFolds gives a network that has trained on all images the calibration of its folds. A cluster has no
// calibrated file for it, and a run's may have been deleted.
func fitByFolds(ctx context.Context, m Model, o CalibrateOptions, r *Calibration) (err error) {
	m = m.inItsRun()
	t := m.Network
	t.SetCalibration(card.Calibration{})
	if m.Run != nil {
		err = runmodel.CalibrateByFolds(ctx, m.Run, t)
	}
	fit := t.Calibration()
	switch {
	case err != nil && !errors.Is(err, failure.ErrUsage): // the advice covers a missing file
		return err
	case !t.Kind().Has(target.Probabilities):
		return failure.Usagef("all images of %s trained the network, and folds calibrate only classifiers: run %v", t.Recipe.Data.Name, m.CalibrationAdvice(ctx))
	case fit.Temperature == 0:
		return failure.Usagef("all images of %s trained the network, and no folds have calibrated these weights%s: run %v", t.Recipe.Data.Name,
			text.If(!t.Recipe.CrossValidates(), ", because the run continues another"), m.CalibrationAdvice(ctx))
	case fit.Accept != o.Accept:
		return failure.Usagef("--accept %v: the folds of %s have chosen the threshold for %v: leave out --accept, or name new images with --data", o.Accept, platform.Quote(m.Name), fit.Accept)
	}
	r.Data, r.Split, r.Examples = t.Recipe.Data.Name, fit.FittedOn.Split, fit.FittedOn.Count
	if t.Positive() != nil {
		h, err := runs.HeldOutOf(ctx, m.Run, t)
		if err != nil {
			return err
		}
		r.folds = h.Amended(r.set)
		r.scored = r.folds.Scored(fit.FittedOn)
	}
	r.Cautions = m.runCautions(ctx, cautions.Caution.IsLeak)
	return nil
}
