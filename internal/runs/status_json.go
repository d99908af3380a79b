package runs

import (
	"encoding/json"

	"convoy/api"
	"convoy/internal/evaluate/advice"
	"convoy/internal/evaluate/cautions"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/text"
)

// StatusJSON is what -o json prints. Programs rely on its names and types. A value that does
// not exist yet is null or left out, never 0.
type StatusJSON struct {
	Job   string `json:"job"`
	Name  string `json:"name"`
	Model string `json:"model,omitempty"`
	DataJSON
	Images             *Account         `json:"images,omitempty"`
	ModelChoice        *ModelChoiceJSON `json:"model_choice,omitempty"` // if the job's model was auto
	Phase              string           `json:"phase"`                  // queued, running, pausing, paused, finished, failed, cancelled, suspect
	Reason             string           `json:"reason,omitempty"`
	Recipe             json.RawMessage  `json:"recipe,omitempty"`
	RecipeHash         string           `json:"recipe_hash"`
	Step               uint64           `json:"step"`  // done, evaluations included
	Steps              uint64           `json:"steps"` // of the whole job
	Committed          uint64           `json:"committed"`
	TrainingSteps      uint64           `json:"training_steps"`
	TrainingStepsTotal uint64           `json:"training_steps_total"`
	Epoch              uint32           `json:"epoch"` // 1-based
	Epochs             uint32           `json:"epochs"`
	TrainLoss          *float64         `json:"train_loss"`
	EpochTrainLoss     *float64         `json:"epoch_train_loss,omitempty"`
	cautions.SplitRates
	ValidationJSON
	TestAccuracy *float64        `json:"test_accuracy"` // 0 to 1
	TestLoss     *float64        `json:"test_loss"`
	TestTop5     *float64        `json:"test_top5"` // 0 to 1; null with 5 classes or fewer
	TestMetrics  scoring.Metrics `json:"test_metrics,omitempty"`
	TestErrorsJSON
	Thresholds       []float64            `json:"thresholds,omitempty"`       // multi-label only, as probabilities
	CrossValidation  *CrossValidationJSON `json:"cross_validation,omitempty"` // of a finished job
	ImagesPerSecond  float64              `json:"images_per_second"`
	SecondsLeft      float64              `json:"seconds_left,omitempty"`
	FeaturesDone     uint32               `json:"features_done,omitempty"`
	FeaturesTotal    uint32               `json:"features_total,omitempty"`
	Unfamiliar       uint32               `json:"unfamiliar_examples,omitempty"` // unlabelled ones that the teacher keeps out
	Digest           string               `json:"digest,omitempty"`
	DigestStep       uint64               `json:"digest_step"`
	Workers          uint32               `json:"worker_count"`
	WorkersUsed      map[string]uint64    `json:"workers_used"`      // accepted partials
	Sums             string               `json:"sums,omitempty"`    // whether the leader or the workers sum the gradients
	Scaling          string               `json:"scaling,omitempty"` // what more workers gain
	Timing           *timingJSON          `json:"timing,omitempty"`
	Submitted        string               `json:"submitted,omitempty"`
	Started          string               `json:"started,omitempty"`
	Ended            string               `json:"ended,omitempty"`
	CheckpointSHA256 string               `json:"checkpoint_sha256,omitempty"`
	CheckpointStep   uint64               `json:"checkpoint_step"`
	CalibratedFile   string               `json:"calibrated_file,omitempty"` // only in `job status`
	Best             *BestJSON            `json:"best,omitempty"`
	StoppedEarly     bool                 `json:"stopped_early,omitempty"`
	Owner            string               `json:"owner,omitempty"`
	Priority         int32                `json:"priority"`
	WorkersMax       uint32               `json:"workers_max,omitempty"` // left out if there is no limit
	Sweep            string               `json:"sweep,omitempty"`
	FoldOf           string               `json:"fold_of,omitempty"`
	Tags             []string             `json:"tags"`
	Notes            string               `json:"notes,omitempty"`
	JobFile          string               `json:"job_file"`
	Advice           string               `json:"advice,omitempty"` // if the network did not learn
	Cautions         []cautions.Caution   `json:"cautions"`
	Comparison       *ComparisonJSON      `json:"comparison,omitempty"` // with its teacher; only after watching it finish
}

// StatusOf converts a job's status.
func StatusOf(s *api.JobStatus) StatusJSON {
	j := StatusJSON{
		Job: s.GetJob(), Name: s.GetName(), DataJSON: DataOf(s), Images: AccountOf(s), Phase: s.GetPhase().Name(), Reason: s.GetReason(),
		RecipeHash: s.GetRecipeHash(), ModelChoice: ModelChoiceIn(s),
		Step: s.GetStep(), Steps: s.GetSteps(), Committed: s.GetCommitted(),
		TrainingSteps: s.GetTrainingSteps(), TrainingStepsTotal: s.GetTrainingStepsTotal(),
		Epoch: s.GetEpoch(), Epochs: s.GetEpochs(),
		ImagesPerSecond: s.GetImagesPerSecond(), SecondsLeft: s.GetSecondsLeft(),
		FeaturesDone: s.GetExtraction().GetDone(), FeaturesTotal: s.GetExtraction().GetTotal(), Unfamiliar: s.GetUnfamiliar(),
		Digest: s.GetDigest(), DigestStep: s.GetDigestStep(),
		Workers: s.GetWorkers(), WorkersUsed: s.GetWorkersUsed(), Sums: s.GetSums(), Scaling: s.GetScaling(), Timing: timingOf(s),
		Submitted: text.Instant(s.GetSubmittedUnixNanos()), Started: text.Instant(s.GetStartedUnixNanos()), Ended: text.Instant(s.GetEndedUnixNanos()),
		CheckpointSHA256: s.GetCheckpointSha256(), CheckpointStep: s.GetCheckpointStep(),
		Best: BestOf(s), StoppedEarly: s.GetStoppedEarly(), JobFile: s.GetJobFile(),
		Owner: s.GetOwner(), Priority: s.GetPriority(), WorkersMax: s.GetWorkersMax(), Sweep: s.GetSweep(), Tags: s.GetTags(), Notes: s.GetNotes(),
		ValidationJSON: validationOf(s.GetValidation(), s.GetHasValidationTop5(), s.GetClassNames()), TestMetrics: scoring.MetricsOf(s.Test()), Cautions: namingRun(cautions.OfJobs(s), s.GetJob()),
		TestErrorsJSON: testErrorsOf(s.Test(), s.GetClassNames()), CrossValidation: PooledOf(s), FoldOf: s.GetFoldOf(), SplitRates: cautions.RatesOf(s),
	}
	var recipe struct{ Model string }
	if json.Unmarshal([]byte(s.GetRecipe()), &recipe) == nil {
		j.Model, j.Recipe = recipe.Model, json.RawMessage(s.GetRecipe())
	}
	if s.GetHasTrainLoss() {
		j.TrainLoss = &s.TrainLoss
	}
	if last := s.GetCourse().GetLast(); last != nil {
		j.EpochTrainLoss = &last.TrainLoss
	}
	j.TestLoss, j.TestAccuracy, j.TestTop5 = fieldsOf(s.Test(), s.GetHasTestTop5())
	return j
}

// timingJSON has the means of a job's last training steps.
type timingJSON struct {
	Steps       uint32             `json:"measured_steps"`
	StepSeconds float64            `json:"step_seconds"`
	HoldSeconds float64            `json:"hold_seconds"` // waiting for coordinators
	Workers     []workerTimingJSON `json:"workers"`
	Cause       string             `json:"cause"`
	Gain        float64            `json:"gain"` // 0 to 1
	Why         string             `json:"why"`
	Remedies    []advice.Remedy    `json:"remedies"`

	ModelChangingAdvice string `json:"model_changing_advice,omitempty"`
}

type workerTimingJSON struct {
	Worker           string  `json:"worker"`
	MicroBatches     uint32  `json:"micro_batches"`
	ComputeSeconds   float64 `json:"compute_seconds"`
	DataSeconds      float64 `json:"data_seconds,omitempty"`
	SendSeconds      float64 `json:"send_seconds"`
	WaitSeconds      float64 `json:"wait_seconds"`
	WaitsFor         string  `json:"waits_for,omitempty"`
	SendBandwidth    float64 `json:"send_bits_per_second,omitempty"`
	ReceiveBandwidth float64 `json:"receive_bits_per_second,omitempty"`
	Spare            string  `json:"spare_reason,omitempty"`
	Role             string  `json:"job_role,omitempty"`      // joining, active, on_trial, paused or spare
	RetrySeconds     float64 `json:"retry_seconds,omitempty"` // until a spare is tried again
	HungSeconds      float64 `json:"hung_seconds,omitempty"`
}

func timingOf(s *api.JobStatus) *timingJSON {
	t := s.GetTiming()
	if t == nil {
		return nil
	}
	j := &timingJSON{Steps: t.Steps, StepSeconds: t.StepSeconds, HoldSeconds: t.HoldSeconds, Cause: t.Cause, Gain: t.Gain, Why: t.Why, Remedies: advice.ForLinks(s)}
	j.ModelChangingAdvice = t.ModelChangingAdvice
	for _, k := range t.Workers {
		j.Workers = append(j.Workers, workerTimingJSON{
			k.Worker, k.MicroBatches, k.ComputeSeconds, k.DataSeconds, k.SendSeconds, k.WaitSeconds, k.WaitsFor,
			k.SendBandwidth, k.ReceiveBandwidth, k.Spare, k.Role, k.RetrySeconds, k.HungSeconds,
		})
	}
	return j
}
