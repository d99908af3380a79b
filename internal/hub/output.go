package hub

import (
	"context"
	"fmt"

	"convoy/internal/numeric/fmath"
	"convoy/internal/target"
)

// This file has the keys of config.json that say what a network's outputs mean.

const (
	problemKey  = "problem_type"
	singleLabel = "single_label_classification"
	multiLabel  = "multi_label_classification"
)

// problemType returns the value of problemKey. Single-label models leave the key out.
func problemType(k target.Kind) string { return target.Choose(k, "", multiLabel, "regression") }

func kindOf(config map[string]any) target.Kind {
	k, _ := target.Find(func(k target.Kind) bool { return config[problemKey] == problemType(k) })
	return k
}

// addOutput adds these keys to a config.json.
func (d Description) addOutput(config object) {
	if problem := problemType(d.Kind); problem != "" {
		config[problemKey] = problem
	}
	if d.Thresholds != nil {
		config[thresholdsKey] = d.Thresholds
	}
	if d.Decision != nil {
		config[decisionKey] = d.Decision
	}
	if d.Scales != nil {
		config[scalesKey] = d.Scales
	}
}

// decisionKey has a Decision.
const decisionKey = "convoy_decision"

// A Decision is the rule by which a model of two classes answers.
type Decision struct {
	Positive  int     `json:"positive"`  // 0 or 1
	Threshold float64 `json:"threshold"` // the probability above which it answers that class
}

func (m *Model) decision(ctx context.Context) (*Decision, error) {
	var file struct {
		Decision `json:"convoy_decision"`
	}
	if err := m.decode(ctx, configFile, &file); err != nil {
		return nil, err
	}
	if file.Positive < 0 || file.Positive > 1 || file.Threshold < 0 || file.Threshold > 1 {
		return nil, fmt.Errorf("%s of %s cannot be read (%s needs the class 0 or 1, and a probability): correct it, or export it again", configFile, m.Name, decisionKey)
	}
	return &file.Decision, nil
}

// scalesKey has the mean and deviation of each numeric target in training. The weights include them
// already, so other programs need not read it.
const scalesKey = "convoy_scales"

func (m *Model) scales(ctx context.Context) ([]target.Scale, error) {
	var file struct {
		Scales []target.Scale `json:"convoy_scales"`
	}
	if err := m.decode(ctx, configFile, &file); err != nil {
		return nil, err
	}
	for _, s := range file.Scales {
		if err := s.Check(); err != nil {
			return nil, fmt.Errorf("%s of %s cannot be read (%s has %w): correct it, or export it again", configFile, m.Name, scalesKey, err)
		}
	}
	return file.Scales, nil
}

// thresholdsKey has the probability above which a multi-label model predicts each class. Neither
// library has a key for that, so the last layer includes the thresholds, and these are 0.5. Earlier releases have
// written others.
const thresholdsKey = "convoy_thresholds"

func (m *Model) thresholds(value any) (logits []float32, _ error) {
	list, ok := value.([]any)
	for _, entry := range list {
		p, isNumber := entry.(float64)
		ok = ok && isNumber && p >= 0 && p <= 1
		logits = append(logits, float32(fmath.Log(p)-fmath.Log(1-p)))
	}
	if !ok {
		return nil, fmt.Errorf("%s of %s cannot be read (%s is not a list of probabilities): correct it, or export it again", configFile, m.Name, thresholdsKey)
	}
	return logits, nil
}
