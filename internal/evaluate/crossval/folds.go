package crossval

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"convoy/api"
	"convoy/internal/data/core"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/job/card"
	"convoy/internal/lists"
	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/measure"
	"convoy/internal/numeric/novelty"
	"convoy/internal/target"
)

// This file computes what a cross-validation yields: the held-out prediction of each example, and
// from these the calibration of the final model. The result is a pure function of the job.
//
// If only the last layer trains, each fold is a short computation on the job's cached features, and
// this package trains the folds itself (folds_heads.go). A job for each would spend far longer on loading,
// hashing and saving the frozen weights. Other folds are jobs, whose models it reads (folds_models.go).
// To compare networks on a small sample, it can also train such jobs itself (folds_train.go).

// HeldOut is the content of held-out.json.
type HeldOut struct {
	Folds      int      `json:"folds"`
	Classes    []string `json:"classes"`
	MultiLabel bool     `json:"multi_label"`
	// Only regression has Scales. They are the final model's, and restore the logits of all folds.
	Scales []target.Scale `json:"scales,omitempty"`
	// Examples are the labelled training examples, in their order.
	Examples []Example `json:"examples"`
	// Calibration is the final model's, as in its metadata. Too few examples give none.
	Calibration json.RawMessage `json:"calibration,omitempty"`
	// Thresholds go with the Calibration of a multi-label model. The pooled figures do not use them,
	// because these examples have chosen them. Earlier releases chose none.
	Thresholds []float32 `json:"logit_thresholds,omitempty"`
}

// ParseHeldOut reads and checks held-out.json.
func ParseHeldOut(content []byte) (*HeldOut, error) {
	var h HeldOut
	if err := json.Unmarshal(content, &h); err != nil {
		return nil, err
	}
	if h.Thresholds != nil && len(h.Thresholds) != len(h.Classes) {
		return nil, fmt.Errorf("%d thresholds for %d classes", len(h.Thresholds), len(h.Classes))
	}
	return &h, h.Predictions().Check()
}

// Predictions returns the examples for the statistics.
func (h *HeldOut) Predictions() Predictions {
	return Predictions{Classes: h.Classes, Decoder: target.Decoder{Kind: h.kind(), Scales: h.Scales}, Examples: h.Examples}
}

// Logits returns those of each example.
func (h *HeldOut) Logits() [][]float32 {
	return lists.Map(h.Examples, func(e Example) []float32 { return e.Logits })
}

// Fits reports whether the predictions are for as many examples and classes as a set has.
func (h *HeldOut) Fits(m core.Manifest) bool {
	return len(h.Examples) == m.Labelled() && len(h.Classes) == m.Classes
}

// kind follows from the fields, because released files do not name it.
func (h *HeldOut) kind() target.Kind {
	return target.Stored(h.MultiLabel, h.Scales)
}

// Amended returns the predictions with the labels of the job's set, if corrections have changed it since.
// It leaves out the examples that are excluded, or of a class that the folds have not learned.
func (h *HeldOut) Amended(set *core.Set) *HeldOut {
	const unchanged = core.Excluded - 1
	amended, m := *h, core.AmendedManifest(set)
	amended.Examples = nil
	for i, e := range h.Examples {
		switch label := core.LabelOf(set, core.Train, i, unchanged); {
		case label == unchanged:
		case label == core.Excluded, h.kind().Has(target.Ranking) && label >= len(h.Classes):
			continue
		default:
			e.Labels = lists.Where(m.ClassesOf(label), func(class int32) bool { return int(class) < len(h.Classes) })
		}
		amended.Examples = append(amended.Examples, e)
	}
	return &amended
}

// A model passes the logits and the features of some training examples to see, with their places
// in examples. The values are valid during the call.
type model func(ctx context.Context, examples []int, see func(k int, logits, features []float32)) error

// rescaled converts the outputs of a regression model from the scales of its fold to the final model's.
func (net model) rescaled(own, final []target.Scale) model {
	return func(ctx context.Context, examples []int, see func(int, []float32, []float32)) error {
		return net(ctx, examples, func(k int, logits, features []float32) {
			logits = slices.Clone(logits)
			for i, scale := range own {
				logits[i] = final[i].Standardise(scale.Restore(logits[i]))
			}
			see(k, logits, features)
		})
	}
}

// FoldModels has the network of each fold. A model is valid until the next one is opened.
type FoldModels interface {
	fold(ctx context.Context, fold int) (model, error)
}

// Models has all networks of a cross-validation.
type Models interface {
	FoldModels
	// final may return a model that gives no logits.
	final(ctx context.Context) (model, error)
}

const (
	// accept is the share of the held-out images that count as familiar, as in `model calibrate`.
	accept = 0.95
	// mostDistances is about the number of held-out images that choose the largest familiar distance.
	mostDistances = 2000
)

// ErrDiverged means that the training of a fold has failed.
var ErrDiverged = errors.New("the network's outputs are not finite, because its training has diverged: train again with a lower --lr")

// Predict returns the held-out predictions for the set of a job, without the names of the files. It
// calls done after each fold.
//
// The final model has trained on all images, so their distances would be too small. Each fold's model
// therefore measures its held-out images against prototypes of its own training images.
func Predict(ctx context.Context, set *core.Set, from Models, done func()) (*HeldOut, error) {
	m := set.Manifest
	p, err := newPredictor(ctx, set)
	if err != nil {
		return nil, err
	}
	p.calibrates = m.Kind().Has(target.Probabilities) && len(p.labels) >= scoring.FewestToCalibrate
	for fold := range m.Folds {
		if err := p.predictFold(ctx, m, from, fold); err != nil {
			return nil, err
		}
		done()
	}
	if !p.calibrates {
		return p.HeldOut, nil
	}
	return p.HeldOut, p.calibrate(ctx, m, from)
}

// Evaluate is Predict without a calibration. After each fold it calls enough with the predictions of the folds so
// far, and skips the remaining folds if that returns true.
func Evaluate(ctx context.Context, set *core.Set, from FoldModels, enough func(Predictions) bool) (soFar Predictions, _ error) {
	p, err := newPredictor(ctx, set)
	if err != nil {
		return soFar, err
	}
	for fold := range set.Manifest.Folds {
		if err := p.predictFold(ctx, set.Manifest, from, fold); err != nil {
			return soFar, err
		}
		soFar = p.Predictions()
		soFar.Examples = lists.Where(soFar.Examples, func(e Example) bool { return e.Logits != nil })
		if enough(soFar) {
			break
		}
	}
	return soFar, nil
}

// newPredictor returns a predictor that has the labels of a set's examples, and no logits yet.
func newPredictor(ctx context.Context, set *core.Set) (*predictor, error) {
	m := set.Manifest
	labels, err := set.Labels(ctx, core.Train)
	if err != nil {
		return nil, err
	}
	table, err := core.TargetsOf(ctx, set)
	if err != nil {
		return nil, err
	}
	p := &predictor{labels: labels[:m.Labelled()], HeldOut: &HeldOut{Folds: m.Folds, Classes: m.NamesOfClasses(), MultiLabel: m.Kind() == target.Several, Scales: m.Scales}}
	for i, label := range p.labels {
		truth := table.Value(int(label))
		p.Examples = append(p.Examples, Example{Fold: int(m.FoldOf[i]) + 1, Labels: append([]int32{}, truth.Classes...), Values: truth.Numbers})
		if m.GroupOf != nil {
			p.Examples[i].Group = strconv.Itoa(int(m.GroupOf[i]))
		}
	}
	return p, nil
}

// predictFold predicts the examples that a fold holds out.
func (p *predictor) predictFold(ctx context.Context, m core.Manifest, from FoldModels, fold int) error {
	net, err := from.fold(ctx, fold)
	if err == nil {
		kept, held := divide(m, fold)
		err = p.predict(ctx, net, kept, held)
	}
	if err != nil {
		return fmt.Errorf("fold %d: %w", fold+1, err)
	}
	return nil
}

// divide returns the labelled examples that a fold trains on, and those that it holds out.
func divide(m core.Manifest, fold int) (kept, held []int) {
	for i, of := range m.FoldOf {
		if int(of) == fold {
			held = append(held, i)
		} else {
			kept = append(kept, i)
		}
	}
	return kept, held
}

// A predictor collects the results of the folds.
type predictor struct {
	*HeldOut
	labels     []int32
	calibrates bool
	distances  []float32
}

func (p *predictor) predict(ctx context.Context, net model, kept, held []int) (err error) {
	var summary *novelty.Summary
	if p.calibrates {
		if summary, err = p.summarise(ctx, net, kept); err != nil {
			return err
		}
	}
	every, finite := 1+len(p.labels)/mostDistances, true
	err = net(ctx, held, func(k int, logits, features []float32) {
		p.Examples[held[k]].Logits, finite = slices.Clone(logits), finite && floats.Finite(logits)
		if p.calibrates && k%every == 0 {
			p.distances = append(p.distances, summary.Distance(features))
		}
	})
	if err == nil && !finite {
		return ErrDiverged
	}
	return err
}

// summarise returns the prototypes of some examples.
func (p *predictor) summarise(ctx context.Context, net model, examples []int) (*novelty.Summary, error) {
	chosen := scoring.ChoosePrototypes(lists.Map(examples, func(i int) int { return int(p.labels[i]) }))
	summary, finite := new(novelty.Summary), true
	err := net(ctx, lists.Map(chosen, func(k int) int { return examples[k] }), func(_ int, _, features []float32) {
		finite = summary.Add(features) && finite
	})
	if err == nil && !finite {
		return nil, ErrDiverged
	}
	return summary, err
}

func (p *predictor) calibrate(ctx context.Context, m core.Manifest, from Models) error {
	net, err := from.final(ctx)
	if err != nil {
		return err
	}
	c := card.Calibration{
		Temperature: p.Predictions().Temperature(), Accept: accept, MaxDistance: novelty.Threshold(p.distances, accept),
		FittedOn: card.Examples{Manifest: m.Digest().String(), Split: card.Folds, Count: len(p.labels)},
	}
	all, _ := divide(m, m.Folds)
	if c.Summary, err = p.summarise(ctx, net, all); err != nil {
		return err
	}
	p.Thresholds = p.Scored(c.FittedOn).BestThresholds(m.Kind())
	p.Calibration, err = card.EncodeCalibration(c)
	return err
}

// Scored returns the examples for the choice of thresholds.
func (h *HeldOut) Scored(source card.Examples) scoring.Scored {
	s := scoring.Scored{Source: source}
	for i, e := range h.Examples {
		s.Examples = append(s.Examples, measure.CalibrationExample{Scores: e.Logits, Classes: e.Labels})
		s.Positions = append(s.Positions, scoring.Position{Split: core.Train, Index: i})
	}
	return s
}

// Pooled sums up the predictions.
func (h *HeldOut) Pooled() *api.CrossValidation { return h.PooledAt(nil) }

// PooledAt is Pooled with the thresholds of a target.Decoder.
func (h *HeldOut) PooledAt(thresholds []float32) *api.CrossValidation {
	p := h.Predictions()
	p.Decoder.Thresholds = thresholds
	pooled := p.Pooled()
	measured := api.NewMeasured(pooled.Result)
	measured.Thresholds = nil // their number grows with the classes
	v := &api.CrossValidation{
		Folds: uint32(h.Folds), Examples: uint32(pooled.Examples), Accuracy: pooled.Accuracy, Low: pooled.Low, High: pooled.High,
		MultiLabel: h.MultiLabel, Suspects: uint32(len(p.Suspects())), Metrics: measured.Metrics, Measured: measured,
	}
	for class := range measured.CorrectByClass {
		low, high := p.RecallInterval(int32(class))
		v.RecallIntervals = append(v.RecallIntervals, &api.Interval{Low: low, High: high})
	}
	if h.Calibration != nil {
		v.Temperature = float32(p.Temperature())
	}
	return v
}
