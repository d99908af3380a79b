package train

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"path/filepath"

	"convoy/api"
	"convoy/internal/evaluate/cautions"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/formats/rundir"
	"convoy/internal/runs"
	"convoy/internal/system/failure"
)

// Result is the outcome of a run that has finished.
type Result struct {
	Summary
	Dir string // the run's folder
	// Stored is true if the run had finished before the call.
	Stored bool
}

type (
	// Summary is what result.json in the run's folder holds. Its main fields are Digest, which is the
	// same for every run of the job, TestAccuracy (0 to 1), TestLoss, TrainLoss, Epochs, Steps,
	// ModelFile, Best, History, Cautions and Advice, which is empty unless the network did not learn.
	// The test figures are those of the last state, which is in ModelFile. ValidationAccuracy and
	// ValidationLoss are nil without validation examples. TestMetrics and ValidationMetrics have the
	// other metrics by name, such as job.MetricMacroF1. For a multi-label model, Thresholds has the
	// probability above which each class is predicted. With data.folds it has a [CrossValidation], and
	// TestAccuracy and TestLoss are NaN if the set has no test split.
	//
	// DeviceNotes says why networks were computed on the CPU instead of Options.Device.
	//
	// A regression has no accuracy, so those fields are NaN or nil. Its TestMetrics have job.MetricMAE,
	// job.MetricRMSE and job.MetricR2, as means over the targets. TestBaselines has the same metrics for the
	// best constant guess, and TestTargets has a [Target] for each of the first eight targets.
	Summary = runs.Result
	// Epoch is an element of a Summary's History. It has Epoch (from 1), LearningRate, TrainLoss,
	// TrainAccuracy, Seconds, and pointers to the figures of its evaluation: ValidationLoss,
	// ValidationAccuracy and ValidationTop5, or TestLoss, TestAccuracy and TestTop5. It has metrics
	// like a Summary. With validation examples, only the last epoch has test figures.
	Epoch = runs.EpochJSON
	// Best is a Summary's best epoch. It has Epoch, Step, the same figures as an Epoch, and the File and
	// SHA256 of its checkpoint.
	Best = runs.BestJSON
	// BinaryRates are a Summary's TestRates, ValidationRates and PooledRates, which are nil unless its job names a
	// positive class. They have the Sensitivity and the Specificity, each with a 95 % interval such as
	// SensitivityInterval, and the counts Positives, Negatives, TruePositives and TrueNegatives.
	BinaryRates = cautions.BinaryRates
	// SplitRates has the TestRates, ValidationRates and PooledRates of a job.
	SplitRates = cautions.SplitRates
	// Data describes a data set. It has the name in Data, and Classes, TrainExamples, UnlabelledExamples,
	// ValidationExamples, TestExamples and TestSource. If TargetKind is job.TargetNumbers, Classes counts the targets.
	Data = runs.DataJSON
	// Account is a Summary's Images. It counts those that were Found, Trained, HeldOut and LeftOut, the last
	// also by their reason, and for an update the New ones.
	Account = runs.Account
	// ModelChoice is in the Summary of a job whose model was auto. It has the Candidates, each with its Model, its
	// cross-validated Score in the choice's Metric, its RelativeCost of prediction, and whether it was Chosen.
	ModelChoice = runs.ModelChoiceJSON
	// Target has the Name of a numeric target, its MAE, RMSE and R2, and the ConstantMAE and ConstantRMSE of
	// the best constant guess.
	Target = scoring.TargetJSON
	// Comparison has the figures of a Summary's Student and Teacher, each with Model, TestAccuracy and the
	// Latency for an image in seconds. Only a job with a teacher has one.
	Comparison = runs.ComparisonJSON
	// Caution says why a Summary may mislead. It has a Kind for programs, a Weight as in [Notice], and a
	// Text for people, which ends with its Remedy.
	Caution = cautions.Caution
)

// result returns the result of a finished job whose files go to dir.
func (r *run) result(c localCluster, dir string, s *api.JobStatus) (*Result, error) {
	h, err := runs.HistoryFrom(s, c.Rows(c.life, s.GetJob(), 0))
	if err != nil {
		return nil, err
	}
	res := Summary{
		Job: s.GetJob(), Model: r.file.Model, DataJSON: r.about, Images: runs.AccountOf(s), ModelChoice: runs.ModelChoiceIn(s),
		Recipe: json.RawMessage(s.GetRecipe()), RecipeHash: s.GetRecipeHash(),
		Workers: r.Workers, WorkersUsed: s.GetWorkersUsed(), DeviceNotes: r.deviceNotesSoFar(),
		Epochs: s.GetEpoch(), Steps: s.GetTrainingSteps(), ImagesPerSecond: h.ImagesPerSecond(), EstimatedSeconds: r.estimated.Seconds(),
		TrainLoss: s.GetTrainLoss(), TestAccuracy: s.GetTestAccuracy(), TestLoss: s.GetTestLoss(), Digest: s.GetDigest(),
		Best: runs.BestOf(s), StoppedEarly: s.GetStoppedEarly(), Reason: s.GetReason(), History: h.JSON(),
		Thresholds: h.Thresholds(s.GetEpoch()), Cautions: cautions.OfJobs(s), Unfamiliar: s.GetUnfamiliar(),
		CrossValidation: runs.PooledOf(s), SplitRates: cautions.RatesOf(s),
	}
	if res.Best != nil {
		res.Best.Thresholds = h.Thresholds(res.Best.Epoch)
	}
	res.Locate(dir)
	if s.GetHasTestTop5() {
		res.TestTop5 = &s.TestTop5
	}
	res.Complete(s.GetSweep())
	res.Advice = h.Advice(againCommand(dir))
	return &Result{Summary: res, Dir: dir}, nil
}

// write stores the result of the job with a status. That makes the run a finished one.
func (res *Result) write(s *api.JobStatus) error {
	if err := runs.WriteMeasured(res.Dir, s); err != nil {
		return err
	}
	return res.writeSummary()
}

func (res *Result) writeSummary() error {
	return runs.WriteJSONFile(filepath.Join(res.Dir, rundir.Result), res.Summary)
}

// storedResult returns the result of the run, nil if it has not finished.
func (r *run) storedResult() (*Result, error) {
	path := filepath.Join(r.Dir, rundir.Result)
	res, err := runs.ReadResult(r.Dir)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, nil
	case errors.As(err, new(*fs.PathError)):
		return nil, err
	case err != nil:
		return nil, failure.Usagef("%s: %w: remove the file and resume again, which writes a new one", path, err)
	}
	res.Locate(r.Dir) // the folder may have moved
	res.Complete("")
	res.CompleteRates(context.Background(), runs.Open(r.Dir))
	if err := r.unedited(res.Recipe); err != nil {
		return nil, err
	}
	return &Result{Summary: res, Dir: r.Dir, Stored: true}, nil
}
