package migrate

import "regexp"

// The wording of these sentences is frozen with the releases that wrote them.
var (
	endSentence = regexp.MustCompile(`(?s)^(finished|failed|ended|cancelled) after \d+ (?:committed )?steps(?:: state \w+$|: |$)(.*)`)
	endPhases   = map[string]string{
		"finished": "PHASE_FINISHED", "failed": "PHASE_FAILED",
		"ended": "PHASE_SUSPECT", "cancelled": "PHASE_CANCELLED",
	}
)

// Ending returns the fields of an api.Ending for the text of an event that has none. phase is the name of an
// api.Phase, or "" if the job does not end with this event.
func Ending(text string) (phase, reason string) {
	end := endSentence.FindStringSubmatch(text)
	if end == nil {
		return "", ""
	}
	return endPhases[end[1]], end[2]
}
