package progress

import (
	"time"

	"convoy/api"
	"convoy/cmd/internal/cli"
	"convoy/internal/runs"
)

// sendEvery is the least time between two events of one kind. A notebook redraws for each.
const sendEvery = 250 * time.Millisecond

// events sends a job's statuses to a parent that draws them.
type events struct {
	sent *api.JobStatus
	at   time.Time
	work runs.WorkMeter
}

// status is the event of a job.
type status struct {
	runs.StatusJSON
	WorkDone float64 `json:"work_done"` // the value of the progress bar, from 0 to 1
}

func (e *events) Show(s *api.JobStatus) error {
	if time.Since(e.at) >= sendEvery || s.GetPhase() != e.sent.GetPhase() || s.GetReason() != e.sent.GetReason() {
		e.sent, e.at = s, time.Now()
		cli.SendToParent("status", status{runs.StatusOf(s), e.work.Done(s)})
	}
	return nil
}

func (*events) Interrupt(print func()) { print() }
func (*events) Close() error           { return nil }

// count is the event of a Meter.
type count struct {
	Text  string `json:"text"`
	Done  int64  `json:"done"`
	Total int64  `json:"total"` // 0 if it is unknown
}
