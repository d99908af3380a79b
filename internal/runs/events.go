package runs

import (
	"bytes"
	"os"
	"regexp"

	"google.golang.org/protobuf/encoding/protojson"

	"convoy/api"
	"convoy/internal/runs/rundir"
)

// events returns the job's log. It is empty if there is none.
func (r *folder) events() (events []*api.LogLine) {
	if r.job == "" {
		return nil
	}
	content, _ := os.ReadFile(rundir.Events(r.job))
	for line := range bytes.Lines(content) {
		event := &api.LogLine{}
		if (protojson.UnmarshalOptions{DiscardUnknown: true}).Unmarshal(line, event) == nil { // a crash may have cut one off
			events = append(events, event)
		}
	}
	return events
}

// In format versions 1 and 2, the event with which a job ends is only a sentence. Its wording is
// frozen with these versions.
var (
	storedEnd    = regexp.MustCompile(`(?s)^(finished|failed|ended|cancelled) after \d+ (?:committed )?steps(?:: state \w+$|: |$)(.*)`)
	storedPhases = map[string]api.Phase{
		"finished": api.Phase_PHASE_FINISHED, "failed": api.Phase_PHASE_FAILED,
		"ended": api.Phase_PHASE_SUSPECT, "cancelled": api.Phase_PHASE_CANCELLED,
	}
)

// endingOf returns nil unless a job ends with this event.
func endingOf(event *api.LogLine) *api.Ending {
	if end := storedEnd.FindStringSubmatch(event.Text); event.Ending == nil && end != nil {
		return &api.Ending{Phase: storedPhases[end[1]], Reason: end[2]}
	}
	return event.Ending
}
