package runs

import (
	"fmt"
	"iter"
	"path/filepath"
	"time"

	"convoy/api"
	"convoy/internal/cluster/ledger"
	"convoy/internal/evaluate/advice"
	"convoy/internal/evaluate/cautions"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/formats/rundir"
	"convoy/internal/system/platform"
	"convoy/internal/text"
	"convoy/job"
)

// EpochJSON is an epoch as -o json prints it.
type EpochJSON struct {
	Epoch         int     `json:"epoch"`                    // 1-based
	Stage         int     `json:"training_stage,omitempty"` // of the last training step, from 1; 0 unless the job has several
	LearningRate  float32 `json:"lr"`                       // of the last training step
	TrainLoss     float64 `json:"train_loss"`
	TrainAccuracy float64 `json:"train_accuracy"` // 0 to 1; NaN for regression
	ValidationJSON
	TestLoss     *float64        `json:"test_loss"`     // see Test
	TestAccuracy *float64        `json:"test_accuracy"` // 0 to 1
	TestTop5     *float64        `json:"test_top5"`     // 0 to 1; null with 5 classes or fewer
	TestMetrics  scoring.Metrics `json:"test_metrics,omitempty"`
	TestErrorsJSON
	Seconds float64 `json:"seconds"`
}

// History is the outcome of a job's epochs.
type History struct {
	recipe     job.Recipe
	epochs     []ledger.EpochMetrics
	names      map[uint32]string // as a status's ClassNames
	classes    *api.ClassSizes   // may be nil
	lacksParts bool
}

// HistoryFrom reads the rows of a job's ledger.
func HistoryFrom(s *api.JobStatus, rows iter.Seq2[*api.LedgerRow, error]) (History, error) {
	return LaterHistory(s, new(ledger.HistoryReader), rows)
}

// LaterHistory is HistoryFrom for the rows that follow those which the reader has read.
func LaterHistory(s *api.JobStatus, reader *ledger.HistoryReader, rows iter.Seq2[*api.LedgerRow, error]) (h History, err error) {
	if h.recipe, err = job.ParseRecipe([]byte(s.GetRecipe())); err != nil {
		return h, fmt.Errorf("job %s: %w", s.GetJob(), err)
	}
	h.names, h.classes = s.GetClassNames(), s.GetCopies().GetClasses()
	h.lacksParts = cautions.LacksParts(s.GetCopies(), h.recipe.Data)
	h.epochs, err = reader.Read(h.recipe, rows)
	return h, err
}

// Advice says what to do if the network did not learn. again trains the job again.
func (h History) Advice(again string) string {
	if h.lacksParts { // the cautions have the likelier remedy
		return advice.OfOptimizer(h.epochs, h.recipe, again)
	}
	return advice.Of(h.epochs, h.recipe, h.classes, again)
}

// Thresholds returns a multi-label job's decision thresholds after an epoch, as probabilities. A
// single-label job has none.
func (h History) Thresholds(epoch uint32) []float64 {
	for _, e := range h.epochs {
		if e.Number == int(epoch) {
			return scoring.Probabilities(e.ScoresForModelSelection().GetMeasured().GetThresholds())
		}
	}
	return nil
}

func (h History) JSON() []EpochJSON {
	list, withTop5 := make([]EpochJSON, len(h.epochs)), h.recipe.Data.Classes > 5
	for i, e := range h.epochs {
		list[i] = EpochJSON{
			Epoch: e.Number, LearningRate: e.LearningRate, TrainLoss: e.TrainLoss, TrainAccuracy: e.TrainAccuracy,
			ValidationJSON: validationOf(e.Validation, withTop5, h.names), Seconds: e.Duration.Round(time.Millisecond).Seconds(),
		}
		list[i].TestMetrics, list[i].TestErrorsJSON = scoring.MetricsOf(e.Test), testErrorsOf(e.Test, h.names)
		list[i].TestLoss, list[i].TestAccuracy, list[i].TestTop5 = fieldsOf(e.Test, withTop5)
	}
	return completed(list, h.recipe)
}

// completed sets what follows from the recipe: the stages of epochs, which the results of earlier releases
// lack, and whether they have an accuracy.
func completed(epochs []EpochJSON, r job.Recipe) []EpochJSON {
	for i, e := range epochs {
		epochs[i].TrainAccuracy = accuracyFor(r.Data.Kind(), e.TrainAccuracy)
		if len(r.Stages) > 1 {
			epochs[i].Stage = r.StageAt((e.Epoch-r.Sequence().Before)*r.Sequence().PerEpoch()-1).Index + 1
		}
	}
	return epochs
}

// courseOf sums up a run's epochs as a cluster does those of a job.
func courseOf(epochs []EpochJSON) *api.Course {
	c := ledger.NewTrainingCurve()
	for _, e := range epochs {
		ledger.AddEpochToTrainingCurve(c, ledger.EpochMetrics{Number: e.Epoch, StageIndex: max(0, e.Stage-1), TrainLoss: e.TrainLoss, TrainAccuracy: e.TrainAccuracy, Test: e.Deciding()})
	}
	return c
}

// ImagesPerSecond returns the training examples of all epochs, divided by their time.
func (h History) ImagesPerSecond() float64 {
	var took time.Duration
	for _, e := range h.epochs {
		took += e.Duration
	}
	if took == 0 {
		return 0
	}
	return float64(len(h.epochs)) * float64(h.recipe.Sequence().Trained()) / took.Seconds()
}

// Left writes the time that a job has left, "" if it is not known.
func Left(s *api.JobStatus) string {
	return text.If(s.GetSecondsLeft() > 0, text.Roughly(time.Duration(s.GetSecondsLeft()*float64(time.Second))))
}

// Best returns the first of a job's best epochs by a metric, or nil if there is no epoch.
func Best(s *api.JobStatus, epochs []EpochJSON, metric string) (best *api.Evaluated) {
	for _, e := range epochs {
		if e.Validation() == nil && e.Test() == nil {
			continue
		}
		if now := api.NewEvaluated(0, uint32(e.Epoch), e.Validation(), e.Test()); ledger.EvaluationImprovesOn(now, best, metric, 0) {
			best = now
		}
	}
	if r, err := job.ParseRecipe([]byte(s.Recipe)); err == nil && best != nil {
		best.Step = uint64((int(best.Epoch) - r.Sequence().Before) * r.Sequence().PerEpoch())
	}
	return best
}

// DecidingMetrics returns the metrics by which a job file chooses the best epoch and when to stop.
func DecidingMetrics(jobFile string) []string {
	f, err := job.Parse([]byte(jobFile), rundir.JobFile)
	if err != nil {
		return nil
	}
	return []string{f.BestBy(), f.EarlyStop.Metric}
}

// Seconds returns the time of all epochs.
func Seconds(epochs []EpochJSON) (sum float64) {
	for _, e := range epochs {
		sum += e.Seconds
	}
	return sum
}

// Reviewed is StatusOf with what only the ledger of a finished job shows: the advice and the
// thresholds. If the ledger cannot be read, the status is worth showing without them.
func Reviewed(s *api.JobStatus, rows iter.Seq2[*api.LedgerRow, error]) StatusJSON {
	j := StatusOf(s)
	if s.Phase != api.Phase_PHASE_FINISHED {
		return j
	}
	h, err := HistoryFrom(s, rows)
	if err != nil {
		return j
	}
	again := platform.Coordinator("job", "submit", "JOB.yaml")
	if MadeByTrain(s.Job) {
		again = platform.Coordinator("train", "--job", filepath.Join(s.Job, rundir.JobFile))
	}
	j.Advice, j.Thresholds = h.Advice(again), h.Thresholds(s.Epoch)
	if j.Best != nil {
		j.Best.Thresholds = h.Thresholds(j.Best.Epoch)
	}
	return j
}
