package resolve

import (
	"cmp"
	"fmt"
	"slices"

	"convoy/internal/jobfacts"
	"convoy/internal/notice"
	"convoy/internal/text"
	"convoy/internal/transform"
	"convoy/job"
)

// DefaultsNotes returns notes for the user on the defaults that changed because of keys in the job file. It
// adds the note on low-rank gradients, and any cautions about the last batch of an epoch. The job must be
// completely resolved.
func (r Resolution) DefaultsNotes() notice.List {
	return slices.Concat(r.File.Explain(!r.InSweep), r.lowRankNotes(), r.Recipe.Cautions(r.Net.Layout()))
}

// PlanNotes returns notes for the user on the settings that plan_for has changed, and on how many hosts speed
// the job up. It returns nil if the job does not set plan_for.
func (r Resolution) PlanNotes() notice.List {
	if r.tuningResult == nil {
		return nil
	}
	f, baseline, best := r.File, r.tuningResult.baseline, r.tuningResult.fastest
	keys := changedSettings(baseline.jobFile, best.jobFile)
	changes := notice.Notef("plan_changes", "plan_for %d changes %s", f.PlanFor, cmp.Or(jobfacts.Describe(keys, !r.InSweep), "nothing"))
	if f.PlanFor == 1 {
		return notice.List{changes}
	}
	machines := best.minMachinesForNearBestSpeed(f.PlanFor)
	gain := fmt.Sprintf("%d machines are about %.1f times as fast as one without a plan", machines, baseline.totalSeconds(1)/best.totalSeconds(machines))
	switch limit := baseline.scalingLimitReason(best); {
	case machines == 1:
		gain = "a second machine does not pay: " + limit + "; train on one"
	case 4*machines <= 3*f.PlanFor:
		gain += ", and more do not pay: " + limit
	}
	estimate := notice.Notef("plan_estimate", "estimated for machines with %d cores and links of 1 Gbit/s, %s", assumedCoresPerMachine, gain)
	if keys == nil {
		changes.Text += "; " + estimate.Text
		return append(notice.List{changes}, r.lowRankSuggestion()...)
	}
	return append(notice.List{changes, estimate}, r.lowRankSuggestion()...)
}

// lowRankSuggestion returns a note if low-rank gradients would make the planned job much faster.
func (r Resolution) lowRankSuggestion() notice.List {
	speedup := r.tuningResult.unusedLowRankSpeedup
	if speedup < minSpeedupToSuggestLowRank {
		return nil
	}
	return notice.List{notice.Notef("plan_low_rank", "by the same estimate, adding `--low-rank %d` makes the job about %.1f times as fast on %d machines, but trains a different model",
		job.RecommendedLowRank, speedup, r.File.PlanFor)}
}

// changedSettings lists the keys whose values differ between two job files, with both values.
func changedSettings(baseline, planned job.File) (all []jobfacts.Change) {
	was := baseline.Values()
	for i, v := range planned.Values() {
		if v.Value != was[i].Value {
			all = append(all, jobfacts.Change{Key: v.Key, From: was[i].Value, To: v.Value})
		}
	}
	return all
}

// minMachinesForNearBestSpeed returns the smallest number of hosts on which the job is almost as fast as
// on maxMachines.
func (c tuningCandidate) minMachinesForNearBestSpeed(maxMachines int) int {
	machines := 1
	for c.totalSeconds(machines) > minWorthwhileSpeedup*c.totalSeconds(maxMachines) {
		machines++
	}
	return machines
}

// scalingLimitReason explains to the user why more hosts would not help: why the baseline job c was not given
// a larger batch than best has.
func (c tuningCandidate) scalingLimitReason(best tuningCandidate) string {
	switch reason := c.whyBatchSizeIsFixed(); {
	case reason != "":
		return "they need a larger batch, but " + reason
	case c.keepsAccuracyAtBatchSize(2 * best.jobFile.Batch):
		return "exchanging gradients would take the time that they save"
	case c.jobFile.Gives("epochs"):
		return fmt.Sprintf("%d examples and %d epochs are too few for a larger batch", c.recipe.Data.Train, c.jobFile.Epochs)
	}
	return fmt.Sprintf("%d examples are too few for a larger batch", c.recipe.Data.Train)
}

// EffortNotes returns a note for the user on the main settings that the job's effort level has chosen, such as
// the epochs and mirroring. It returns nil if the job sets no effort.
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
	if r.Facts.Choice != nil { // the automatic choice of the model may have lowered the effort that the user asked for
		return notice.List{notice.Notef("effort", "the chosen recipe has %s", what)}
	}
	return notice.List{notice.Notef("effort", "effort %d: %s", f.Effort, what)}
}
