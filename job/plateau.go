package job

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
)

// Plateau has the settings of the plateau schedule, which are the arguments of PyTorch's
// ReduceLROnPlateau. The metric decides whether lower or higher values are better. A recipe leaves
// out PyTorch's defaults.
type Plateau struct {
	Metric        string   `json:"metric,omitempty"` // of the evaluation, or MetricTrainLoss; "" is MetricLoss
	Factor        Optional `json:"factor,omitzero"`
	Patience      Optional `json:"patience,omitzero"` // whole epochs
	Threshold     Optional `json:"threshold,omitzero"`
	ThresholdMode string   `json:"threshold_mode,omitempty"` // "" is ThresholdRelative
	Cooldown      int      `json:"cooldown,omitempty"`
	MinLR         float32  `json:"min_lr,omitempty"`
	Epsilon       Optional `json:"epsilon,omitzero"`
}

// PlateauStart is the state of the plateau schedule that a job takes over from the job that it continues.
type PlateauStart struct {
	Best       string `json:"best,omitempty"` // a float64 as text, or "" if there is none
	BadEpochs  int    `json:"bad_epochs,omitempty"`
	Cooldown   int    `json:"cooldown,omitempty"`
	Reductions int    `json:"reductions,omitempty"`
}

// MetricTrainLoss is the mean loss of an epoch's training steps. Only a plateau schedule can follow it.
const MetricTrainLoss = "train_loss"

// These are the values of Plateau.ThresholdMode.
const (
	ThresholdRelative = "rel"
	ThresholdAbsolute = "abs"
)

// somePlateau is the tests' context for the keys of the plateau schedule.
const somePlateau = "schedule=plateau"

var (
	plateauFactors = bounds{func(v float32) bool { return v > 0 && v < 1 }, "above 0 and below 1"}
	wholeEpochs    = bounds{func(v float32) bool { return v >= 0 && v <= 1e6 && v == float32(int(v)) }, "of whole epochs, from 0 to 1000000"}
)

// EvaluatedMetric returns the metric of the evaluations on which the learning rate depends, or "" if there is none.
func (s Schedule) EvaluatedMetric() string {
	if s.Type != SchedulePlateau || s.Plateau.Metric == MetricTrainLoss {
		return ""
	}
	return cmp.Or(s.Plateau.Metric, MetricLoss)
}

// checkPlateau rejects the keys of the plateau schedule in a job of another type. It returns the key that is wrong.
func (f File) checkPlateau() (key string, err error) {
	if f.Schedule.Type == SchedulePlateau {
		return "", nil
	}
	without := f
	without.Schedule.Plateau = Plateau{}
	for _, k := range keysUnder("schedule.") {
		if k.used(&f) && !k.used(&without) {
			other := textIf(k.path == "schedule.min_lr" && f.Schedule.ends(), ", and give schedule.final_lr")
			return k.path, fmt.Errorf("%s is for type plateau, not %s: change the type, or leave it out%s", k.path, f.Schedule.Type, other)
		}
	}
	if slices.ContainsFunc(f.ParameterGroups, func(g ParameterGroup) bool { return g.MinLR.given }) {
		return "parameter_groups", fmt.Errorf("the min_lr of a parameter group is for schedule.type plateau, not %s: change the type or leave it out", f.Schedule.Type)
	}
	return "", nil
}

// fitsPlateau returns an error, and its key, if the data set d cannot give the schedule its metric.
func (f File) fitsPlateau(d Data) (key string, err error) {
	const remedy = "set schedule.metric to " + MetricTrainLoss
	switch metric := f.Schedule.EvaluatedMetric(); {
	case metric == "":
	case d.Folds > 0:
		return "schedule.type", errors.New("with --folds, a plateau schedule cannot follow an evaluation, because the folds' models have none that may choose their rates: " + remedy + ", or leave out --folds")
	case d.CheckMetric(metric) != nil:
		return "schedule.metric", fmt.Errorf("schedule.metric %w", d.CheckMetric(metric))
	}
	return "", nil
}

// leavePlateau drops the keys of the plateau schedule after an override has chosen another type.
func (f *File) leavePlateau(former Schedule) {
	if former.Type != SchedulePlateau || f.Schedule.Type == SchedulePlateau {
		return
	}
	f.Schedule.Plateau = Plateau{}
	f.ParameterGroups = slices.Clone(f.ParameterGroups)
	for i := range f.ParameterGroups {
		f.ParameterGroups[i].MinLR = Optional{}
	}
}

func checkPlateauBest(f *File) error {
	text := f.Schedule.Start.Plateau.Best
	best, err := strconv.ParseFloat(cmp.Or(text, "0"), 64)
	if err != nil || math.IsNaN(best) || math.IsInf(best, 0) {
		return fmt.Errorf("schedule.start.best %q: want a finite number, as `coordinator train --resume RUN --epochs N` writes it", clip(text))
	}
	return nil
}
