package modelcmd

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"convoy/client/runs"
	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/help"
	"convoy/cmd/internal/cli/outfile"
	"convoy/cmd/internal/cli/progress"
	"convoy/data"
	"convoy/data/core"
	"convoy/internal/formats/rundir"
	"convoy/internal/numeric/calibration"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
	"convoy/internal/target"
	"convoy/kernels"
	"convoy/scoring"
)

// calibrateFlags are the flags of `model calibrate`.
type calibrateFlags struct {
	networkFlags
	accept                 float64
	sensitivity, threshold float64 // 0 unless they are given
	threads                int
	out                    cli.Destination
}

// With fewer than reliableFit images, the share that a threshold for 95 % accepts varies by more than
// three points (two standard errors).
const reliableFit = 200

func calibrateCommand() *cobra.Command {
	f := calibrateFlags{networkFlags: networkFlags{calibrates: true}}
	c := &cobra.Command{
		Use:   "calibrate RUN|JOB|FILE",
		Short: "Calibrate probabilities, set a threshold, mark unfamiliar images",
		Long: `Writes a copy of a trained network whose probabilities match its accuracy
(temperature scaling). That changes no predicted class. The copy also marks
images that are unlike the training images as unfamiliar (out-of-distribution
detection). Name the new file in predict, serve, eval, explain and export.

If you name the run instead, these commands keep its uncalibrated scores. They
mention the file if it is in the run's folder under its default name. The web UI
then uses it for photos.

The fit takes images that did not train the network: the validation split if it
has at least 20, or else the test split. --data names other labelled images. At
most 10,000 count. The file keeps the features of at most 1,024 training images.
Without --data, a run or a job with --folds gets the calibration of its folds.

A model of two classes can get a decision threshold for its --positive class.
--sensitivity chooses it on the same images, so that the expected sensitivity on
new ones is at least that share. --threshold sets it as a probability. That flag
needs no images, and keeps an earlier calibration unless you add --data or
--accept. A later calibration keeps the decisions; --threshold 0.5 removes the
threshold. A multi-label model without thresholds gets them from the fit.` + networkHelp,
		Example: `  coordinator model calibrate runs/pets
  coordinator model calibrate runs/skin --positive melanoma --sensitivity 0.95
  coordinator model calibrate runs/pets --data new-photos --accept 0.99 -o pets.safetensors`,
		Args: cli.One(aNetwork),
		RunE: func(c *cobra.Command, args []string) error { return f.run(c, args[0]) },
	}
	c.Flags().Float64Var(&f.accept, "accept", 0.95, "share of the held-out images that count as familiar; 1 marks no image")
	c.Flags().Float64Var(&f.sensitivity, "sensitivity", 0, "choose the threshold that finds this share of the positive images, such as 0.95")
	c.Flags().Float64Var(&f.threshold, "threshold", 0, "answer the positive class above this probability; 0.5 removes a threshold")
	f.positiveFlag(c)
	c.Flags().IntVar(&f.threads, "threads", 0, "number of compute threads (default: one for each core)")
	f.out.Flag(c, ".safetensors or .onnx file to write (default "+rundir.Calibrated+" in the run's folder)")
	outfile.Flag(c)
	f.flags(c)
	help.Performance.Add(c.Flags(), "threads")
	help.Common(c, "out", "data", "accept", "positive", "sensitivity", "threshold", "best")
	return c
}

func (f *calibrateFlags) run(c *cobra.Command, name string) error {
	if !(f.accept >= 0.5 && f.accept <= 1) {
		return failure.Usagef("--accept %v: want a share from 0.5 to 1, such as 0.95", f.accept)
	}
	if err := f.checkDecision(c); err != nil {
		return err
	}
	file, format, err := f.claim(c, name)
	if err != nil {
		return err
	}
	return f.withNetwork(c, name, func(t *scoring.Network, s subject) error {
		if kind := t.Kind(); !kind.Has(target.Probabilities) {
			return failure.Usagef("`model calibrate` does not work with a %s model, which has no probabilities: use %s as it is; `coordinator model eval` shows its errors", kind.Adjective(), platform.Quote(name))
		}
		if file == nil {
			return failure.Usagef("%s is not a run's folder: name the file to write with -o, such as -o %s", platform.Quote(name), rundir.Calibrated)
		}
		r, err := f.adjust(c, t, s, name, file.Path)
		if err != nil {
			return err
		}
		content, notes, err := t.Export(format)
		if err != nil {
			return failure.Usage(err)
		}
		if err := file.Write(content); err != nil {
			return err
		}
		cli.Tell(c, notes...)
		r.File, r.Bytes = file.Path, len(content)
		if err := f.out.Show(c, r, r.print); err != nil || outfile.IsStream(c, file.Path) {
			return err
		}
		f.suggest(c, t, s, name, file.Path, format)
		return nil
	})
}

// claim returns no file if there is neither -o nor a folder for the default.
func (f *calibrateFlags) claim(c *cobra.Command, name string) (file *outfile.File, format string, err error) {
	path := f.out.Path
	if path == "" {
		if info, err := os.Stat(name); err != nil || !info.IsDir() {
			return nil, "", nil
		}
		path = filepath.Join(name, rundir.Calibrated)
	}
	if format, err = outfile.FormatOf(c, path, scoring.Safetensors, scoring.ONNX); err != nil {
		return nil, "", err
	}
	file, err = outfile.Claim(c, path, outfile.Export, name, f.data.Name, f.data.Dir, f.classNames)
	return file, format, err
}

// calibrate fits the network. It leaves the set of the held-out images in s.
func (f *calibrateFlags) calibrate(c *cobra.Command, t *scoring.Network, s *subject, name string) (r CalibrationJSON, err error) {
	_, errOwn := t.Set()
	switch {
	case s.set == nil && errOwn != nil && t.IsPublished():
		return r, failure.Usage(errOwn)
	case s.set == nil && errOwn != nil:
		return r, failure.Usagef("%w, as in %v", errOwn, f.advice(c, t, s.run, name))
	case s.set == nil:
		if s.set, err = f.ownSet(c, t, s.run); err != nil {
			return r, err
		}
	case errOwn != nil && f.accept < 1 && !t.IsPublished():
		return r, failure.Usagef("to mark unfamiliar images, the command needs the training images, and %s is not the set as it was trained on: name the folder of the network's run, or add --accept 1", s.set.Manifest.Name)
	}
	m := s.set.Manifest
	// A file outside its run has no folds. Its training images can fit a temperature, but no distance.
	withoutFolds := (f.data.Name != "" || f.data.Dir != "") && s.status(c) == nil && f.accept == 1
	if m.Test == 0 && !withoutFolds {
		return f.byFolds(c, t, *s, name)
	}
	o := scoring.CalibrateOptions{Split: core.SampleSplit(m), Accept: f.accept}
	if m.Val >= scoring.FewestToCalibrate {
		o.Split = data.Val
	}
	if f.sensitivity != 0 && o.Split == data.Train {
		return r, failure.Usagef("--sensitivity needs images that did not train the network: name the folder of its run, or new images with --data")
	}
	if o.Only, r.Cautions, err = s.heldOut(c, t, o.Split); errors.Is(err, errAllTrained) {
		return r, failure.Usagef("%w: run %v", err, f.advice(c, t, s.run, name))
	} else if err != nil {
		return r, err
	}
	r.Cautions = runs.GravestFirst(append(r.Cautions, s.warnings(c, t)...))
	var fit scoring.Calibrated
	err = cli.WithPool(f.threads, func(pool *kernels.Pool) error {
		why, err := s.findThresholds(c, t, pool)
		if err != nil {
			return err
		}
		meter := progress.Start(c, "calibrating", "images")
		defer meter.Close()
		o.Progress = meter.Count
		fit, err = t.Calibrate(c.Context(), pool, s.set, o)
		if t.LacksThresholds() {
			fit.Notes.Add(why)
		}
		return err
	})
	if err != nil {
		return r, err
	}
	cli.Tell(c, fit.Notes...)
	warnAbout(c, fit)
	r.Data, r.Split, r.Examples, r.whole = m.Name, o.Split, fit.FittedOn.Count, m.Train+m.Val == 0
	r.Before, r.After, r.scored = errorOf(fit.Before), errorOf(fit.After), fit.Scored
	return r, nil
}

var errAllTrained = errors.New("all images have trained the network")

// heldOut returns the examples of a split of s.set that did not train the network, or nil for all.
func (s subject) heldOut(c *cobra.Command, t *scoring.Network, split string) ([]scoring.Position, []runs.Caution, error) {
	switch {
	case s.run == nil:
		return nil, nil, nil
	case t.TrainedOn(s.set.Manifest) && split == data.Train:
		return nil, []runs.Caution{runs.OnTrained(s.set.Manifest.Train, s.set.Manifest.Train, nil)}, nil
	case t.TrainedOn(s.set.Manifest):
		return nil, s.cautions(c, runs.Caution.IsLeak), nil
	}
	others, all, untraced, err := s.untrained(c, split)
	switch {
	case err != nil:
		return nil, nil, err
	case len(others) == 0 && all > 0:
		return nil, nil, failure.Mark(fmt.Errorf("the network was trained on all %d images of %s", all, s.set.Manifest.Name), errAllTrained)
	case len(others) < all:
		note(c, fmt.Sprintf("left out %d of the %d images, because the network was trained on them", all-len(others), all))
	}
	if untraced {
		return others, []runs.Caution{runs.UnknownTraining()}, nil
	}
	return others, nil, nil
}

// warnAbout says why a fit may not hold for new images.
func warnAbout(c *cobra.Command, fit scoring.Calibrated) {
	n := fit.FittedOn.Count
	switch {
	case fit.Temperature == calibration.Coldest || fit.Temperature == calibration.Hottest:
		warn(c, "the temperature has reached its limit, so the scores say little about these images: check the network with `coordinator model eval`")
	case fit.After.Answers > 0 && fit.After.Right == fit.After.Answers:
		warn(c, "no answer for the %d images is wrong, so the fit assumes about one mistake: name more or harder images with --data", n)
	case n < reliableFit:
		warn(c, "%d images give only a rough fit: name %d or more with --data", n, reliableFit)
	}
}
