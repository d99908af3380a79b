package modelcmd

import (
	"cmp"
	"os"

	"github.com/spf13/cobra"

	"convoy/client/runs"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
	"convoy/internal/text"
	"convoy/internal/text/printable"
	"convoy/scoring"
)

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

// decides returns the flag that sets the threshold, or "".
func (f *calibrateFlags) decides() string {
	return cmp.Or(text.If(f.sensitivity != 0, "--sensitivity"), text.If(f.threshold != 0, "--threshold"))
}

// adjust gives a network the calibration and the threshold of the flags. The result will be written to path.
func (f *calibrateFlags) adjust(c *cobra.Command, t *scoring.Network, s subject, name, path string) (r CalibrationJSON, err error) {
	source, err := f.inherit(c, t, s, path)
	if err != nil {
		return r, err
	}
	before := t.Rule()
	// A new temperature would change what the user's probability means, so --threshold fits only on request.
	if f.threshold == 0 || f.data.Name != "" || f.data.Dir != "" || c.Flags().Changed("accept") {
		if r, err = f.calibrate(c, t, &s, name); err != nil {
			return r, err
		}
	} else if t.Calibration().Temperature != 0 {
		note(c, "kept the calibration of "+source+", so --threshold applies to its probabilities")
	}
	switch {
	case f.sensitivity != 0:
		if err := t.ReachSensitivity(f.sensitivity, r.scored); err != nil {
			return r, failure.Usagef("--sensitivity %v: %w", f.sensitivity, err)
		}
	case f.threshold != 0:
		t.SetThreshold(f.threshold)
	case before != "":
		note(c, "kept the threshold of "+source+", so each image gets the same answer"+
			text.If(before != t.Rule(), "; with the earlier temperature that was "+before)+": --threshold 0.5 removes it")
	}
	r.describe(t)
	f.rate(c, t, s, &r)
	return r, nil
}

// inherit gives a network of two classes what an earlier call has set, and names the source. That is the
// network's own file, the file at path, its run's calibrated file, or its folds.
func (f *calibrateFlags) inherit(c *cobra.Command, t *scoring.Network, s subject, path string) (source string, err error) {
	flag := f.decides()
	if !t.Binary() && flag == "" {
		return "", nil
	}
	if err := t.NeedBinary(flag); err != nil {
		return "", failure.Usage(err)
	}
	replaced := modelAt(path)
	earlier := earlierCopy(t, replaced, s.run)
	t.Inherit(earlier)
	if err := f.setPositive(t); err != nil {
		return "", err
	}
	if names := t.ClassNames(); flag != "" && t.Positive() == nil {
		return "", failure.Usagef("%s needs the positive class, and the model has none: add --positive %s or --positive %s", flag, platform.Quote(names[0]), platform.Quote(names[1]))
	}
	if flag == "" && replaced != nil && replaced.Rule() != "" && replaced.Rule() != earlier.Rule() {
		warn(c, "%s has another model that answers %s, and loses that threshold: set one with --sensitivity or --threshold", platform.Quote(path), printable.Text(replaced.Rule()))
	}
	if f.threshold != 0 && !t.Adjusted() && !f.best && s.run != nil && calibratedByFolds(c.Context(), s.run) {
		return "the folds", runs.CalibrateByFolds(c.Context(), s.run, t)
	}
	return platform.Quote(earlier.File), nil
}

// modelAt returns the model in a regular file, or nil.
func modelAt(path string) *scoring.Network {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return nil
	}
	t, _ := scoring.Open(path) // any other file has no threshold to lose
	return t
}

// earlierCopy returns the result of an earlier calibration of t, or else t. replaced and run may be nil.
func earlierCopy(t, replaced *scoring.Network, run runs.Run) *scoring.Network {
	switch {
	case t.Adjusted():
	case replaced != nil && replaced.Digest == t.Digest:
		return replaced
	case run != nil:
		calibrated, _ := run.Calibrated(t.Digest) // an error is about another file
		return cmp.Or(calibrated, t)
	}
	return t
}

// rate says how the network finds its positive class among the images of the fit.
func (f *calibrateFlags) rate(c *cobra.Command, t *scoring.Network, s subject, r *CalibrationJSON) {
	if t.Positive() == nil {
		return
	}
	if len(r.scored.Examples) == 0 {
		note(c, "no image was read: `coordinator model eval` shows the sensitivity and the specificity of the new file")
		return
	}
	groups, lost := f.groups(c, t, s)
	shared := r.scored.Members(groups) != nil
	dependent := dependence(r.Split, groups, shared, lost)
	rates, positives := t.RatesOn(r.scored, dependent == "")
	r.addRates(rates, positives, dependent)
	if f.sensitivity == 0 {
		return
	}
	r.Cautions = append(r.Cautions, runs.SensitivityCautions(f.sensitivity, rates.Sensitivity.Value, positives, shared || lost)...)
	if rates.Specificity.Value == 0 {
		warn(c, "with this threshold all these images are positive: lower --sensitivity, or train a better model")
	}
}
