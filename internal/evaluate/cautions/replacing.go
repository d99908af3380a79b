package cautions

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"convoy/internal/data/core"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/formats/classnames"
	"convoy/internal/lists"
	"convoy/internal/notice"
	"convoy/internal/system/platform"
	"convoy/internal/target"
	"convoy/internal/text"
	"convoy/internal/text/printable"
)

// Outputs are the answers that a model can give. Its users rely on them, so its replacement should have them too.
type Outputs struct {
	Kind  target.Kind
	Names []string // of its classes or targets; nil if they are unknown, or those of published weights

	// These are zero unless the model has a decision threshold for its positive class.
	rule, positive string
	threshold      float64
	sensitivity    float64 // for which the threshold was chosen, if that is known
	wasChosen      bool    // a calibration has chosen the threshold, for some sensitivity
}

// OutputsOf describes a network, which may be nil.
func OutputsOf(t *scoring.Network) (o Outputs) {
	if t == nil {
		return o
	}
	o.Kind = t.Kind()
	if t.KnowsNames() && !t.IsPublished() {
		o.Names = t.ClassNames()
	}
	if threshold := t.Threshold(); threshold != nil {
		o.rule, o.positive, o.threshold = t.Rule(), t.PositiveName(), *threshold
		o.sensitivity, o.wasChosen = t.WantedSensitivity(), t.ChosenOn().Count > 0
	}
	return o
}

// Shares reports whether o has any of the classes or targets of another one.
func (o Outputs) Shares(other Outputs) bool { return len(o.lacking(other)) < len(other.Names) }

// lacking returns the classes or targets of an older model that o does not have.
func (o Outputs) lacking(older Outputs) (names []string) {
	for i, class := range (classnames.List{Names: o.Names}).Match(older.Names) {
		if class == classnames.Unknown {
			names = append(names, older.Names[i])
		}
	}
	return names
}

// Replacing returns the cautions about a model that takes the place of an older one. set returns the newer
// one's data set, or nil, and is called only if a threshold is lost. The remedies call the newer model RUN, until
// runmodel.NamingModel names it.
func Replacing(ctx context.Context, older, newer Outputs, set func() *core.Set) (cautions notice.List) {
	if lost := newer.lacking(older); lost != nil && newer.Names != nil {
		effect := text.If(older.Kind.Has(target.Ranking), " Their images get other classes, often with a high probability.")
		names := lists.First(lists.Map(lost, func(name string) string { return fmt.Sprintf("%.40q", name) }), 10)
		cautions.Add(notice.Cautionf(LostClasses, "The new model lacks %d of the %d %s of the earlier one: %s.%s", len(lost), len(older.Names), older.Kind.Noun(len(older.Names)), names, effect).
			Advise("To keep them, train on their images too."))
	}
	hasPositive := newer.Names == nil || !slices.Contains(newer.lacking(older), older.positive)
	if older.rule != "" && newer.rule == "" && hasPositive {
		purpose := text.If(older.sensitivity != 0, fmt.Sprintf(", for a sensitivity of %.4g %%", 100*older.sensitivity))
		cautions.Add(notice.Cautionf(LostThreshold, "The earlier model answers %.200s%s. The new one has no threshold, so it may have another sensitivity.", printable.Text(older.rule), purpose).
			Advise("%s", older.restoration(ctx, newer, set())))
	}
	return cautions
}

// restoration says how a newer model gets the threshold of o. set is its data set, or nil.
func (o Outputs) restoration(ctx context.Context, newer Outputs, set *core.Set) string {
	if newer.Names != nil && (len(newer.Names) != 2 || !newer.Kind.Has(target.Ranking)) {
		return "Only a single-label model of two classes can have one: check its sensitivity with `coordinator model eval`."
	}
	command, remark := append([]string{"model", "calibrate", unnamedRun}, o.thresholdFlags()...), ""
	if o.wasChosen && o.sensitivity == 0 { // earlier releases have not recorded it
		remark = ", if that is the sensitivity that you want"
	}
	wanted := cmp.Or(o.sensitivity, usualSensitivity)
	needed := scoring.FewestPositives(wanted)
	if heldOut, known := o.heldOutPositives(ctx, set, wanted); o.wasChosen && known && heldOut < needed {
		command = append(command, "--data", "FOLDER")
		remark += fmt.Sprintf(". That needs %d images of %.40q that trained neither model, and the run holds out only %d, so FOLDER must have new images of both classes", needed, o.positive, heldOut)
	}
	return "Restore it with `" + platform.Coordinator(command...) + "`" + remark + "." + aboutUnnamedRun
}

// heldOutPositives counts the positive images on which `model calibrate` fits a model of a set, which may be nil.
func (o Outputs) heldOutPositives(ctx context.Context, set *core.Set, sensitivity float64) (_ int, known bool) {
	if set == nil || set.Manifest.Test == 0 || set.Manifest.TrainAll { // all images train the model
		return 0, false
	}
	_, positives, _, err := scoring.SplitForSensitivity(ctx, set, o.positive, sensitivity)
	return positives, err == nil
}

// usualSensitivity is advised if a model has not recorded its own.
const usualSensitivity = 0.95

// thresholdFlags returns the flags with which `model calibrate` gives another model such a threshold.
func (o Outputs) thresholdFlags() []string {
	switch {
	case o.rule == "":
		return nil
	case o.wasChosen:
		return []string{"--positive", o.positive, "--sensitivity", fmt.Sprint(cmp.Or(o.sensitivity, usualSensitivity))}
	}
	return []string{"--positive", o.positive, "--threshold", strconv.FormatFloat(o.threshold, 'g', 4, 64)}
}

// unnamedRun stands for a run in the advice that is given before the run exists.
const (
	unnamedRun      = "RUN"
	aboutUnnamedRun = " RUN stands for the run or the job of the new model."
)

// WithCalibration returns cautions whose advice has these arguments of `coordinator` in place of `model calibrate RUN`.
func WithCalibration(cautions []Caution, args []string) []Caution {
	unnamed, named := platform.Coordinator("model", "calibrate", unnamedRun), printable.Text(platform.Coordinator(args...))
	cautions = slices.Clone(cautions)
	for i, c := range cautions {
		if c.Kind == LostThreshold {
			cautions[i] = c.saying(c.Notice().Advise("%s", strings.NewReplacer(unnamed+" ", named+" ", aboutUnnamedRun, "").Replace(c.Remedy)))
		}
	}
	return cautions
}

// Unrepeated joins the cautions of a model and those of its replacing another one. They say the same if that is the
// model from which its training has started. One caution about a lost threshold is enough in any case.
func Unrepeated(own, replacing []Caution) []Caution {
	return append(slices.Clone(own), lists.Where(replacing, func(c Caution) bool {
		return !slices.ContainsFunc(own, func(said Caution) bool {
			return said.Kind == c.Kind && (c.Kind == LostThreshold || said.Notice().Text == c.Notice().Text)
		})
	})...)
}
