package check

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"convoy/internal/data/dataset"
	"convoy/internal/data/split"
	"convoy/internal/job/reading"
	"convoy/internal/text/printable"
)

// Shared counts the held-out images whose group also has training images.
type Shared struct {
	split.Grouping
	Val, Test int
	of        dataset.Counts
	example   string // one of their paths
}

// MostShared returns the grouping that leaks most. files has the paths of all splits.
func MostShared(groupings []split.Grouping, files []string, n dataset.Counts) (most Shared) {
	for _, g := range groupings {
		s := Shared{Grouping: g, of: n}
		for at, first := range g.First(files) {
			if at < n.Train || int(first) >= n.Train {
				continue
			}
			s.example = cmp.Or(s.example, files[at])
			if at < n.Train+n.Val {
				s.Val++
			} else {
				s.Test++
			}
		}
		if s.Val+s.Test > most.Val+most.Test {
			most = s
		}
	}
	if most.Pattern != "" && !most.Named() { // the user has to copy it
		most.Pattern = reading.SimplestPattern(most.Pattern, files)
	}
	return most
}

// HeldOut writes numbers of validation and test images: "3 of 20 test images".
func HeldOut(val, test int, of dataset.Counts) string {
	var parts []string
	for _, split := range []string{dataset.Test, dataset.Val} {
		if n := (dataset.Counts{Val: val, Test: test}).Len(split); n > 0 {
			parts = append(parts, fmt.Sprintf("%d of %d %s images", n, of.Len(split), splitNouns[split]))
		}
	}
	return strings.Join(parts, " and ")
}

// Summary says what is shared.
func (s Shared) Summary() string {
	if s.Column == dataset.Patients {
		return "the DICOM headers show that training images share their patients with " + HeldOut(s.Val, s.Test, s.of)
	}
	what := "the column " + s.Column
	if s.Column == dataset.Rows {
		what = "the table of labels"
	}
	if part, err := reading.Pattern("", s.Pattern); err == nil { // not Of, which gives numbers in an imported set
		what = fmt.Sprintf("a part of the paths, such as %s in %s,", part(s.example), s.example)
	}
	verb := "seems to name"
	if s.Named() {
		verb = "names"
	}
	return printable.Text(fmt.Sprintf("%s %s groups, and training images share theirs with %s", what, verb, HeldOut(s.Val, s.Test, s.of)))
}

// Remedy says what to do. aside is whether a split that leaks was set aside, and is not the set's own.
func (s Shared) Remedy(aside bool) string {
	remedy := "the splits are the set's own, so move each group into one of them"
	if aside {
		remedy = "keep each group in one split with `" + s.Flag() + "`"
	} else if !s.Given {
		remedy += ", or merge them and add `" + s.Flag() + "`"
	}
	if !s.Named() {
		remedy += "; `--group-column none` says that there are no groups"
	}
	return remedy
}

// Groups returns the finding about groups in several splits, which may have no cases. If the set has
// no test examples, it tries the split that a job would make. aside is as for Shared.Remedy.
func Groups(ctx context.Context, set dataset.Set, groupings []split.Grouping, test split.Aside, aside bool) (Finding, error) {
	d, f := split.Divider{Files: set, IgnoreDuplicates: true, Groupings: groupings}, Finding{Kind: SharedGroups}
	if len(groupings) == 0 {
		return f, nil
	}
	tried := set.Test.Len() == 0
	if tried {
		if err := d.SetTestAside(ctx, test); err != nil {
			return f, err
		}
	}
	files := split.AllFiles(d.Files)
	s := MostShared(groupings, files, d.Files.Counts())
	if s.Of == nil {
		return f, nil
	}
	f.Serious, f.Summary, f.Remedy = s.Named(), s.Summary(), s.Remedy(aside || tried)
	if s.Given && aside {
		f.Remedy = "each job draws the split again: import the set again to avoid that"
	} else if s.Given {
		f.Remedy = "no figure of a job counts them; " + f.Remedy
	}
	if tried {
		f.Summary += ", once those are set aside"
	}
	if d.Untestable != nil {
		f.Serious, f.Summary, f.Remedy = true, "a job stops, because no group can be held out", d.Untestable.Error()
	}
	members := map[string][]int{}
	for at, file := range split.AllFiles(set) {
		members[s.Of(file)] = append(members[s.Of(file)], at)
	}
	for _, first := range slices.Compact(slices.Sorted(slices.Values(s.First(files)[s.of.Train:]))) {
		if group := s.Of(files[first]); int(first) < s.of.Train {
			f.Cases = append(f.Cases, Case{fmt.Sprintf("group %.40q", group), members[group]})
		}
	}
	return f, nil
}
