package setfacts

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"convoy/api"
	"convoy/internal/data/core"
	"convoy/internal/job/card"
	"convoy/internal/target"
)

// ForJob is Of with the facts that need the set's labels and file names. If those cannot be read it leaves
// them out, because the job does not depend on them. dir has the set's original files, and may be "".
func ForJob(ctx context.Context, set *core.Set, dir string) *api.Copies {
	if set == nil {
		return nil
	}
	m, facts := set.Manifest, WithTwoClasses(Of(set), set.Manifest)
	facts.Downscaled = set.Downscaled()
	sizes, _ := core.ClassSizes(ctx, set)
	if sizes != nil {
		facts.Classes = api.NewClassSizes(sizes[core.Train], sizes[core.Val], sizes[core.Test])
	}
	groups, _ := core.GroupsOf(set)
	for name, split := range map[string]*api.Holdout{core.Val: facts.ValidationSplit, core.Test: facts.TestSplit} {
		split.Groups = api.NewGroups(groups.Sizes(name, m.Len(name)), groups.Suspected)
		split.Relabelled = uint32(core.Relabelled(set, name))
		if split.Groups != nil && sizes != nil && card.Binary(m.Kind(), m.Classes) {
			split.Groups.EffectiveByClass = effectiveByClass(ctx, set, name, groups)
		}
	}
	if facts.Folds != nil {
		facts.Folds.Relabelled = uint32(core.Relabelled(set, core.Train))
	}
	// ClassSizes declines to read labels that are costly, and all those of a regression. Those are cheap unless
	// the set is an imported one.
	if cheapNumbers := !m.Kind().Has(target.Classes) && set.Place == "" && set.Train != nil; sizes != nil || cheapNumbers {
		facts.TestDigests, facts.FoldDigests = ExampleDigests(ctx, set, dir)
	}
	return facts
}

// maxNamesBytes bounds Copies.TwoClasses, because coordinators limit the size of the whole message.
const maxNamesBytes = 512

// WithTwoClasses adds the names of a set's classes to facts, which may be nil, if the set has two.
func WithTwoClasses(facts *api.Copies, m core.Manifest) *api.Copies {
	if !card.Binary(m.Kind(), m.Classes) {
		return facts
	}
	if names := m.NamesOfClasses(); len(names[0])+len(names[1]) <= maxNamesBytes {
		facts = cmp.Or(facts, &api.Copies{})
		facts.TwoClasses = names
	}
	return facts
}

// effectiveByClass returns Groups.EffectiveByClass for a split of a set with two classes, or nil.
func effectiveByClass(ctx context.Context, set *core.Set, split string, groups core.Groups) (effective []float64) {
	labels, err := set.Labels(ctx, split)
	if err != nil {
		return nil
	}
	for class := range int32(2) {
		sizes := map[int]int{}
		for i, label := range labels {
			if label == class {
				sizes[groups.Of(split, i)]++
			}
		}
		if g := api.NewGroups(slices.Collect(maps.Values(sizes)), groups.Suspected); g != nil {
			effective = append(effective, g.Effective)
		} else {
			effective = append(effective, float64(len(sizes)))
		}
	}
	return effective
}
