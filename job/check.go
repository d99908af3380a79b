package job

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"unicode/utf8"
)

// These bounds keep every count of a job well inside an int32, and every
// product of two counts inside an int64.
const (
	maxCount        = 1<<31 - 1
	maxMicroBatches = 1024
	maxWorkers      = 1 << 16
	maxDataWindow   = 1 << 20 // shards
	maxPath         = 4096    // bytes
)

var namePattern = regexp.MustCompile(`^[a-z0-9][a-z0-9._-]{0,62}$`)

// Check returns an error for the first value of f that is out of range or
// contradicts another value. The error gives the position and the remedy. Check
// does not know which models and data sets exist; other packages check that.
//
// Defaults that are still open may settle a contradiction. A job is then wrong only if it is wrong with the
// defaults of two very different data sets.
func (f File) Check() error {
	err := f.preview(Data{}).check()
	if err != nil && f.awaitsData() && f.preview(smallColourSet).check() == nil {
		return nil
	}
	return err
}

var smallColourSet = Data{Train: 1000, Val: 100, Test: 100, Classes: 2, Channels: 3, Height: 32, Width: 32}

func (f File) check() error {
	for _, k := range keys {
		if err := k.check(&f); err != nil {
			return f.Errorf(k.path, "%w", err)
		}
	}
	if key, err := f.suits(f.Data.Expected().Kind()); err != nil {
		return f.Errorf(key, "%w", err)
	}
	if err := f.checkEffort(); err != nil {
		return f.Errorf("effort", "%w", err)
	}
	if f.awaitsChoice() { // the other checks depend on the defaults of a network, so they apply to each candidate
		return f.checkAuto()
	}
	if err := f.checkPretrained(); err != nil {
		return f.Errorf("model.pretrained", "%w", err)
	}
	if key, err := checkSchedule(f.Schedule, f.Optimizer, f.Batch, f.Epochs); err != nil {
		return f.Errorf(key, "%w", err)
	}
	if key, err := f.fitStages(); err != nil {
		return f.Errorf(key, "%w", err)
	}
	if key, err := checkInput(f.expectedInput(), f.Augment); err != nil {
		return f.Errorf(key, "%w", err)
	}
	if err := checkWire(f.Wire.Format, f.Wire.unit(), f.MicroBatches); err != nil {
		return f.Errorf("wire.unit", "%w", err)
	}
	if key, err := f.checkTraining(); err != nil {
		return f.Errorf(key, "%w", err)
	}
	if key, err := f.checkTeacher(); err != nil {
		return f.Errorf(key, "%w", err)
	}
	if f.Workers.Max != 0 && f.Workers.Max < f.Workers.Min {
		return f.Errorf("workers.max", "workers.max %d is below workers.min %d: raise it, or leave it out for any number", f.Workers.Max, f.Workers.Min)
	}
	return f.checkFolds()
}

// checkTraining checks the keys of loss, evaluation and optimizer against each other. It
// returns the key that is wrong.
func (f File) checkTraining() (key string, err error) {
	switch {
	case f.LabelSmoothing != 0 && !f.mayBeCrossEntropy():
		return "label_smoothing", fmt.Errorf("label_smoothing is for loss %s, not %s: change the loss or leave it out", LossCrossEntropy, f.Loss)
	case f.FocalGamma != 0 && !f.mayBeCrossEntropy():
		return "focal_gamma", fmt.Errorf("focal_gamma is for loss %s or %s, not %s: change the loss or leave it out", LossCrossEntropy, LossBinary, f.Loss)
	case f.FocalGamma != 0 && f.Teacher.From != "":
		return "focal_gamma", errors.New("a teacher has a loss of its own, which has no focal factor: leave out focal_gamma or the teacher")
	case f.Evaluation == Evaluation{Views: ViewsLast}:
		return "evaluation.views", errors.New("evaluation.views last needs views: give evaluation.flip or evaluation.shift, or leave it out")
	}
	if key, err := f.checkSampling(); err != nil {
		return key, err
	}
	if key, err := f.EarlyStop.check(f.Evaluation); err != nil {
		return key, err
	}
	if f.Decision.Sensitivity != 0 && f.Decision.Threshold != 0 {
		return "decision", errors.New("decision.sensitivity and decision.probability both set the threshold: leave out one")
	}
	if err := f.checkMaxSteps(); err != nil {
		return "max_steps", err
	}
	if err := f.checkStopAfter(); err != nil {
		return "stop_after", err
	}
	if err := f.checkChangesFit(); err != nil {
		return "schedule.changes", err
	}
	if err := f.checkCriterion(); err != nil {
		return "criterion", err
	}
	if err := f.checkOuter(); err != nil {
		return "outer", err
	}
	if err := f.checkLowRank(); err != nil {
		return "low_rank", err
	}
	if key, err := f.checkOptimizer(); err != nil {
		return key, err
	}
	if key, err := f.checkPlateau(); err != nil {
		return key, err
	}
	return f.checkCurves()
}

// mayBeCrossEntropy reports whether the loss is a cross-entropy, or is left to the model and the data set.
func (f File) mayBeCrossEntropy() bool {
	return f.Loss == LossAuto || f.Loss == LossCrossEntropy || f.Loss == LossBinary
}

// checkKeys checks the keys under a prefix, without positions.
func (f *File) checkKeys(prefix string) error {
	for _, k := range keys {
		if strings.HasPrefix(k.path, prefix) {
			if err := k.check(f); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkName accepts any name that equals the model's name: the check of the
// model then decides about both.
func checkName(f *File) error {
	if f.Name == f.Model || namePattern.MatchString(f.Name) {
		return nil
	}
	return fmt.Errorf("name %q: use lower-case letters, digits, dots, dashes and underscores, at most 63, the first a letter or digit", clip(f.Name))
}

func checkModel(f *File) error {
	if f.Model == "" && (f.Weights.From != "" || f.Pretrained) { // the weights choose it
		return nil
	}
	if f.Model == "" {
		return errors.New("no model is given: add a line such as model: lenet-relu")
	}
	return checkNetwork(f.Model, f.Layers)
}

// checkNetwork checks a model's name against its list of layers. Only the model
// Listed has such a list.
func checkNetwork(model string, layers []Layer) error {
	switch {
	case model == "" || len(model) > 63 || !printable(model):
		return fmt.Errorf("model %q is not a model's name: write one such as lenet-relu", clip(model))
	case model == Listed && len(layers) == 0:
		return fmt.Errorf("model %s stands for a network that the job file lists: list its layers in model.layers", model)
	case model != Listed && len(layers) > 0:
		return fmt.Errorf("model %s has a list of layers of its own: leave out model.layers", model)
	}
	return nil
}

func checkDataName(f *File) error {
	switch {
	case f.Data.Name == "" && f.Data.Dir == "":
		return errors.New("no data set is named: add a line such as data: digits, or data: {dir: PATH}")
	case len(f.Data.Name) > maxPath || !printable(f.Data.Name) && !f.Overridden("data.name"): // a flag may name any folder
		return fmt.Errorf("data.name %q is not a data set's name: write one such as digits", clip(f.Data.Name))
	}
	return nil
}

func checkTestSplit(f *File) error {
	if s := f.Data.TestSplit; len(s) > maxPath || !utf8.ValidString(s) || !printable(s) {
		return fmt.Errorf("data.test_split %q: want test, val or the name of the folder that holds the test examples", clip(s))
	}
	return nil
}

func checkMicroBatches(m int) error {
	if m < 1 || m > maxMicroBatches || m&(m-1) != 0 {
		return fmt.Errorf("micro_batches %d: want a power of two from 1 to %d", m, maxMicroBatches)
	}
	return nil
}

func checkWireFormat(format string) error {
	if format != WireFloat32 && format != WireBFloat16 {
		return fmt.Errorf("wire format %q: want %s, or %s for half the bytes", clip(format), WireFloat32, WireBFloat16)
	}
	return nil
}

// checkWire checks the wire format of a recipe. Only bfloat16 has a unit.
func checkWire(format string, unit, m int) error {
	if err := checkWireFormat(format); err != nil {
		return err
	}
	switch {
	case format == WireFloat32 && unit != 0:
		return fmt.Errorf("wire.unit %d is only for wire format %s: leave it out", unit, WireBFloat16)
	case format == WireBFloat16 && (unit < 1 || unit > m || unit&(unit-1) != 0):
		return fmt.Errorf("wire.unit %d: want a power of two up to the %d micro-batches of a step", unit, m)
	}
	return nil
}

// unit returns the unit for the recipe: at least 1 for bfloat16, and the value
// in the file for float32.
func (w Wire) unit() int {
	if w.Format == WireBFloat16 {
		return max(w.Unit, 1)
	}
	return w.Unit
}

func completeWireUnit(r *Recipe, f *File) { r.WireUnit = f.Wire.unit() }

// printable reports whether s is UTF-8 without control characters.
func printable(s string) bool {
	return !strings.ContainsFunc(s, func(r rune) bool { return r < ' ' || r == 0x7f || r == utf8.RuneError })
}

func checkScriptTransform(f *File) error {
	if s := f.ScriptTransform; len(s) > maxPath || !printable(s) {
		return fmt.Errorf("script_transform %q: want one line of at most %d bytes", clip(s), maxPath)
	}
	return nil
}
