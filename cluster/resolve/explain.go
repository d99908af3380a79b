package resolve

import (
	"cmp"
	"fmt"

	"convoy/internal/jobfacts"
	"convoy/internal/notice"
	"convoy/internal/text"
	"convoy/internal/transform"
	"convoy/job"
)

// DefaultsNotes says which defaults the typed keys of a complete job have changed, and has the cautions about its
// last batch.
func (r Resolution) DefaultsNotes() notice.List {
	return append(r.File.Explain(!r.InSweep), r.Recipe.Cautions(r.Net.Layout())...)
}

// PlanNotes says what plan_for has changed in a complete job, and how many machines pay. It returns nothing
// for a job without a plan.
func (r Resolution) PlanNotes() notice.List {
	if r.plan == nil {
		return nil
	}
	f, usual, best := r.File, r.plan.usual, r.plan.best
	keys := changed(usual.file, best.file)
	changes := notice.Notef("plan_changes", "plan_for %d changes %s", f.PlanFor, cmp.Or(jobfacts.Describe(keys, !r.InSweep), "nothing"))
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

// changed returns the values in which two jobs differ.
func changed(usual, planned job.File) (all []jobfacts.Change) {
	was := usual.Values()
	for i, v := range planned.Values() {
		if v.Value != was[i].Value {
			all = append(all, jobfacts.Change{Key: v.Key, From: was[i].Value, To: v.Value})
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

// EffortNotes names the main choices of the effort of a complete job. It returns nothing for a job without one.
func (r Resolution) EffortNotes() notice.List {
	f := r.File
	if f.Effort == 0 {
		return nil
	}
	what := text.NumberOf(f.Epochs, "epoch")
	if f.Origin("model.layers") == job.OriginEffort {
		height, width := f.Input.Size(r.Recipe.Data)
		what += fmt.Sprintf(" of a fast network on %d×%d pixels", height, width)
	}
	switch s := r.Facts.Symmetry; {
	case f.Gives("augment.flip"), f.Gives(transform.Key):
	case r.Facts.WeightsUnmirrored:
		what += "; images are not mirrored, as in the training of the weights"
	case s == nil:
	case s.Symmetric:
		what += "; images are also mirrored (if left and right matter, add `--set augment.flip=false`)"
	case s.Directed == "":
		what += "; images are not mirrored, because they are too few to tell whether left and right matter"
	default:
		what += "; images are not mirrored, because left and right differ in " + s.Directed
	}
	if r.Facts.Choice != nil { // its effort may be lower than the one that the user has typed
		return notice.List{notice.Notef("effort", "the chosen recipe has %s", what)}
	}
	return notice.List{notice.Notef("effort", "effort %d: %s", f.Effort, what)}
}
