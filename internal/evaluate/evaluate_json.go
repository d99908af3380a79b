package evaluate

import (
	"slices"

	"convoy/data"
	"convoy/internal/evaluate/cautions"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/job/card"
	"convoy/internal/lists"
	"convoy/internal/numeric/measure"
	"convoy/internal/runs"
)

// EvaluationJSON is what `model eval -o json` prints.
type EvaluationJSON struct {
	Model        string          `json:"model"`
	Checkpoint   string          `json:"model_file"`
	Step         int             `json:"step"`
	Digest       string          `json:"digest"` // of the state
	Data         string          `json:"data"`
	Manifest     string          `json:"manifest"`
	Split        string          `json:"split"`
	Examples     int             `json:"examples"`
	LossSum      float64         `json:"loss_sum"`
	Correct      int             `json:"correct"`
	TestLoss     *float64        `json:"test_loss,omitempty"`
	TestAccuracy *float64        `json:"test_accuracy,omitempty"`
	TestTop5     *float64        `json:"test_top5,omitempty"`
	TestMetrics  scoring.Metrics `json:"test_metrics,omitempty"`
	runs.TestErrorsJSON
	runs.ValidationJSON
	TrainLoss      *float64           `json:"train_loss,omitempty"`
	TrainAccuracy  *float64           `json:"train_accuracy,omitempty"`
	TrainTop5      *float64           `json:"train_top5,omitempty"`
	TrainMetrics   scoring.Metrics    `json:"train_metrics,omitempty"`
	AllLoss        *float64           `json:"all_loss,omitempty"`
	AllAccuracy    *float64           `json:"all_accuracy,omitempty"`
	AllTop5        *float64           `json:"all_top5,omitempty"`
	AllMetrics     scoring.Metrics    `json:"all_metrics,omitempty"`
	PooledLoss     *float64           `json:"pooled_loss,omitempty"`
	PooledAccuracy *float64           `json:"pooled_accuracy,omitempty"`
	PooledMetrics  scoring.Metrics    `json:"pooled_metrics,omitempty"`
	LeftOut        int                `json:"left_out_examples,omitempty"`
	Trained        int                `json:"trained_examples,omitempty"`
	Related        int                `json:"related_examples,omitempty"`
	Cautions       []cautions.Caution `json:"cautions,omitempty"`
	Mistakes       []mistakeJSON      `json:"mistakes"` // the most confident first
	Classes        []scoreJSON        `json:"class_scores"`
	Confusion      [][]int            `json:"confusion"` // [class][class predicted]; empty for multi-label models

	RegressionJSON
	runs.CorrectionsJSON
	RatesJSON
	Positive    string           `json:"positive_class,omitempty"`
	Threshold   *float64         `json:"threshold,omitempty"`
	WholeGroups *wholeGroupsJSON `json:"whole_groups,omitempty"`

	CalibrationError *float64        `json:"calibration_error,omitempty"` // none if a multi-label model predicts no label
	Confident        []ConfidentJSON `json:"confident_answers"`
	Temperature      float32         `json:"temperature,omitempty"`
	CalibratedJSON

	Precision string `json:"arithmetic"`
	// These are set only if the network's own precision is another.
	OwnPrecision string `json:"own_arithmetic,omitempty"`
	Changed      *int   `json:"changed_examples,omitempty"`
}

// CalibratedJSON is part of the result of each command that can be given a calibrated run.
type CalibratedJSON struct {
	CalibratedFile string `json:"calibrated_file,omitempty"`
}

// ConfidentJSON counts the answers that have at least a probability.
type ConfidentJSON struct {
	Probability float64  `json:"min_probability"`
	Answers     int      `json:"answer_count"`
	Share       float64  `json:"coverage"`
	Accuracy    *float64 `json:"selective_accuracy"` // null without answers
}

// Confident counts the answers that reach each of some probabilities.
func (m *Metrics) Confident() (list []ConfidentJSON) {
	r := m.Reliability
	for i, n := range r.Above {
		j := ConfidentJSON{Probability: measure.ConfidenceLevels[i], Answers: n.Answers}
		if n.Answers > 0 {
			j.Share, j.Accuracy = float64(n.Answers)/float64(r.Answers), new(float64(n.Right)/float64(n.Answers))
		}
		list = append(list, j)
	}
	return list
}

// errorOf returns the calibration error, or nil without answers.
func errorOf(r measure.Reliability) *float64 {
	if r.Answers == 0 {
		return nil
	}
	return new(r.ECE())
}

type scoreJSON struct {
	Class     int      `json:"class"`
	Name      string   `json:"name"`
	Examples  int      `json:"examples"`
	Predicted int      `json:"predicted"`
	Correct   int      `json:"correct"`
	Precision *float64 `json:"precision"` // null if the class was never predicted
	Recall    *float64 `json:"recall"`    // null if the class has no examples
	// These are set only for multi-label models.
	AveragePrecision *float64 `json:"average_precision,omitempty"` // none if the class has no examples
	Threshold        *float64 `json:"threshold,omitempty"`
	RatesJSON
}

// RatesJSON has the rates of one class against the others, or their means. Undefined ones are left out.
type RatesJSON struct {
	Sensitivity         *float64     `json:"sensitivity,omitempty"`
	SensitivityInterval []float64    `json:"sensitivity_interval,omitempty"`
	Specificity         *float64     `json:"specificity,omitempty"`
	SpecificityInterval []float64    `json:"specificity_interval,omitempty"`
	AUC                 *float64     `json:"auc,omitempty"`
	AUCInterval         []float64    `json:"auc_interval,omitempty"`
	Curve               []cornerJSON `json:"roc_curve,omitempty"`
}

type cornerJSON struct {
	FalsePositives float64 `json:"false_positive_rate"`
	TruePositives  float64 `json:"true_positive_rate"`
	Threshold      float64 `json:"min_probability"`
}

func ratesJSON(r scoring.Rates, withCurve bool) (j RatesJSON) {
	j.Sensitivity, j.SensitivityInterval = estimateJSON(r.Sensitivity)
	j.Specificity, j.SpecificityInterval = estimateJSON(r.Specificity)
	j.AUC, j.AUCInterval = estimateJSON(r.AUC)
	if withCurve && r.ROC != nil {
		j.Curve = lists.Map(r.ROC.Corners(), func(c measure.Corner) cornerJSON { return cornerJSON(c) })
	}
	return j
}

func estimateJSON(e *scoring.Estimate) (value *float64, interval []float64) {
	if e == nil {
		return nil, nil
	}
	return &e.Value, e.Interval
}

type wholeGroupsJSON struct {
	GroupedBy string    `json:"grouped_by"`
	Groups    int       `json:"group_count"`
	Mixed     int       `json:"mixed_group_count"`
	Correct   int       `json:"correct"`
	Accuracy  *float64  `json:"group_accuracy,omitempty"`
	Interval  []float64 `json:"accuracy_interval,omitempty"`
	RatesJSON
	Classes []groupScoreJSON `json:"class_scores"`
}

type groupScoreJSON struct {
	Class  int    `json:"class"`
	Name   string `json:"name"`
	Groups int    `json:"group_count"`
	RatesJSON
}

func (r *Evaluation) wholeGroupsJSON(withCurves bool) *wholeGroupsJSON {
	g := r.ByGroup
	if g == nil {
		return nil
	}
	j := &wholeGroupsJSON{GroupedBy: r.GroupedBy, Groups: g.Groups, Mixed: g.Mixed, Correct: g.Correct, RatesJSON: ratesJSON(g.Overall, false)}
	j.Accuracy, j.Interval = estimateJSON(g.Accuracy)
	for class, rates := range g.ByClass {
		j.Classes = append(j.Classes, groupScoreJSON{class, r.Names[class], g.Counts[class].Examples, ratesJSON(rates, withCurves)})
	}
	return j
}

type mistakeJSON struct {
	File   string   `json:"example_file,omitempty"`
	Split  string   `json:"split"`
	Index  int      `json:"example_index"`
	Labels []string `json:"given_labels"`
	// Class is the predicted class. If Missed is true, it is the label that a multi-label model missed.
	Class            int      `json:"class"`
	Name             string   `json:"name"`
	Missed           bool     `json:"missed,omitempty"`
	Probability      float64  `json:"probability"`
	LabelProbability *float64 `json:"label_probability,omitempty"` // none for multi-label models
}

// commonJSON has all but the tables of classes and targets, and the mistakes.
func (r *Evaluation) commonJSON() EvaluationJSON {
	figures := r.Figures()
	j := EvaluationJSON{
		Model: r.Network.Recipe.Model, Checkpoint: r.Network.File, Step: r.Network.Step, Digest: r.Network.Digest.String(),
		Data: r.Set.Manifest.Name, Manifest: r.Set.Manifest.Digest().String(), Split: r.Split,
		Examples: r.Examples, LossSum: r.LossSum, Correct: r.Correct, LeftOut: r.LeftOut, Trained: r.Unseen.Seen, Related: r.Unseen.Related,
		Confusion: r.Confusion.Matrix(1), Cautions: r.Cautions,
		CalibrationError: errorOf(r.Reliability), Temperature: float32(r.Network.Calibration().Temperature),
		Precision: r.Precision, Changed: r.Changed, CorrectionsJSON: runs.CorrectionsIn(r.Set.Corrected),
		RatesJSON: ratesJSON(r.ByImage.Overall, false),
	}
	if r.ByImage.Binary {
		j.Positive, j.Threshold = r.Names[r.ByImage.Positive], r.Network.Threshold()
	}
	if r.Changed != nil {
		j.OwnPrecision = r.Network.Precision()
	}
	targets := lists.Map(r.Targets(r.Names), func(t scoring.TargetScore) scoring.TargetJSON { return scoring.TargetOf(t.Name, t.Errors) })
	loss := new(r.Loss())
	var accuracy, top5 *float64
	if value, measured := figures.Metric(measure.Accuracy); measured {
		accuracy = &value
	}
	if r.HasTop5() {
		top5 = &figures.Top5
	}
	switch metrics := scoring.MetricsOf(figures); r.Split {
	case data.Test:
		j.TestLoss, j.TestAccuracy, j.TestTop5, j.TestMetrics = loss, accuracy, top5, metrics
		j.TestBaselines, j.TestTargets = scoring.BaselinesOf(figures), targets
	case data.Val:
		j.ValidationLoss, j.ValidationAccuracy, j.ValidationTop5, j.ValidationMetrics = loss, accuracy, top5, metrics
		j.ValidationBaselines, j.ValidationTargets = scoring.BaselinesOf(figures), targets
	case data.Train:
		j.TrainLoss, j.TrainAccuracy, j.TrainTop5, j.TrainMetrics = loss, accuracy, top5, metrics
	case card.Folds:
		j.PooledLoss, j.PooledAccuracy, j.PooledMetrics = loss, accuracy, metrics
	default:
		j.AllLoss, j.AllAccuracy, j.AllTop5, j.AllMetrics = loss, accuracy, top5, metrics
	}
	return j
}

// JSON returns the result for programs. withCurves adds the points of the ROC curves.
func (r *Evaluation) JSON(withCurves bool) EvaluationJSON {
	j := r.commonJSON()
	if r.ByTarget != nil {
		j.RegressionJSON = r.regressionJSON()
		return j
	}
	if r.ByImage.Binary && r.Network.Positive() == nil { // only JSON has figures that assume a positive class
		j.Cautions = append(slices.Clone(j.Cautions), cautions.PositiveAssumed(r.Names[0], r.Names[1]))
	}
	j.Mistakes, j.Confident, j.WholeGroups = lists.Map(r.Mistakes, r.mistakeJSON), r.Confident(), r.wholeGroupsJSON(withCurves)
	for i, s := range r.Scores() {
		j.Classes = append(j.Classes, scoreJSON{
			i, r.Names[i], s.Examples, s.Predicted, s.Correct, s.Precision, s.Recall, s.AveragePrecision, s.Threshold, ratesJSON(r.ByImage.ByClass[i], withCurves),
		})
	}
	return j
}

func (r *Evaluation) mistakeJSON(m scoring.Mistake) mistakeJSON {
	j := mistakeJSON{
		File: m.File, Split: m.Split, Index: m.Index, Labels: lists.Map(m.Labels, func(class int32) string { return r.Names[class] }),
		Class: m.Class, Name: r.Names[m.Class], Missed: m.Missed, Probability: m.Probability,
	}
	if r.Ranks() {
		j.LabelProbability = &m.LabelProbability
	}
	return j
}
