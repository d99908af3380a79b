package progress

import (
	"fmt"
	"io"
	"time"

	"convoy/api"
	"convoy/internal/jobs/pace"
	"convoy/internal/text"
	"convoy/internal/text/printable"
	"convoy/job"
)

// lineInterval is the time between two lines if nothing special happens.
const lineInterval = 2 * time.Second

// lines prints one plain line an interval, and one at the first loss, at each new
// accuracy, at each new reason to wait, and at the end.
type lines struct {
	w     io.Writer
	now   func() time.Time
	pace  pace.Pace
	last  time.Time // of the last line
	shown *api.JobStatus
}

func (l *lines) Show(s *api.JobStatus) error {
	now := l.now()
	l.pace.See(now, s)
	if !l.due(now, s) {
		return nil
	}
	out := line(s, l.pace.Left(s))
	for _, results := range []func(*api.JobStatus) string{validationLine, testLine} {
		if now := results(s); now != "" && now != results(l.shown) {
			out += "\n" + now
		}
	}
	l.last, l.shown = now, s
	_, err := fmt.Fprintln(l.w, out)
	return err
}

func (l *lines) due(now time.Time, s *api.JobStatus) bool {
	before := l.shown
	switch {
	case before == nil:
		return s.GetHasTrainLoss() || s.GetReason() != ""
	case s.GetPhase().Ended() && !before.GetPhase().Ended(), s.GetReason() != "" && s.GetReason() != before.GetReason():
		return true
	case s.GetHasTrainLoss() && !before.GetHasTrainLoss():
		return true
	case s.GetHasTest() && (!before.GetHasTest() || s.GetTestAccuracy() != before.GetTestAccuracy()),
		s.GetValidation() != nil && text.ValidationAccuracy(s) != text.ValidationAccuracy(before):
		return true
	}
	return now.Sub(l.last) >= lineInterval && s.GetStep() != before.GetStep()
}

func (l *lines) Close() error { return nil }

// stage writes the stage of the job's last step, "" unless it has several.
func stage(s *api.JobStatus) string {
	r, err := job.ParseRecipe([]byte(s.GetRecipe()))
	if err != nil || len(r.Stages) < 2 {
		return ""
	}
	return "  stage " + text.Of(uint32(r.StageAt(max(0, int(s.GetStep())-1)).Index+1), uint32(len(r.Stages)))
}

// line writes how far the training is.
func line(s *api.JobStatus, left time.Duration) string {
	out := fmt.Sprintf("epoch %s  step %s", text.Of(s.GetEpoch(), s.GetEpochs()), text.Of(s.GetStep(), s.GetSteps())) + stage(s)
	out += text.If(s.GetHasTrainLoss(), "  loss "+text.TrainLoss(s))
	if t := text.Rate(s.GetImagesPerSecond()); t != "" {
		out += "  " + t + " images/s"
	}
	out += text.If(left > 0, "  "+text.Roughly(left)+" left")
	out += text.If(s.GetPhase() != api.Phase_PHASE_RUNNING, "  "+text.Phase(s.GetPhase()))
	out += text.If(s.GetReason() != "", "  ("+printable.Text(s.GetReason())+")")
	return out
}

func testLine(s *api.JobStatus) string {
	return resultsLine("test", text.TestLoss(s), text.Accuracy(s), text.Top5(s))
}

func validationLine(s *api.JobStatus) string {
	loss, accuracy, top5 := text.Validation(s)
	return resultsLine("validation", loss, accuracy, top5)
}

// resultsLine writes the results of the last evaluation of a split, "" if there is none.
func resultsLine(split, loss, accuracy, top5 string) string {
	return text.If(loss != "", "  "+split+" loss "+loss+"  accuracy "+accuracy+text.If(top5 != "", "  top-5 "+top5))
}
