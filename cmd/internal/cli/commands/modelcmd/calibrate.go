package modelcmd

import (
	"io"
	"path/filepath"

	"github.com/spf13/cobra"

	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/help"
	"convoy/cmd/internal/cli/outfile"
	"convoy/internal/evaluate"
	"convoy/internal/evaluate/runmodel"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/formats/rundir"
	"convoy/internal/modelfile"
	"convoy/internal/runs"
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
		Long: `Calibrates a run's model, so that its probabilities match its accuracy
(temperature scaling). That changes no predicted class. The model then also
marks images that are unlike the training images as unfamiliar
(out-of-distribution detection). The weights and their digest stay as they are.

From then on the run's name and its model.safetensors mean the calibrated model,
in every command, in the web UI, in Python and in Go. The run's folder also gets
an export of it, calibrated.safetensors.

--out writes an export of the calibrated model. A run that is calibrated already
then keeps its own calibration. A cluster's job and a file need --out, because
the command cannot change them.

The fit takes images that did not train the network: the validation split if it
has at least 20, or else the test split. --data names other labelled images. At
most 10,000 count. The file keeps the features of at most 1,024 training images.
Without --data, a run or a job with --folds gets the calibration of its folds.

A model of two classes can get a decision threshold for its --positive class.
--sensitivity chooses it on the same images, so that the expected sensitivity on
new ones is at least that share. --threshold sets it as a probability. That flag
needs no images, and keeps an earlier calibration unless you add --data or
--accept. A later calibration keeps the decisions; --threshold 0.5 removes the
threshold. After further training, the threshold is chosen again for the same
aim. A multi-label model without thresholds gets them from the fit.

A regression model has no probabilities, so it only learns to mark unfamiliar
images, and predicts the same values. Its folds give no calibration: if all its
images were in folds, name others with --data.` + networkHelp,
		Example: `  coordinator model calibrate runs/pets
  coordinator model calibrate runs/skin --positive melanoma --sensitivity 0.95
  coordinator model calibrate runs/pets --data new-photos --accept 0.99 -o pets.safetensors`,
		Args: cli.One(aNetwork),
		RunE: func(c *cobra.Command, args []string) error { return f.run(c, args[0]) },
	}
	c.Flags().Float64Var(&f.accept, "accept", evaluate.DefaultAccept, "share of the held-out images that count as familiar; 1 marks no image")
	c.Flags().Float64Var(&f.sensitivity, "sensitivity", 0, "choose the threshold that finds this share of the positive images, such as 0.95")
	c.Flags().Float64Var(&f.threshold, "threshold", 0, "answer the positive class above this probability; 0.5 removes a threshold")
	f.positiveFlag(c)
	c.Flags().IntVar(&f.threads, "threads", 0, "number of compute threads (default: one for each core)")
	f.out.Flag(c, ".safetensors or .onnx file to export the calibrated model to")
	outfile.Flag(c)
	f.flags(c)
	f.device.Add(c.Flags())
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
		dir, err := f.folderToChange(c, m.Model, file != nil)
		if err != nil {
			return err
		}
		o := evaluate.CalibrateOptions{Accept: f.accept, Refit: c.Flags().Changed("accept"), Sensitivity: f.sensitivity, Threshold: f.threshold, Positive: f.positive}
		if file != nil {
			o.Replaced = modelAt(file.Path)
			if err := file.Expect(outfile.CalibrationOf(m.Network.Digest, f.sensitivity != 0 || f.threshold != 0)); err != nil {
				return err
			}
		}
		var r *evaluate.Calibration
		err = f.withEvaluator(c, f.threads, func(e evaluate.Evaluator) (err error) {
			r, err = e.Calibrate(c.Context(), m.Model, o)
			return err
		})
		if err != nil {
			return err
		}
		if err := writeCalibration(c, r, dir, file, format); err != nil {
			return err
		}
		if err := f.out.Show(c, r, func(w io.Writer) error { return printCalibration(w, r) }); err != nil || outfile.IsStream(c, r.File) {
			return err
		}
		f.suggest(c, m.Model, r, format)
		return nil
	})
}

// claim returns no file if only the run changes.
func (f *calibrateFlags) claim(c *cobra.Command, name string) (file *outfile.File, format string, err error) {
	if f.out.Path == "" || runs.Resumable(name) && samePlace(f.out.Path, filepath.Join(name, rundir.Calibrated)) {
		return nil, "", nil
	}
	if format, err = outfile.FormatOf(c, f.out.Path, scoring.Safetensors, scoring.ONNX); err != nil {
		return nil, "", err
	}
	file, err = outfile.Claim(c, f.out.Path, outfile.Export, name, f.data.Name, f.data.Dir, f.classNames)
	return file, format, err
}

// folderToChange returns the folder of the run or the sweep that gets the calibration, or "" if only an export does.
func (f *calibrateFlags) folderToChange(c *cobra.Command, m evaluate.Model, exports bool) (dir string, _ error) {
	t := m.Network
	dir = rundir.RunOf(t.File)
	if rundir.IsSweep(m.Name) || filepath.Join(m.Name, rundir.Model) == t.File {
		dir = filepath.Clean(m.Name)
	}
	if !runs.IsFolder(m.Name) {
		dir = ""
	}
	path := filepath.Join(dir, rundir.Calibrated)
	isForeign := dir != "" && runs.IsFile(path) && !modelfile.IsCalibration(path)
	switch {
	case exports && (t.Adjusted() || isForeign):
		return "", runmodel.CheckFinished(c.Context(), m.Run, t, m.Name)
	case exports:
		return dir, runmodel.CheckFinished(c.Context(), m.Run, t, m.Name)
	case dir == "":
		return "", failure.Usagef("%s is not a run's folder: name the file to write with -o, such as -o %s", platform.Quote(m.Name), rundir.Calibrated)
	case isForeign && outfile.Given(c) == nil:
		return "", failure.Usagef("%s exists and is not a calibrated model: move it away, or replace it with --overwrite", platform.Quote(path))
	}
	return dir, nil
}

// writeCalibration exports the calibrated model to file unless that is nil, and stores it in dir unless that is "".
func writeCalibration(c *cobra.Command, r *evaluate.Calibration, dir string, file *outfile.File, format string) error {
	if file != nil {
		content, notes, err := r.Network.ExportCalibrated(format)
		if err != nil {
			return failure.Usage(err)
		}
		if err := file.Write(content); err != nil {
			return err
		}
		cli.Tell(c, notes...)
		r.File, r.Bytes = file.Path, len(content)
	}
	if dir == "" {
		return nil
	}
	bytes, err := runmodel.Store(dir, r.Network)
	switch {
	case err != nil && file == nil:
		return failure.Usagef("store the calibration in %s: %w: make that folder writable, or name a file with -o", platform.Quote(dir), err)
	case err != nil: // such as a colleague's run
		warn(c, "the calibration was not stored in %s: %v", platform.Quote(dir), err)
		return nil
	case file == nil:
		r.File, r.Bytes = filepath.Join(dir, rundir.Calibrated), bytes
	}
	r.Run = dir
	return nil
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
