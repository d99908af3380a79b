package progress

import (
	"fmt"
	"io"
	"time"

	"convoy/api"
	"convoy/internal/apitext"
	"convoy/internal/runs"
	"convoy/internal/text"
	"convoy/internal/text/printable"
	"convoy/job"
)

// lineInterval is the time between two lines if nothing special happens.
const lineInterval = 2 * time.Second

// lines prints one plain line per interval, and one at the first loss, at each new accuracy, at
// each new reason to wait, and at the end.
type lines struct {
	w       io.Writer
	now     func() time.Time
	last    time.Time // of the last line
	shown   *api.JobStatus
	results results
}

func (l *lines) Show(s *api.JobStatus) error {
	now := l.now()
	if !l.due(now, s) {
		return nil
	}
	out := line(s)
	for _, test := range []bool{false, true} {
		if now := apitext.Listed(l.results.of(s, test), "  "); now != "" && now != apitext.Listed(l.results.of(l.shown, test), "  ") {
			out += "\n  " + now
		}
	}
	l.last, l.shown = now, s
	_, err := fmt.Fprintln(l.w, out)
	return err
}

func (l *lines) due(now time.Time, s *api.JobStatus) bool {
	before := l.shown
	switch {
	case before == nil: // an extraction is worth a line once its speed is known
		return s.GetHasTrainLoss() || s.GetReason() != "" || s.GetExtraction() != nil && s.GetSecondsLeft() > 0
	case s.GetPhase().Ended() && !before.GetPhase().Ended(), s.GetReason() != "" && s.GetReason() != before.GetReason():
		return true
	case s.GetHasTrainLoss() && !before.GetHasTrainLoss():
		return true
	case isNew(s.Test(), before.Test()), isNew(s.GetValidation(), before.GetValidation()):
		return true
	}
	return now.Sub(l.last) >= lineInterval && (s.GetStep() != before.GetStep() || runs.Extracting(s) != runs.Extracting(before))
}

// isNew reports whether an evaluation differs from the one before in its leading metric.
func isNew(s, before *api.Scores) bool {
	return s != nil && (before == nil || s.Gain(before, s.Leading()) != 0)
}

func (l *lines) Interrupt(print func()) { print() }

func (l *lines) Close() error { return nil }

// position writes the job's epoch and its step or round, and the stage of its last step if it has
// several.
func position(s *api.JobStatus) string {
	r, _ := job.ParseRecipe([]byte(s.GetRecipe())) // another release's has neither rounds nor stages here
	unit := "step"
	if r.Local() {
		unit = "round"
	}
	out := fmt.Sprintf("epoch %s  %s %s", text.Of(s.GetEpoch(), s.GetEpochs()), unit, text.Of(s.GetStep(), s.GetSteps()))
	if len(r.Stages) > 1 {
		out += "  stage " + text.Of(uint32(r.StageAt(max(0, int(s.GetStep())-1)).Index+1), uint32(len(r.Stages)))
	}
	return out
}

// line writes how far the training is.
func line(s *api.JobStatus) string {
	out := position(s)
	out += text.If(s.GetHasTrainLoss(), "  loss "+apitext.TrainLoss(s))
	if t := text.Rate(s.GetImagesPerSecond()); t != "" {
		out += "  " + t + " images/s"
	}
	out += text.If(runs.Left(s) != "", "  "+runs.Left(s)+" left")
	out += text.If(s.GetPhase() != api.Phase_PHASE_RUNNING, "  "+s.GetPhase().Name())
	out += text.If(s.GetExtraction() != nil, "  ("+runs.Extracting(s)+")")
	out += text.If(s.GetReason() != "", "  ("+printable.Text(s.GetReason())+")")
	return out
}

// results writes a job's last evaluations. It reads the job file once.
type results struct {
	jobFile  string
	deciding []string
}

// of returns the figures of the last evaluation of the test examples, or else of the validation
// examples. The first one's words begin with the split.
func (r *results) of(s *api.JobStatus, test bool) [][2]string {
	if s.GetJobFile() != r.jobFile {
		r.jobFile, r.deciding = s.GetJobFile(), runs.DecidingMetrics(s.GetJobFile())
	}
	split, scores, hasTop5 := "validation", s.GetValidation(), s.GetHasValidationTop5()
	if test {
		split, scores, hasTop5 = "test", s.Test(), s.GetHasTestTop5()
	}
	figures := apitext.Results(scores, apitext.Shown(r.deciding, scores), hasTop5)
	figures[0][0] = split + " " + figures[0][0]
	return figures
}
