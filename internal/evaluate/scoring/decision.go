package scoring

import (
	"cmp"
	"fmt"
	"math"
	"strconv"

	"convoy/internal/formats/classnames"
	"convoy/internal/job/card"
	"convoy/internal/numeric/fmath"
	"convoy/internal/target"
	"convoy/job"
)

// Positive returns the class that a network of two classes should find, or nil.
func (t *Network) Positive() *int { return t.positive }

// Binary reports whether the network answers one of two classes.
func (t *Network) Binary() bool { return card.Binary(t.Kind(), len(t.names)) }

// NeedBinary returns an error unless the network is Binary. flag is what needs that.
func (t *Network) NeedBinary(flag string) error {
	if err := t.Kind().Refuse(target.Ranking, flag); err != nil || t.Binary() {
		return err
	}
	return fmt.Errorf("%s needs a model of two classes, and this one has %d: leave it out; `coordinator model eval` takes each class as the positive one", flag, len(t.names))
}

// SetPositive takes the class of --positive. It changes no answer.
func (t *Network) SetPositive(name string) error {
	if err := t.NeedBinary("--positive"); err != nil {
		return err
	}
	class, err := classnames.List{Names: t.names, IDs: t.aliases}.Find(name)
	if err != nil {
		return fmt.Errorf("--positive %w", err)
	}
	if t.positive != nil && *t.positive != class {
		t.wantedSensitivity = 0 // it was that of the other class
	}
	t.positive = &class
	return nil
}

// SetThreshold makes a network answer its positive class above a probability, which includes the present
// temperature. One half removes the threshold.
func (t *Network) SetThreshold(probability float64) {
	if probability == job.NoThreshold && !t.Recipe.Decision.WantsThreshold() { // otherwise it would count as not chosen yet
		t.SetChosenThresholds(nil, card.Examples{})
		return
	}
	t.setLead(fmath.Log(probability/(1-probability))*float64(cmp.Or(t.calibration.Temperature, 1)), card.Examples{})
}

// setLead sets by how much the score of the positive class must exceed the other one.
func (t *Network) setLead(lead float64, on card.Examples) {
	scores := make([]float32, len(t.names))
	scores[*t.positive] = float32(lead)
	t.SetChosenThresholds(scores, on)
}

// SetChosenThresholds replaces the thresholds, and records which held-out images have chosen them.
func (t *Network) SetChosenThresholds(scores []float32, on card.Examples) {
	t.thresholds, t.chosenOn, t.wantedSensitivity = scores, on, 0
}

// ChosenOn returns the images on which a calibration has chosen the thresholds, or the zero value.
func (t *Network) ChosenOn() card.Examples { return t.chosenOn }

// WantedSensitivity returns the sensitivity for which the Threshold was chosen, or 0 if that is not known.
func (t *Network) WantedSensitivity() float64 { return t.wantedSensitivity }

// PositiveName returns the name of the Positive class, or "".
func (t *Network) PositiveName() string {
	if t.positive == nil {
		return ""
	}
	return t.names[*t.positive]
}

// Adjusted reports whether the network has a calibration or a Threshold.
func (t *Network) Adjusted() bool { return !t.calibration.IsZero() || t.Threshold() != nil }

// AwaitsThreshold reports whether the network's job asks for a threshold that the network does not have yet.
func (t *Network) AwaitsThreshold() bool {
	return t.Recipe.Decision.WantsThreshold() && t.thresholds == nil
}

// Aim returns what another network's threshold must achieve to replace the Threshold. It is zero if there is
// none, or if an earlier release has chosen it without recording the sensitivity.
func (t *Network) Aim() job.Decision {
	switch threshold := t.Threshold(); {
	case t.AwaitsThreshold():
		return t.Recipe.Decision
	case threshold == nil:
		return job.Decision{}
	case t.chosenOn.Count > 0:
		return job.Decision{Sensitivity: float32(t.wantedSensitivity)}
	default:
		typed, _ := strconv.ParseFloat(strconv.FormatFloat(*threshold, 'g', 6, 64), 32) // without the rounding error of its logit
		return job.Decision{Threshold: min(float32(typed), math.Nextafter32(1, 0))}
	}
}

// WithoutThresholds returns a copy of the network that answers by the usual rule. The two share their weights.
func (t *Network) WithoutThresholds() *Network {
	plain := *t
	plain.SetChosenThresholds(nil, card.Examples{})
	return &plain
}

// Inherit takes the calibration, the positive class and the thresholds of a copy of the network.
func (t *Network) Inherit(from *Network) {
	t.calibration, t.positive = from.calibration, cmp.Or(from.positive, t.positive)
	t.SetChosenThresholds(from.thresholds, from.chosenOn)
	t.wantedSensitivity = from.wantedSensitivity
}

// Threshold returns the probability above which the network answers its positive class. It is nil if
// the network has no threshold.
func (t *Network) Threshold() *float64 {
	if t.positive == nil || t.Decoder().Shifts() == nil && t.chosenOn.Count == 0 {
		return nil
	}
	return &card.Cutoffs(t.Decoder(), len(t.names))[*t.positive]
}

// Rule describes the Threshold, such as "cancer if its probability is above 12.3 %". It is "" without one.
func (t *Network) Rule() string {
	p := t.Threshold()
	if p == nil {
		return ""
	}
	digits := target.Scale{Std: 100 * min(*p, 1-*p)} // thresholds are often close to 0 or 1
	return fmt.Sprintf("%s if its probability is above %s %%", t.names[*t.positive], digits.Format(100**p))
}
