package protocol

import (
	"fmt"
	"time"

	"convoy/api"
)

// This file interprets what workers report about downloading data and
// extracting frozen-layer features. The job's status shows it, and the
// detection of stragglers and crash loops counts feature extraction as
// progress.

// FeatureExtractionProgress returns the progress of the pass in which workers compute and
// cache the features of frozen layers or a teacher's logits. It returns nil if
// no step waits for such a pass.
func (m *Machine) FeatureExtractionProgress() (mostAdvanced *api.Extraction) {
	for _, w := range m.workers {
		x := w.Heartbeat.Extraction
		worksOnJob := w.Job == m.job.ID && !w.declaredFailed
		isExtracting := x != nil && x.Done < x.Total
		if m.leader == nil || !worksOnJob || !isExtracting {
			continue
		}
		if mostAdvanced == nil || isFeatureExtractionAhead(x, mostAdvanced) {
			mostAdvanced = x
		}
	}
	return mostAdvanced
}

// isFeatureExtractionAhead reports whether the feature extraction x has got further
// than another one for the same step. The pass for a teacher's logits runs
// before the pass for frozen features. Either argument may be nil.
func isFeatureExtractionAhead(x, other *api.Extraction) bool {
	if x == nil || other == nil || x.Teacher == other.Teacher {
		return x.GetDone() > other.GetDone()
	}
	return other.Teacher
}

// featureExtractionAdvanced reports whether a worker's feature extraction has made
// progress between two of its heartbeats.
func featureExtractionAdvanced(before, now *api.Hello) bool {
	return before.Extraction.GetDone() != now.Extraction.GetDone()
}

// dataWaitReason returns a status text that names a worker that has waited for
// its training examples for a second or more, or "" if there is none.
func (s *scheduler) dataWaitReason() string {
	for id := range sortedKeys(s.workers) {
		w := s.workers[id]
		l := w.Heartbeat.Loading
		worksOnJob := w.Job == s.job.ID && !w.declaredFailed
		if !worksOnJob || time.Duration(l.GetWaitingNanos()) < time.Second || !s.owesPlannedBlock(id) {
			continue
		}
		if l.Trouble != "" {
			return fmt.Sprintf("waiting for data: no coordinator gives %s its examples: %s", id, l.Trouble)
		}
		return fmt.Sprintf("waiting for data: %s is downloading its examples", id)
	}
	return ""
}

// datasetDownloadNote returns a suffix for the job's status that names a worker that
// must download the whole data set before it can start, or "" if there is none.
func (s *scheduler) datasetDownloadNote() string {
	for id := range sortedKeys(s.workers) {
		if s.workers[id].Heartbeat.Loading.GetOfBytes() > 0 {
			return fmt.Sprintf("; %s is downloading the data set", id)
		}
	}
	return ""
}
