package resolve

import (
	"cmp"
	"fmt"
	"strings"

	"convoy/data/core"
	"convoy/internal/notice"
	"convoy/job"
)

// PlanNotes says what plan_for changes in f, and how many machines pay. f is not resolved yet.
// It returns nothing for a job without a plan, or one that Job rejects.
func PlanNotes(f job.File, m core.Manifest) notice.List {
	if !wantsPlan(f) {
		return nil
	}
	usual, best, err := plan(f, m)
	if err != nil {
		return nil
	}
	keys := changed(usual.file, best.file)
	changes := notice.Notef("plan_changes", "plan_for %d changes %s", f.PlanFor, cmp.Or(strings.Join(keys, ", "), "nothing"))
	if f.PlanFor == 1 {
		return notice.List{changes}
	}
	machines := best.paying(f.PlanFor)
	gain := fmt.Sprintf("%d machines are about %.1f times as fast as one without a plan", machines, usual.seconds(1)/best.seconds(machines))
	switch limit := usual.limit(best); {
	case machines == 1:
		gain = "a second machine does not pay: " + limit + "; train on one"
	case 4*machines <= 3*f.PlanFor:
		gain += ", and more do not pay: " + limit
	}
	estimate := notice.Notef("plan_estimate", "estimated for machines with %d cores and links of 1 Gbit/s, %s", planCores, gain)
	if keys == nil {
		changes.Text += "; " + estimate.Text
		return notice.List{changes}
	}
	return notice.List{changes, estimate}
}

// changed describes the values in which two jobs differ.
func changed(usual, planned job.File) (all []string) {
	was := usual.Values()
	for i, v := range planned.Values() {
		switch {
		case v.Value == was[i].Value:
		case v.Key == "stages": // too long for a note
			all = append(all, v.Key)
		default:
			all = append(all, fmt.Sprintf("%s (%s → %s)", v.Key, was[i].Value, v.Value))
		}
	}
	return all
}

// paying returns the fewest machines that are about as fast as a number of them.
func (c candidate) paying(most int) int {
	machines := 1
	for c.seconds(machines) > worthwhile*c.seconds(most) {
		machines++
	}
	return machines
}

// limit says why the plan for the usual job c has no larger batch than best.
func (c candidate) limit(best candidate) string {
	switch reason := c.keepsBatch(); {
	case reason != "":
		return "they need a larger batch, but " + reason
	case c.bears(2 * best.file.Batch):
		return "exchanging gradients would take the time that they save"
	case c.file.Gives("epochs"):
		return fmt.Sprintf("%d examples and %d epochs are too few for a larger batch", c.recipe.Data.Train, c.file.Epochs)
	}
	return fmt.Sprintf("%d examples are too few for a larger batch", c.recipe.Data.Train)
}
