package setfacts

import (
	"context"

	"convoy/api"
	"convoy/data/core"
)

// ForJob is Of with the facts that need the set's labels and file names. If those cannot be read it leaves
// them out, because the job does not depend on them.
func ForJob(ctx context.Context, set *core.Set) *api.Copies {
	if set == nil {
		return nil
	}
	facts := Of(set)
	if sizes, _ := core.ClassSizes(ctx, set); sizes != nil {
		facts.Classes = api.NewClassSizes(sizes[core.Train], sizes[core.Val], sizes[core.Test])
	}
	groups, _ := core.GroupsOf(set)
	for name, split := range map[string]*api.Holdout{core.Val: facts.ValidationSplit, core.Test: facts.TestSplit} {
		split.Groups = api.NewGroups(groups.Sizes(name, set.Manifest.Len(name)), groups.Suspected)
		split.Relabelled = uint32(core.Relabelled(set, name))
	}
	if facts.Folds != nil {
		facts.Folds.Relabelled = uint32(core.Relabelled(set, core.Train))
	}
	return facts
}
