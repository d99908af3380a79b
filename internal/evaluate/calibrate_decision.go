package evaluate

import (
	"cmp"
	"context"

	"convoy/internal/evaluate/cautions"
	"convoy/internal/evaluate/runmodel"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/notice"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
	"convoy/internal/text"
	"convoy/job"
)

// decidingFlag returns the flag that sets the threshold, or "".
func (o CalibrateOptions) decidingFlag() string {
	return cmp.Or(text.If(o.Sensitivity != 0, "--sensitivity"), text.If(o.Threshold != 0, "--threshold"))
}

// keepingAim returns the options for a model that has no threshold yet, although its job or an earlier calibration of
// its run has asked for one. Flags that set a threshold come first.
func (e Evaluator) keepingAim(t *scoring.Network, o CalibrateOptions) (CalibrateOptions, error) {
	from := t
	if other := runmodel.OtherCalibrated(t); other != nil && other.Threshold() != nil {
		from = other
	}
	if from == t && !t.AwaitsThreshold() || !t.Binary() {
		return o, nil
	}
	aim := from.Aim()
	switch positive := from.PositiveName(); {
	case o.decidingFlag() != "":
		o.Positive = cmp.Or(o.Positive, positive)
		return o, nil
	case aim == job.Decision{} || o.Positive != "" && o.Positive != positive:
		return o, failure.Usagef("%s has a threshold for the class %.40q, which this model would lose: add --sensitivity or --threshold; --threshold 0.5 sets none", platform.Quote(from.File), positive)
	default:
		o.Positive, o.Sensitivity, o.Threshold = positive, job.Decimal(aim.Sensitivity), job.Decimal(aim.Threshold)
	}
	if from != t {
		o.Refit = from.Calibration().Temperature != 0
		e.note("kept_aim", "the model gets a threshold with the same aim as that in %s: --threshold 0.5 sets none", platform.Quote(from.File))
	}
	return o, nil
}

// inherit gives a network of two classes what an earlier calibration has set, and names the source. That is the
// network itself, or the replaced file.
func (e Evaluator) inherit(m Model, o CalibrateOptions) (source string, err error) {
	t, flag := m.Network, o.decidingFlag()
	if !t.Binary() && flag == "" {
		return "", nil
	}
	if err := t.NeedBinary(flag); err != nil {
		return "", failure.Usage(err)
	}
	source = platform.Quote(m.Name)
	if o.Replaced != nil && o.Replaced.Digest == t.Digest && (!t.Adjusted() || t.Threshold() == nil && o.Replaced.Threshold() != nil) {
		t.Inherit(o.Replaced)
		source = platform.Quote(o.Replaced.File)
	}
	if o.Positive != "" {
		if err := t.SetPositive(o.Positive); err != nil {
			return "", failure.Usage(err)
		}
	}
	if names := t.ClassNames(); flag != "" && t.Positive() == nil {
		return "", failure.Usagef("%s needs the positive class, and the model has none: add --positive %s or --positive %s", flag, platform.Quote(names[0]), platform.Quote(names[1]))
	}
	return source, nil
}

// rate says how the network finds its positive class among the images of the fit.
func (e Evaluator) rate(ctx context.Context, m Model, o CalibrateOptions, r *Calibration) {
	if m.Network.Positive() == nil {
		return
	}
	if len(r.scored.Examples) == 0 {
		e.note("no_rates", "no image was read: `coordinator model eval` shows the sensitivity and the specificity of the model")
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
