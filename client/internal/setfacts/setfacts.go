// Package setfacts converts what a client knows about an open data set to the message that travels with
// a job. Coordinators store the message without reading it, so all releases keep fields that they do not know.
package setfacts

import (
	"convoy/api"
	"convoy/data/core"
)

// Of returns nil for a set without leaks, and for nil.
func Of(set *core.Set) *api.Copies {
	if set == nil || set.Duplicates == (core.Duplicates{}) && set.Leaks == (core.Leaks{}) {
		return nil
	}
	l := set.Leaks
	return &api.Copies{
		Validation: uint32(set.Duplicates.Val), Test: uint32(set.Duplicates.Test),
		NearValidation: uint32(l.Near.Val), NearTest: uint32(l.Near.Test),
		GroupedValidation: uint32(l.Grouped.Val), GroupedTest: uint32(l.Grouped.Test),
		TrainedValidation: uint32(l.Trained.Val), TrainedTest: uint32(l.Trained.Test), Untraced: l.Untraced,
		TaughtValidation: uint32(l.Taught.Val), TaughtTest: uint32(l.Taught.Test), TeacherUntraced: l.TeacherUntraced,
	}
}
