package prepare

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"convoy/api"
	"convoy/internal/apitext"
	"convoy/internal/data/core"
	"convoy/internal/lists"
	"convoy/job"
)

// A cluster stores a data set once for each way in which jobs have divided it. This file tells those entries from
// the versions of a set, whose images or labels differ, and chooses the entry that a job file means.

// leastDigits is the length of the shortest start of a digest that names a set, as in `data delete`.
const leastDigits = 8

// A SetLister lists what a cluster stores, as a client.Client does.
type SetLister interface {
	Usage(context.Context, *api.UsageRequest) (*api.UsageResponse, error)
}

// HeldSets are the data sets of a cluster, sorted by name and then from the newest.
type HeldSets []*api.SetUsage

// ListHeldSets returns all data sets of a cluster.
func ListHeldSets(ctx context.Context, from SetLister) (HeldSets, error) {
	var all []*api.SetUsage
	for request := (&api.UsageRequest{Sets: true}); ; {
		page, err := from.Usage(ctx, request)
		all = append(all, lists.Where(page.GetSets(), func(s *api.SetUsage) bool { return s.Name != "" && !s.IsBlob() })...)
		request.Offset += uint32(len(page.GetSets()))
		if len(page.GetSets()) == 0 || request.Offset >= page.GetCount() {
			return apitext.SortSetsByNameThenNewest(all), err
		}
	}
}

// Meant returns the sets that a job's data keys can mean. There are several only if the name has several versions. It
// returns other users' sets only if the caller has none of that name.
func (all HeldSets) Meant(d job.Source) HeldSets {
	name := normalName(d.Name)
	named := lists.Where(all, func(s *api.SetUsage) bool {
		return s.Name == name || len(name) >= leastDigits && strings.HasPrefix(s.Manifest, name)
	})
	named = preferring(named, func(s *api.SetUsage) bool { return !s.Unreadable })
	named = preferring(named, func(s *api.SetUsage) bool { return s.Unlabelled == 0 }) // a student's job adds the others
	return lists.Where(named, func(s *api.SetUsage) bool {
		divisions := HeldSets(named).divisionsOf(s)
		return len(divisions) == 1 || s == divisions.closestTo(d)
	})
}

// Like returns the entry that suits a job's data keys best among those with the images of the entry with a manifest.
// It returns nil if the cluster has no such entry.
func (all HeldSets) Like(manifest string, d job.Source) *api.SetUsage {
	own := lists.Find(all, func(s *api.SetUsage) bool { return s.Manifest == manifest })
	if own == nil || isDividedAs(own, d) {
		return own
	}
	return HeldSets(lists.Where(all, func(s *api.SetUsage) bool { return s.Unreadable == own.Unreadable })).divisionsOf(own).closestTo(d)
}

// Offered returns one entry for each version of each data set that the caller has uploaded or may read.
func (all HeldSets) Offered() (offered HeldSets) {
	for i, s := range all {
		isNewName := i == 0 || all[i-1].Name != s.Name
		if isNewName && !s.FoldCopy && !isDividedDigits(s.Name) {
			offered = append(offered, all.Meant(job.Source{Name: s.Name})...)
		}
	}
	return lists.Where(offered, func(s *api.SetUsage) bool { return !s.Unreadable })
}

func isDividedDigits(name string) bool {
	return name == core.DigitsWithVal || name == core.DigitsInFolds
}

// preferring returns the sets that are good, or all if none is.
func preferring(sets []*api.SetUsage, isGood func(*api.SetUsage) bool) []*api.SetUsage {
	if good := lists.Where(sets, isGood); len(good) > 0 {
		return good
	}
	return sets
}

// divisionsOf returns s, and the entries that have its images and labels in other splits.
func (all HeldSets) divisionsOf(s *api.SetUsage) HeldSets {
	return lists.Where(all, func(other *api.SetUsage) bool { return other == s || s.Version != "" && other.Version == s.Version })
}

// closestTo returns the division of one data set from which a job gets its splits most directly. Among equals it takes
// the newest.
func (all HeldSets) closestTo(d job.Source) *api.SetUsage {
	distance := func(s *api.SetUsage) int {
		return slices.Index([]bool{
			d.Folds > 0 && isDividedAs(s, d),
			d.Folds > 0 && d.Validation <= 0 && s.TestExamples == 0, // as from a folder, all images are then in the folds
			s.Folds == 0 && s.ValidationShare == 0,
			isDividedAs(s, d),
			s.TestExamples > 0,
			true,
		}, true)
	}
	return slices.MinFunc(all, func(a, b *api.SetUsage) int { return cmp.Compare(distance(a), distance(b)) })
}

// isDividedAs reports whether a set is stored with the folds and the validation split that a job's data keys name.
func isDividedAs(s *api.SetUsage, d job.Source) bool {
	return int(s.Folds) == d.Folds && job.Validation(s.ValidationShare) == max(d.Validation, 0)
}
