package jobfacts

import (
	"convoy/internal/notice"
)

// A Trace records how job.Resolve has arrived at a job.
type Trace struct {
	// Decisions has the rules that have set a key or have a notice, in the order of the rules.
	Decisions []Decision
	// Needs is the pending fact at which the resolver has stopped, or 0 if it has applied all rules.
	Needs Need
	// InheritedGroup goes with NeedTrainable. It names the group of settings that the job has just taken from an
	// earlier run, and is the key under which job.Facts.Trainable must have the answer.
	InheritedGroup string
}

// A Decision is the part of one rule in a job.
type Decision struct {
	Rule   string
	Reason string
	// Keys are those whose default in the job is the one that this rule has chosen, and those that it has fitted
	// to a fact. A group such as augment stands for all of its keys.
	Keys []string
	// Notices tell the user about a choice that they might not expect.
	Notices notice.List
}

// Notices returns the notices of all decisions.
func (t Trace) Notices() (all notice.List) {
	for _, d := range t.Decisions {
		all = append(all, d.Notices...)
	}
	return all
}

// These name the notices of rules that concern a job's data set, and are told with its other notes.
const (
	Uncropped               = "uncropped"                 // a crop would change the targets
	DrawnValidation         = "drawn_validation"          // the job makes a choice that needs a validation split
	ValidationForThresholds = "validation_for_thresholds" // a multi-label job chooses its thresholds there
)
