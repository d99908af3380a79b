package jobfacts

import (
	"fmt"
	"strings"

	"convoy/internal/lists"
)

// A Change is a key whose value differs between two resolutions of a job.
type Change struct{ Key, From, To string }

// Describe lists changes for a note, as in "batch (256 → 512), stages". The values of stages are always
// left out, because they are too long.
func Describe(changes []Change, withValues bool) string {
	return strings.Join(lists.Map(changes, func(c Change) string {
		if !withValues || c.Key == "stages" {
			return c.Key
		}
		return fmt.Sprintf("%s (%s → %s)", c.Key, c.From, c.To)
	}), ", ")
}
