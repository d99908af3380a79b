package protocol

import (
	"fmt"
	"time"

	"convoy/api"
)

// This file has what the leader knows of its workers' data and features. Only the detection of
// stragglers and of jobs that kill workers reads it: to them an extraction is progress.

// Extraction returns the progress of the pass for frozen features that a step waits for, or nil.
func (m *Machine) Extraction() (furthest *api.Extraction) {
	for _, w := range m.workers {
		x := w.Heartbeat.Extraction
		if m.lead == nil || w.Job != m.job.ID || w.gone || x == nil || x.Done >= x.Total {
			continue
		}
		if furthest == nil || further(x, furthest) {
			furthest = x
		}
	}
	return furthest
}

// further reports whether an extraction is beyond another one of the same step. A teacher's pass comes
// first. Both may be nil.
func further(x, than *api.Extraction) bool {
	if x == nil || than == nil || x.Teacher == than.Teacher {
		return x.GetDone() > than.GetDone()
	}
	return than.Teacher
}

// extracts reports whether an extraction has advanced between two hellos of a worker.
func extracts(before, now *api.Hello) bool {
	return before.Extraction.GetDone() != now.Extraction.GetDone()
}

// waitingForData names a worker that has waited for its examples for long, or returns "".
func (s *scheduler) waitingForData() string {
	for id := range sorted(s.workers) {
		w := s.workers[id]
		l := w.Heartbeat.Loading
		if w.Job != s.job.ID || w.gone || time.Duration(l.GetWaitingNanos()) < time.Second || !s.owesBlock(id) {
			continue
		}
		if l.Trouble != "" {
			return fmt.Sprintf("waiting for data: no coordinator gives %s its examples: %s", id, l.Trouble)
		}
		return fmt.Sprintf("waiting for data: %s is downloading its examples", id)
	}
	return ""
}

// downloading names a worker that downloads the whole data set before it can begin, or returns "".
func (s *scheduler) downloading() string {
	for id := range sorted(s.workers) {
		if s.workers[id].Heartbeat.Loading.GetOfBytes() > 0 {
			return fmt.Sprintf("; %s is downloading the data set", id)
		}
	}
	return ""
}
