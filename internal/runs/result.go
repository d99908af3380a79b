package runs

import (
	"encoding/json"
	"fmt"
	"math"
	"path/filepath"
	"strings"

	"convoy/api"
	"convoy/internal/apitext"
	"convoy/internal/data/core"
	"convoy/internal/data/setfacts"
	"convoy/internal/evaluate/cautions"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/formats/corrections"
	"convoy/internal/formats/rundir"
	"convoy/internal/lists"
	"convoy/internal/migrate"
	"convoy/internal/system/platform"
	"convoy/internal/target"
	"convoy/internal/text"
	"convoy/job"
)

// BestJSON describes the best checkpoint.
type BestJSON struct {
	Epoch uint32 `json:"epoch"`
	Step  uint64 `json:"step"`
	cautions.SplitRates
	ValidationJSON
	TestAccuracy *float64        `json:"test_accuracy"` // 0 to 1; null if validation chose an epoch before the last
	TestLoss     *float64        `json:"test_loss"`
	TestMetrics  scoring.Metrics `json:"test_metrics,omitempty"`
	TestErrorsJSON
	Thresholds []float64 `json:"thresholds,omitempty"` // multi-label only, as probabilities
	SHA256     string    `json:"checkpoint_sha256,omitempty"`
	File       string    `json:"model_file,omitempty"` // in the folder of a run
}

// BestOf returns nil for a job without a best checkpoint.
func BestOf(s *api.JobStatus) *BestJSON {
	b := s.GetBest()
	if b == nil {
		return nil
	}
	j := &BestJSON{Epoch: b.Epoch, Step: b.Step, ValidationJSON: validationOf(b.Validation, s.HasValidationTop5, s.ClassNames), SHA256: s.BestSha256}
	j.SplitRates = cautions.BestRatesOf(s)
	j.TestLoss, j.TestAccuracy, _ = fieldsOf(s.BestTest(), false)
	j.TestMetrics, j.TestErrorsJSON = scoring.MetricsOf(s.BestTest()), testErrorsOf(s.BestTest(), s.ClassNames)
	return j
}

// evaluated is the reverse of BestOf.
func (b *BestJSON) evaluated() *api.Evaluated {
	if b == nil {
		return nil
	}
	return api.NewEvaluated(b.Step, b.Epoch, b.Validation(), scoresOf(b.TestLoss, b.TestAccuracy, nil, b.measured(b.TestMetrics)))
}

// Describe returns the epoch and its figures for people. deciding is as in apitext.Shown.
func (b *BestJSON) Describe(deciding []string) string {
	if b == nil {
		return ""
	}
	split, by := api.SplitOf(b.Validation()), b.evaluated().Deciding()
	rates := map[string]*cautions.BinaryRates{cautions.ValidationSplit: b.ValidationRates, cautions.TestSplit: b.TestRates}[split]
	figures := lists.Map(rates.Each(), func(r cautions.Rate) [2]string { return [2]string{r.Name, r.String()} })
	figures = append(figures, apitext.Figures(by, deciding...)...)
	return fmt.Sprintf("epoch %d, %s %s, %s loss %s", b.Epoch, split, apitext.Listed(figures, ", "), split, text.Loss(by.Loss))
}

// Result is what `train -o json` prints.
type Result struct {
	Job   string `json:"job"`
	Model string `json:"model"`
	DataJSON
	Images              *Account          `json:"images,omitempty"`       // nil for the runs of earlier releases
	ModelChoice         *ModelChoiceJSON  `json:"model_choice,omitempty"` // if the job's model was auto
	Recipe              json.RawMessage   `json:"recipe"`
	RecipeHash          string            `json:"recipe_hash"`
	Workers             int               `json:"worker_count"`
	WorkersUsed         map[string]uint64 `json:"workers_used"`           // accepted partials by worker
	DeviceNotes         []string          `json:"device_notes,omitempty"` // why networks were computed on the CPU instead of the requested GPU
	Epochs              uint32            `json:"epochs"`
	Steps               uint64            `json:"training_steps"` // of training
	ImagesPerSecond     float64           `json:"images_per_second"`
	EstimatedSeconds    float64           `json:"estimated_seconds,omitempty"` // for the whole command, as it said at the start
	TrainLoss           float64           `json:"train_loss"`                  // of the last step
	cautions.SplitRates                   // with a positive class
	ValidationJSON                        // of the last state
	TestAccuracy        float64           `json:"test_accuracy"` // of the last state, 0 to 1; NaN for regression
	TestLoss            float64           `json:"test_loss"`
	TestTop5            *float64          `json:"test_top5"` // 0 to 1; null with 5 classes or fewer
	TestMetrics         scoring.Metrics   `json:"test_metrics,omitempty"`
	TestErrorsJSON
	Thresholds      []float64            `json:"thresholds,omitempty"` // multi-label only, as probabilities
	CrossValidation *CrossValidationJSON `json:"cross_validation,omitempty"`
	Digest          string               `json:"digest"` // of the last state
	ModelFile       string               `json:"model_file"`
	ReportFile      string               `json:"report_file,omitempty"` // if the command has written one
	Decision        string               `json:"decision,omitempty"`    // the threshold that the job has asked for, in words; the other figures are without it
	Best            *BestJSON            `json:"best,omitempty"`
	StoppedEarly    bool                 `json:"stopped_early,omitempty"`
	Reason          string               `json:"reason,omitempty"` // as in a job's status
	Advice          string               `json:"advice,omitempty"` // if the network did not learn
	Cautions        []cautions.Caution   `json:"cautions"`
	History         []EpochJSON          `json:"history"`
	Unfamiliar      uint32               `json:"unfamiliar_examples,omitempty"` // unlabelled ones that the teacher kept out
	Comparison      *ComparisonJSON      `json:"comparison,omitempty"`          // with its teacher
}

// ReadResult reads the stored result of the run in dir. An error is a *fs.PathError unless the file is damaged.
func ReadResult(dir string) (res Result, _ error) {
	var stored json.RawMessage
	if err := platform.ReadJSON(filepath.Join(dir, rundir.Result), &stored); err != nil {
		return res, err
	}
	err := json.Unmarshal(migrate.Result(stored), &res)
	return res, err
}

// Complete computes the fields that derive from the history and the other fields. sweep is the ID
// of the run's sweep, or "". The test figures become NaN for a trial that its sweep stopped before
// the test, and so do all accuracies of a regression.
func (res *Result) Complete(sweep string) {
	s := &api.JobStatus{
		Phase: api.Phase_PHASE_FINISHED, Sweep: sweep, Epoch: res.Epochs, HasTest: true,
		Best: res.Best.evaluated(), StoppedEarly: res.StoppedEarly,
	}
	if n := len(res.History); n > 0 {
		last := res.History[n-1]
		res.ValidationJSON, res.TestMetrics, s.Validation = last.ValidationJSON, last.TestMetrics, last.Validation()
		res.TestErrorsJSON = last.TestErrorsJSON
		if last.Test() == nil {
			res.TestAccuracy, res.TestLoss = math.NaN(), math.NaN()
		}
	}
	res.TestAccuracy = accuracyFor(res.Kind(), res.TestAccuracy)
	for i, e := range res.History {
		res.History[i].TrainAccuracy = accuracyFor(res.Kind(), e.TrainAccuracy)
	}
	if pooled := res.CrossValidation; pooled != nil {
		pooled.Accuracy = accuracyFor(res.Kind(), pooled.Accuracy)
	}
	if len(res.Cautions) == 0 {
		res.Cautions = cautions.OfJobs(s)
	}
}

// Test returns the test figures of the last state, or nil if it was not tested.
func (res *Result) Test() *api.Scores {
	if math.IsNaN(res.TestLoss) {
		return nil
	}
	return scoresOf(&res.TestLoss, &res.TestAccuracy, res.TestTop5, res.measured(res.TestMetrics))
}

// ReportIn returns the path of the report in the folder of a run or a sweep, or "" if there is none.
func ReportIn(dir string) string {
	path := filepath.Join(dir, rundir.Report)
	return text.If(IsFile(path), path)
}

// Locate sets the paths of the files in a run's folder.
func (res *Result) Locate(dir string) {
	res.ModelFile, res.ReportFile = filepath.Join(dir, rundir.Model), ReportIn(dir)
	res.Cautions = namingRun(res.Cautions, dir)
	res.CrossValidation.Locate(dir, filepath.Join(dir, rundir.Calibrated))
	if res.Best != nil {
		res.Best.File = filepath.Join(dir, rundir.Best)
	}
}

// DataJSON describes the data that a job is trained and tested on.
type DataJSON struct {
	Data               string `json:"data"`
	Classes            int    `json:"classes"`               // for regression, the number of targets
	TargetKind         string `json:"target_kind,omitempty"` // as job.Data.Target
	TrainExamples      int    `json:"train_examples"`
	UnlabelledExamples int    `json:"unlabelled_examples,omitempty"` // they train too, but are not among TrainExamples
	ValidationExamples int    `json:"validation_examples,omitempty"`
	TestExamples       int    `json:"test_examples"`
	TestSource         string `json:"test_source,omitempty"` // where the test examples come from
	TrainAll           bool   `json:"train_all,omitempty"`   // the test examples are among the training examples
	CorrectionsJSON
}

// Kind returns the kind of target.
func (d DataJSON) Kind() target.Kind { return target.Kind(d.TargetKind) }

// CorrectionsJSON counts the images of a data set that corrections have changed.
type CorrectionsJSON struct {
	Relabelled int `json:"relabelled_examples,omitempty"`
	Excluded   int `json:"excluded_examples,omitempty"`
}

// CorrectionsIn counts those of job.Source.Corrected.
func CorrectionsIn(recorded string) (c CorrectionsJSON) {
	c.Relabelled, c.Excluded = corrections.Count(recorded)
	return c
}

// Clause returns the end of a line that describes the data, "" if no image was corrected.
func (c CorrectionsJSON) Clause() string {
	return text.If(c != CorrectionsJSON{}, "; corrections: "+corrections.Summary(c.Relabelled, c.Excluded))
}

// AboutSet describes an open data set.
func AboutSet(set *core.Set) DataJSON {
	m := set.Manifest
	about := AboutRecipe(m.ForRecipe())
	about.TestSource, about.CorrectionsJSON = set.TestFrom(), CorrectionsIn(set.Corrected)
	return about
}

// AboutRecipe describes the data of a recipe.
func AboutRecipe(d job.Data) DataJSON {
	return DataJSON{
		Data: d.Name, Classes: d.Classes, TargetKind: d.Target, TrainExamples: d.Labelled(), UnlabelledExamples: d.Unlabelled, ValidationExamples: d.Val, TestExamples: d.Test,
		TrainAll: d.TrainAll, TestSource: text.If(d.TrainAll, core.TestFromTraining),
	}
}

// DataOf describes the data of a job, which may be nil or another release's.
func DataOf(s *api.JobStatus) DataJSON {
	about := AboutRecipe(setfacts.RecipeOf(s).Data)
	// Lists of many jobs should not parse every file.
	if strings.Contains(s.GetJobFile(), "corrected:") {
		f, _ := job.Parse([]byte(s.JobFile), s.Job) // a later release's file says nothing
		about.CorrectionsJSON = CorrectionsIn(f.Data.Corrected)
	}
	return about
}

func (d DataJSON) String() string {
	if d.Data == "" {
		return ""
	}
	outputs := fmt.Sprint(d.Classes, " ", d.Kind().Noun(d.Classes))
	others := text.If(d.UnlabelledExamples > 0, fmt.Sprintf(", %d unlabelled", d.UnlabelledExamples)) +
		text.If(d.ValidationExamples > 0, fmt.Sprintf(", %d validation", d.ValidationExamples))
	if d.TestExamples == 0 {
		return fmt.Sprintf("%s: %s, %d training%s and no test examples", d.Data, outputs, d.TrainExamples, others) + d.Clause()
	}
	text := fmt.Sprintf("%s: %s, %d training%s and %d test examples", d.Data, outputs, d.TrainExamples, others, d.TestExamples)
	if d.TestSource != "" {
		text += " (" + d.TestSource + ")"
	}
	return text + d.Clause()
}
