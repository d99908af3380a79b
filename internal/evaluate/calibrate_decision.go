package evaluate

import (
	"cmp"
	"context"

	"convoy/internal/evaluate/cautions"
	"convoy/internal/evaluate/runmodel"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/notice"
	"convoy/internal/runs"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
	"convoy/internal/text"
)

// decidingFlag returns the flag that sets the threshold, or "".
func (o CalibrateOptions) decidingFlag() string {
	return cmp.Or(text.If(o.Sensitivity != 0, "--sensitivity"), text.If(o.Threshold != 0, "--threshold"))
}

// inherit gives a network of two classes what an earlier calibration has set, and names the source. That is the
// network's own file, the replaced file, its run's calibrated file, or its folds.
func (e Evaluator) inherit(ctx context.Context, m Model, o CalibrateOptions) (source string, err error) {
	t, flag := m.Network, o.decidingFlag()
	if !t.Binary() && flag == "" {
		return "", nil
	}
	if err := t.NeedBinary(flag); err != nil {
		return "", failure.Usage(err)
	}
	earlier := earlierCopy(t, o.Replaced, m.Run)
	t.Inherit(earlier)
	if o.Positive != "" {
		if err := t.SetPositive(o.Positive); err != nil {
			return "", failure.Usage(err)
		}
	}
	if names := t.ClassNames(); flag != "" && t.Positive() == nil {
		return "", failure.Usagef("%s needs the positive class, and the model has none: add --positive %s or --positive %s", flag, platform.Quote(names[0]), platform.Quote(names[1]))
	}
	if o.Threshold != 0 && !t.Adjusted() && m.isCalibratedByFolds(ctx) {
		return "the folds", runmodel.CalibrateByFolds(ctx, m.Run, t)
	}
	return platform.Quote(earlier.File), nil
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
func (e Evaluator) rate(ctx context.Context, m Model, o CalibrateOptions, r *Calibration) {
	if m.Network.Positive() == nil {
		return
	}
	if len(r.scored.Examples) == 0 {
		e.note("no_rates", "no image was read: `coordinator model eval` shows the sensitivity and the specificity of the new file")
		return
	}
	sample := Sample{Folds: r.folds}
	sample.Groups, sample.LostGroups = e.groupsOf(ctx, m, r.set)
	design, about := sample.design(r.scored.Design(sample.Groups))
	rates, positives := m.Network.RatesOn(r.scored, design)
	r.Detection = detectionOf(m.Network, rates, positives, len(r.scored.Examples)-positives, about)
	r.RatesJSON = ratesJSON(rates, false)
	if o.Sensitivity == 0 {
		return
	}
	r.Cautions = append(r.Cautions, cautions.OfSensitivity(o.Sensitivity, r.Detection.BinaryRates)...)
	if rates.Specificity.Value == 0 {
		e.tell(notice.Cautionf("all_positive", "with this threshold all these images are positive").Advise("lower --sensitivity, or train a better model"))
	}
}
