package runs

import (
	"context"
	"fmt"
	"path/filepath"

	"google.golang.org/protobuf/proto"

	"convoy/api"
	"convoy/client"
	"convoy/digest"
	"convoy/internal/apitext"
	"convoy/internal/data/core"
	"convoy/internal/data/setfacts"
	"convoy/internal/evaluate/cautions"
	"convoy/internal/evaluate/crossval"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/formats/rundir"
	"convoy/internal/system/bounded"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
	"convoy/job"
)

// CrossValidated returns the recipe of a job, and whether the job cross-validates.
func CrossValidated(s *api.JobStatus) (r job.Recipe, is bool) {
	r = setfacts.RecipeOf(s)
	return r, r.CrossValidates()
}

// HeldOut returns the held-out predictions of the job with a status, or nil unless it is a finished
// cross-validation. If a cluster has yet to compute them, progress, which may be nil, gets the number of
// folds that are done.
func HeldOut(ctx context.Context, from Reader, s *api.JobStatus, progress func(done, total int)) (*crossval.HeldOut, error) {
	r, is := CrossValidated(s)
	if !is || s.GetPhase() != api.Phase_PHASE_FINISHED {
		return nil, nil
	}
	cl, remote := from.(*client.Client)
	if !remote {
		return readHeldOut(filepath.Join(s.GetJob(), rundir.HeldOut))
	}
	content, err := cl.HeldOut(ctx, s.GetJob(), func(done int) {
		if progress != nil {
			progress(done, r.Data.Folds)
		}
	})
	if err != nil {
		return nil, err
	}
	h, err := crossval.ParseHeldOut(content)
	if err != nil {
		return nil, fmt.Errorf("the held-out predictions of job %s: %w", s.GetJob(), err)
	}
	set, err := SetOf(ctx, from, r.Data)
	if err != nil {
		return h, nil // the figures do not need a set that was deleted
	}
	files, err := set.Files(core.Train)
	for i := range min(len(files), len(h.Examples)) {
		h.Examples[i].File = files[i]
	}
	return h, err
}

func readHeldOut(path string) (*crossval.HeldOut, error) {
	content, err := bounded.ReadFile(path, bounded.Large())
	if err != nil {
		return nil, failure.Usagef("%w: remove the run's %s, and resume it to write both again", err, rundir.Result)
	}
	h, err := crossval.ParseHeldOut(content)
	if err != nil {
		return nil, failure.Usagef("%s: %w: remove the run's %s, and resume it to write both again", platform.Quote(path), err, rundir.Result)
	}
	return h, nil
}

// SetOf opens a job's data set, whose shards are read when they are needed.
func SetOf(ctx context.Context, from Reader, d job.Data) (*core.Set, error) {
	if core.Builtin(d.Name) {
		return core.Digits(), nil
	}
	m, err := from.Manifest(ctx, d)
	if err != nil {
		return nil, err
	}
	return scoring.InOrder(m, func(sha digest.Sum) ([]byte, error) { return from.Shard(ctx, sha) }, func() ([]byte, error) { return from.FileNames(ctx, d) })
}

// HeldOutOf is HeldOut for a run if t is its final model, and otherwise nil.
func HeldOutOf(ctx context.Context, run Run, t *scoring.Network) (*crossval.HeldOut, error) {
	if !t.Recipe.CrossValidates() {
		return nil, nil
	}
	s, err := run.Status(ctx)
	if err != nil || s.GetDigest() != t.Digest.String() {
		return nil, err
	}
	return HeldOut(ctx, run.Reader(), s, nil)
}

// CrossValidationJSON is the pooled result of a job's folds.
type CrossValidationJSON struct {
	Folds    int `json:"folds"`
	Examples int `json:"examples"`
	// Accuracy is of all held-out predictions, 0 to 1. For a multi-label set it is the exact match ratio.
	// For regression it is NaN, and Interval is empty.
	Accuracy    float64         `json:"pooled_accuracy"`
	Interval    []float64       `json:"accuracy_interval"` // 95 % confidence
	Metrics     scoring.Metrics `json:"pooled_metrics,omitempty"`
	MultiLabel  bool            `json:"multi_label,omitempty"`
	Suspects    int             `json:"suspect_count"`
	Temperature float32         `json:"temperature,omitempty"` // none with too few examples
	// These are for regression. Intervals has the 95 % confidence interval of mae, or of r2 with several targets.
	Intervals map[string][]float64 `json:"pooled_intervals,omitempty"`
	Baselines scoring.Metrics      `json:"pooled_baselines,omitempty"`
	Targets   []scoring.TargetJSON `json:"pooled_targets,omitempty"`
	// These are set where the files were written.
	CalibratedFile  string `json:"calibrated_file,omitempty"`
	SuspectsFile    string `json:"suspects_file,omitempty"`
	SuspectsPicture string `json:"suspects_picture,omitempty"`
}

// CrossValidationOf sums up held-out predictions. It returns nil for nil.
func CrossValidationOf(h *crossval.HeldOut) *CrossValidationJSON {
	return PooledOf(WithFolds(&api.JobStatus{}, h))
}

// PooledOf converts the result of a job's folds. It returns nil if the status has none.
func PooledOf(s *api.JobStatus) *CrossValidationJSON {
	v, pooled := s.GetCrossValidation(), s.Pooled()
	if v == nil {
		return nil
	}
	j := &CrossValidationJSON{
		Folds: int(v.Folds), Examples: int(v.Examples), Accuracy: accuracyFor(pooled.Kind(), v.Accuracy),
		Metrics: scoring.MetricsByName(v.Metrics), Baselines: scoring.BaselinesOf(pooled), Targets: scoring.TargetsOf(pooled, s.ClassNames),
		MultiLabel: v.MultiLabel, Suspects: int(v.Suspects), Temperature: v.Temperature,
	}
	if metric := apitext.Bounded(pooled); metric == job.MetricAccuracy {
		j.Interval = []float64{v.Low, v.High}
	} else if v.Low < v.High { // too few examples give none
		j.Intervals = map[string][]float64{metric: {v.Low, v.High}}
	}
	return j
}

// IntervalOf returns the 95 % confidence interval of a metric. Only one metric has one.
func (j *CrossValidationJSON) IntervalOf(metric string) (low, high float64, ok bool) {
	ends := j.Intervals[metric]
	if metric == job.MetricAccuracy {
		ends = j.Interval
	}
	if len(ends) != 2 {
		return 0, 0, false
	}
	return ends[0], ends[1], true
}

// message is the reverse of PooledOf.
func (j *CrossValidationJSON) message() *api.CrossValidation {
	if j == nil {
		return nil
	}
	pooled := j.Scores()
	low, high, ok := j.IntervalOf(apitext.Bounded(pooled))
	if !ok && j.Targets == nil {
		return nil
	}
	return &api.CrossValidation{
		Folds: uint32(j.Folds), Examples: uint32(j.Examples), Accuracy: pooled.Accuracy, Low: low, High: high, Measured: pooled.Measured,
		Metrics: j.Metrics.List(), MultiLabel: j.MultiLabel, Suspects: uint32(j.Suspects), Temperature: j.Temperature,
	}
}

// Locate sets the paths of the files: calibrated for the model if that exists, and the others in dir.
func (j *CrossValidationJSON) Locate(dir, calibrated string) {
	if j == nil {
		return
	}
	j.SuspectsFile, j.SuspectsPicture = filepath.Join(dir, crossval.SuspectsTable), filepath.Join(dir, crossval.SuspectsPicture)
	j.CalibratedFile = "" // a stored result may name a deleted file
	if j.Temperature != 0 && IsFile(calibrated) {
		j.CalibratedFile = calibrated
	}
}

// Scores returns the pooled figures like those of an evaluation, without a loss. It returns nil for nil.
func (j *CrossValidationJSON) Scores() *api.Scores {
	if j == nil {
		return nil
	}
	return scoresOf(new(float64), &j.Accuracy, nil, scoring.MeasuredOf(j.Metrics, j.Baselines, j.Targets))
}

// WithFolds returns a job's status with the result of its held-out predictions, which may be nil. The
// statuses of earlier releases lack that result, or a part of it.
func WithFolds(s *api.JobStatus, h *crossval.HeldOut) *api.JobStatus {
	if h == nil {
		return s
	}
	s = proto.CloneOf(s)
	s.CrossValidation = h.Pooled()
	if s.ClassNames == nil {
		s.ClassNames = map[uint32]string{}
	}
	for _, class := range s.CrossValidation.Measured.Classes() {
		s.ClassNames[class] = h.Classes[class]
	}
	if len(h.Classes) == 2 && cautions.PositiveName(s) != "" { // its rates name both
		s.ClassNames[0], s.ClassNames[1] = h.Classes[0], h.Classes[1]
	}
	return s
}
