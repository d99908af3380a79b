package evaluate

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"convoy/data"
	"convoy/internal/evaluate/cautions"
	"convoy/internal/evaluate/crossval"
	"convoy/internal/evaluate/runmodel"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/job/card"
	"convoy/internal/system/failure"
	"convoy/internal/text"
)

// DefaultAccept is the share of the held-out images that count as familiar, unless the user chooses another.
const DefaultAccept = 0.95

// CalibrateOptions say what Calibrate does.
type CalibrateOptions struct {
	Accept float64 // see scoring.CalibrateOptions
	// At most one of Sensitivity and Threshold is not 0. Each sets the threshold of the positive class.
	Sensitivity, Threshold float64
	// Refit fits a new temperature although Threshold is set. That changes what the threshold's probability means.
	Refit    bool
	Positive string           // names the positive class; "" keeps the model's own
	Replaced *scoring.Network // the model in the file that the result will replace, or nil
}

// A Calibration says what Calibrate has given a model. It is what `model calibrate -o json` prints.
type Calibration struct {
	// The caller sets Run, File and Bytes when it has written the model.
	Run         string             `json:"folder,omitempty"` // the folder whose model has changed
	File        string             `json:"file"`
	Bytes       int                `json:"bytes"`
	Data        string             `json:"data"`
	Split       string             `json:"split"`
	Examples    int                `json:"examples"`
	Temperature float32            `json:"temperature"`
	Before      *float64           `json:"calibration_error_before,omitempty"`
	After       *float64           `json:"calibration_error,omitempty"`
	Accept      float64            `json:"accept"`
	MaxDistance float32            `json:"max_distance,omitempty"`
	Prototypes  int                `json:"prototypes,omitempty"`
	Cautions    []cautions.Caution `json:"cautions,omitempty"`

	Positive   string    `json:"positive_class,omitempty"`
	Threshold  *float64  `json:"threshold,omitempty"`
	Thresholds []float64 `json:"thresholds,omitempty"`
	RatesJSON

	Network *scoring.Network `json:"-"`
	IsWhole bool             `json:"-"` // the set has no other splits
	// Detection is measured on the images of the fit. It is nil without a fit or a positive class.
	Detection *Detection `json:"-"`

	set    *data.Set         // nil without a fit
	scored scoring.Scored    // empty without a fit
	folds  *crossval.HeldOut // nil unless they have given the scores
}

// Calibrate gives a model's network a temperature, a summary of its training images and a threshold. A regression
// model gets only the summary.
func (e Evaluator) Calibrate(ctx context.Context, m Model, o CalibrateOptions) (*Calibration, error) {
	t := m.Network
	if err := o.suit(t.Kind()); err != nil {
		return nil, err
	}
	o, err := e.keepingAim(t, o)
	if err != nil {
		return nil, err
	}
	source, err := e.inherit(m, o)
	if err != nil {
		return nil, err
	}
	r, before := &Calibration{Network: t}, t.Rule()
	if o.Threshold == 0 || m.Images != nil || o.Refit {
		if err := e.fit(ctx, m, o, r); err != nil {
			return nil, err
		}
	} else if t.Calibration().Temperature != 0 {
		e.note("kept_calibration", "kept the calibration of %s, so --threshold applies to its probabilities", source)
	}
	switch {
	case o.Sensitivity != 0:
		if err := t.ReachSensitivity(o.Sensitivity, r.scored); err != nil {
			return nil, failure.Usagef("--sensitivity %v: %w", o.Sensitivity, err)
		}
	case o.Threshold != 0:
		t.SetThreshold(o.Threshold)
	case before != "":
		e.note("kept_threshold", "kept the threshold of %s, so each image gets the same answer%s: --threshold 0.5 removes it",
			source, text.If(before != t.Rule(), "; with the earlier temperature that was "+before))
	}
	t.UnusedCalibration = nil
	r.describe()
	e.rate(ctx, m, o, r)
	// With --threshold 0.5, the user has removed any threshold on purpose.
	settled := func(c cautions.Caution) bool { return c.Kind == cautions.LostThreshold && o.Threshold != 0 }
	own := slices.DeleteFunc(m.Cautions(ctx), settled)
	runmodel.RecordCautions(t, own)
	own = cautions.Unrepeated(own, slices.DeleteFunc(m.Replacing(ctx, cautions.OutputsOf(o.Replaced)), settled))
	r.Cautions = cautions.AfterModel(own, r.Cautions)
	return r, nil
}

// describe adds what the network has got.
func (r *Calibration) describe() {
	t, fit := r.Network, r.Network.Calibration()
	r.Temperature, r.Accept = float32(cmp.Or(fit.Temperature, 1)), cmp.Or(fit.Accept, 1)
	if fit.Summary != nil {
		r.MaxDistance, r.Prototypes = fit.MaxDistance, fit.Summary.Len()
	}
	switch class := t.Positive(); {
	case class != nil:
		r.Positive, r.Threshold = t.ClassNames()[*class], t.Threshold()
	case t.ChosenOn().Count > 0:
		r.Thresholds = card.Cutoffs(t.Decoder(), t.Net.Classes())
	}
}

// Summary describes the threshold in one line, with the rates on the images that have chosen it.
func (r *Calibration) Summary() string {
	summary := r.Network.Rule()
	if d := r.Detection; d != nil && d.Sensitivity != nil && d.Specificity != nil {
		summary += fmt.Sprintf(": sensitivity %.1f %%, specificity %.1f %% on the %d held-out images of its calibration", 100**d.Sensitivity, 100**d.Specificity, r.Examples)
	}
	return summary
}
