// Package setfacts converts what a client knows about an open data set to the message that travels with
// a job. Coordinators store the message whole, so all releases keep fields that they do not know.
package setfacts

import (
	"encoding/json"
	"maps"
	"slices"

	"convoy/api"
	"convoy/internal/data/core"
	"convoy/internal/text/printable"
	"convoy/job"
)

// Of returns nil for nil.
func Of(set *core.Set) *api.Copies {
	if set == nil {
		return nil
	}
	l, m, spent := set.Leaks, set.Manifest, core.SpentClasses(set)
	facts := &api.Copies{
		Validation: uint32(set.Duplicates.Val), Test: uint32(set.Duplicates.Test),
		NearValidation: uint32(l.Near.Val), NearTest: uint32(l.Near.Test),
		GroupedValidation: uint32(l.Grouped.Val), GroupedTest: uint32(l.Grouped.Test),
		TrainedValidation: uint32(l.Trained.Val), TrainedTest: uint32(l.Trained.Test), Untraced: l.Untraced,
		TaughtValidation: uint32(l.Taught.Val), TaughtTest: uint32(l.Taught.Test), TeacherUntraced: l.TeacherUntraced,
		ValidationSplit: &api.Holdout{SetAside: m.ValAside != nil, SpentClasses: uint32(spent.Val)},
		TestSplit:       &api.Holdout{SetAside: m.Validation != nil, SpentClasses: uint32(spent.Test)},
		Files:           core.CodingOf(set).Text(),
		Account:         accountOf(set),
	}
	for _, out := range set.LeftOut {
		facts.LeftOut = append(facts.LeftOut, &api.LeftOut{Reason: out.Reason, Images: uint32(out.Images), Text: out.String()})
	}
	if f := l.Folds; f.Counted || f.Taught > 0 {
		facts.Folds = &api.FoldLeaks{
			Copies: uint32(f.Copies), Near: uint32(f.Near), Grouped: uint32(f.Grouped), GroupFlag: printable.Text(f.GroupFlag), Taught: uint32(f.Taught),
		}
	}
	if u := l.Unlabelled; u.Counted {
		facts.Unlabelled = &api.UnlabelledLeaks{Validation: uint32(u.Grouped.Val), Test: uint32(u.Grouped.Test), Folds: uint32(u.InFolds), Unknown: uint32(u.Unknown)}
	}
	return facts
}

func accountOf(set *core.Set) *api.Account {
	a, message := core.AccountOf(set), &api.Account{}
	for _, reason := range slices.Sorted(maps.Keys(a.LeftOut)) {
		message.LeftOut = append(message.LeftOut, &api.LeftOut{Reason: reason, Images: uint32(a.LeftOut[reason])})
	}
	if a.Update {
		message.Update = &api.NewImages{Images: uint32(a.New), Trained: uint32(a.NewTrained)}
	}
	return message
}

// RecipeOf returns the recipe in a job's status without checking it, because another release may have written it.
// It is zero if s is nil or has none.
func RecipeOf(s *api.JobStatus) (r job.Recipe) {
	if json.Unmarshal([]byte(s.GetRecipe()), &r) != nil {
		return job.Recipe{}
	}
	return r
}
