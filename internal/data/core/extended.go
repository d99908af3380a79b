package core

import (
	"context"
	"slices"

	"convoy/internal/data/split"
	"convoy/internal/formats/corrections"
)

// Extended is Divided for an update, whose set comes from After. The splits that were set aside keep the
// images that they had in earlier runs, and most new images train. It returns s if that is so already.
func Extended(ctx context.Context, s *Set, o Options) (*Set, error) {
	update := *s
	update.extends = true
	divided, err := update.Divided(ctx, o)
	if err != nil {
		return nil, err
	} else if divided == &update {
		return s, nil
	}
	divided.provenance.extended = true
	return divided, nil
}

// AfterExclusions returns a copy of a set that comes from After, in which the images that an earlier run's
// corrections have excluded are not new. corrected is that run's job.Source.Corrected.
func AfterExclusions(s *Set, corrected string) *Set {
	record, _ := corrections.ParseRecord(corrected) // a damaged one has excluded nothing
	if len(record) == 0 || s.roles == nil {
		return s
	}
	after := *s
	after.uncorrected = s.uncorrected.then(func(_ context.Context, u *Set) (*Set, error) { return AfterExclusions(u, corrected), nil })
	after.roles = map[string][]split.Role{}
	for name, roles := range s.roles {
		after.roles[name] = slices.Clone(roles)
		files, _ := s.Files(name) // corrections need these names
		for i, file := range files[:min(len(files), len(roles))] {
			if c, _ := record.Of(file); c.Exclude && roles[i] == split.Unused {
				after.roles[name][i] = split.Excluded
			}
		}
	}
	return &after
}

// A Supply counts the images among which the splits of a set can be chosen again.
type Supply struct {
	Wanted    int // the size of the splits that were set aside
	Untrained int // have not trained the weights
	New       int // of those, the ones that no earlier run has used
	HeldNew   int // of those, the ones that are set aside now
}

// SupplyOf counts the images of a set that comes from After.
func SupplyOf(s *Set) (n Supply) {
	for _, name := range s.Manifest.redrawable() {
		for i := range Labelled(s).Manifest.Len(name) {
			role := split.Unused
			if i < len(s.roles[name]) {
				role = s.roles[name][i]
			}
			n.add(role, name != Train)
		}
	}
	return n
}

func (n *Supply) add(role split.Role, held bool) {
	if held {
		n.Wanted++
	}
	if role != split.Trained && role != split.Related {
		n.Untrained++
	}
	if role == split.Unused {
		n.New++
	}
	if role == split.Unused && held {
		n.HeldNew++
	}
}

// redrawable names the training split, and those that were set aside from it.
func (m Manifest) redrawable() []string {
	names := []string{Train}
	if m.ValAside != nil {
		names = append(names, Val)
	}
	if m.Validation != nil {
		names = append(names, Test)
	}
	return names
}

// breaksUpdate reports whether a set with trained images has moved an image out of the split that held it
// out, or holds out half of the new ones.
func (s *Set) breaksUpdate() bool {
	if !slices.Contains(s.roles[Train], split.Trained) {
		return false
	}
	names := s.Manifest.redrawable()
	for own, role := range map[string]split.Role{Val: split.Validated, Test: split.Tested} {
		movedTo := func(name string) bool { return name != own && slices.Contains(s.roles[name], role) }
		if slices.Contains(names, own) && slices.ContainsFunc(names, movedTo) {
			return true
		}
	}
	n := SupplyOf(s)
	return n.HeldNew > 0 && 2*n.HeldNew >= n.New
}
