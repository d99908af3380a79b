package web

import (
	"time"

	"convoy/api"
	"convoy/internal/text"
	"convoy/job"
)

// run is a job as templates see it.
type run struct {
	*api.JobStatus
	Index   int      // chooses its colour and dashes
	History *history // nil unless its curves are shown
}

func runsOf(jobs ...*api.JobStatus) (runs []run) {
	for i, j := range jobs {
		runs = append(runs, run{JobStatus: j, Index: i})
	}
	return runs
}

func (r run) Paused() bool { return r.Phase == api.Phase_PHASE_PAUSED }

// Left estimates the time to the end, "" if the job takes no steps.
func (r run) Left() string {
	recipe, err := job.ParseRecipe([]byte(r.Recipe))
	if err != nil || r.Phase != api.Phase_PHASE_RUNNING || r.Workers == 0 || r.ImagesPerSecond <= 0 {
		return ""
	}
	epochs := (float64(r.TrainingStepsTotal) - float64(r.TrainingSteps)) / float64(recipe.Sequence().TrainingPerEpoch())
	seconds := min(epochs*float64(recipe.Data.Train)/r.ImagesPerSecond, 1e9)
	return text.Roughly(time.Duration(seconds * float64(time.Second)))
}

// Took returns the time from start to end, "" if there is none.
func (r run) Took() string {
	if r.StartedUnixNanos == 0 || r.EndedUnixNanos == 0 {
		return ""
	}
	return text.Roughly(time.Duration(r.EndedUnixNanos - r.StartedUnixNanos))
}

// BestEpoch returns the epoch by which the job chooses its best checkpoint, or else the most
// accurate one. It is nil before the first evaluation.
func (r run) BestEpoch() *epoch {
	switch h := r.History; {
	case len(h.Epochs) == 0:
		return nil
	case h.leastLoss.Epoch == r.Best.GetEpoch():
		return &h.leastLoss
	default:
		return &h.mostAccurate
	}
}

// bar is a worker's mean step. The ends of its parts are in percent of the longest bar.
type bar struct {
	*api.WorkerTiming
	ComputeEnd, SendEnd, WaitEnd int
}

func (r run) Bars() (bars []bar) {
	longest := 1e-9
	for _, w := range r.Timing.GetWorkers() {
		longest = max(longest, w.ComputeSeconds+w.SendSeconds+w.WaitSeconds)
	}
	at := func(seconds float64) int { return int(100*seconds/longest + 0.5) }
	for _, w := range r.Timing.GetWorkers() {
		sent := w.ComputeSeconds + w.SendSeconds
		bars = append(bars, bar{w, at(w.ComputeSeconds), at(sent), at(sent + w.WaitSeconds)})
	}
	return bars
}
