package modelcmd

import (
	"io"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/help"
	"convoy/cmd/internal/cli/outfile"
	"convoy/internal/evaluate"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/formats/rundir"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
)

// calibrateFlags are the flags of `model calibrate`.
type calibrateFlags struct {
	networkFlags
	accept                 float64
	sensitivity, threshold float64 // 0 unless they are given
	threads                int
	out                    cli.Destination
}

func calibrateCommand() *cobra.Command {
	f := calibrateFlags{networkFlags: networkFlags{calibrates: true, reportsCautions: true}}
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
threshold. A multi-label model without thresholds gets them from the fit.

A regression model has no probabilities, so its copy only marks unfamiliar
images, and predicts the same values. Its folds give no calibration: if all its
images were in folds, name others with --data.` + networkHelp,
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
	return f.withModel(c, name, func(m namedModel) error {
		t := m.Network
		if file == nil {
			return failure.Usagef("%s is not a run's folder: name the file to write with -o, such as -o %s", platform.Quote(name), rundir.Calibrated)
		}
		var r *evaluate.Calibration
		err := f.withEvaluator(c, f.threads, func(e evaluate.Evaluator) (err error) {
			r, err = e.Calibrate(c.Context(), m.Model, evaluate.CalibrateOptions{
				Accept: f.accept, Refit: c.Flags().Changed("accept"), Sensitivity: f.sensitivity, Threshold: f.threshold, Positive: f.positive, Replaced: modelAt(file.Path),
			})
			return err
		})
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
		if err := f.out.Show(c, r, func(w io.Writer) error { return printCalibration(w, r) }); err != nil || outfile.IsStream(c, file.Path) {
			return err
		}
		f.suggest(c, m.Model, file.Path, format)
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

// checkDecision checks the flags of the threshold before the network is read.
func (f *calibrateFlags) checkDecision(c *cobra.Command) error {
	outside := func(flag string, share float64) bool { return c.Flags().Changed(flag) && !(share > 0 && share < 1) }
	switch {
	case outside("sensitivity", f.sensitivity):
		return failure.Usagef("--sensitivity %v: want a share above 0 and below 1, such as 0.95", f.sensitivity)
	case outside("threshold", f.threshold):
		return failure.Usagef("--threshold %v: want a probability above 0 and below 1, such as 0.2; 0.5 removes a threshold", f.threshold)
	case f.sensitivity != 0 && f.threshold != 0:
		return failure.Usagef("--sensitivity and --threshold both set the threshold: leave out one")
	}
	return nil
}
