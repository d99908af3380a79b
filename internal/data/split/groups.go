package split

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"convoy/internal/data/dataset"
	"convoy/internal/job/reading"
	"convoy/internal/lists"
	"convoy/internal/notice"
	"convoy/internal/text"
	"convoy/internal/text/printable"
	"convoy/job"
)

// A Grouping says which images belong together, such as those of one patient.
type Grouping struct {
	Column  string `json:"column,omitempty"`
	Pattern string `json:"pattern,omitempty"` // if there is no column
	// Given groups stay in one split. The others only look like groups, and cause warnings: see Adopt.
	Given bool `json:"given"`
	// Detected marks Given groups that no flag has named: a column or the paths look like them.
	Detected bool `json:"detected,omitempty"`
	// Repeats marks patients of DICOM files who are not Given, although some have several images.
	Repeats bool `json:"repeats,omitempty"`
	// Of returns the group of one of formats.Examples.Files, "" if it has none.
	Of func(file string) string `json:"-"`
	// OfOther is as in dataset.Attribute.
	OfOther func(dataset.Other) (string, bool) `json:"-"`
}

// Flag returns the flag that gives g, for a shell.
func (g Grouping) Flag() string {
	return reading.Reading{Table: job.Table{GroupColumn: g.Column}, Layout: job.Layout{GroupPattern: g.Pattern}}.String()
}

// Named reports whether a flag, a table's rows or the DICOM headers name the groups.
func (g Grouping) Named() bool { return g.Given && !g.Detected }

// Source says for people where the groups come from.
func (g Grouping) Source() string {
	switch {
	case g.Column == dataset.Patients:
		return "the DICOM headers"
	case g.Column == dataset.Rows:
		return "the rows of the table"
	case g.Column != "":
		return "the column " + printable.Text(g.Column)
	}
	return "the paths"
}

// noGroups is the remedy for groups that were detected wrongly.
const noGroups = "`--group-column none` says that there are no groups"

// Single reports whether g has the patients of DICOM files, of whom each has one image.
func (g Grouping) Single() bool { return g.Column == dataset.Patients && !g.Given && !g.Repeats }

// First returns for each file the index of the first one in its group.
func (g Grouping) First(files []string) []int32 {
	first, seen := make([]int32, len(files)), map[string]int32{}
	for i, file := range files {
		group := g.Of(file)
		if _, found := seen[group]; !found || group == "" {
			seen[group] = int32(i)
		}
		first[i] = seen[group]
	}
	return first
}

// AllFiles returns the paths of all splits, or nil unless all examples have one.
func AllFiles(set dataset.Set) []string {
	if files := slices.Concat(set.Train.Files, set.Val.Files, set.Test.Files); len(files) == set.Counts().All() {
		return files
	}
	return nil
}

// GroupingsOf returns the groups that a column and a pattern name, or else the patients of DICOM
// files, or those that the set seems to have. It adds notes to the set.
func GroupingsOf(set *dataset.Set, column, pattern string, rules job.DataRules) ([]Grouping, error) {
	if column == "" && pattern == "" {
		found := withCases(set, unnamed(set))
		if rules.First() {
			return found, nil
		}
		files := AllFiles(*set)
		found = withoutStorage(found, files)
		adopted, notes := Adopt(append(found, fewPatients(*set, found)...), files)
		set.Notes.Add(notes...)
		return adopted, nil
	}
	columns := lists.Map(set.Attributes, func(a dataset.Attribute) Grouping { return Grouping{Column: a.Name, Of: a.Of, OfOther: a.OfOther} })
	given, notes, err := Given(AllFiles(*set), columns, column, pattern)
	set.Notes.Add(notes...)
	return given, err
}

// Adopt returns the groupings with the suspected ones Given, and a note for each. It passes over one that crosses
// those before it so much that most images would form one unit, as the operators of a clinic cross its patients.
func Adopt(groupings []Grouping, files []string) (adopted []Grouping, notes notice.List) {
	if len(groupings) == 0 {
		return nil, nil
	}
	adopted, first := slices.Clone(groupings), Unjoined(len(files))
	JoinGroups(first, adopted, files)
	largest := func(first []int32) int { return slices.Max(sizesOf(first)) }
	for k, g := range adopted {
		if g.Given || g.Single() {
			continue
		}
		own, joined := g.First(files), slices.Clone(first)
		Connect(joined, own)
		if n := largest(joined); 2*n > len(files) && n > max(largest(own), largest(first)) {
			continue
		}
		adopted[k].Given, adopted[k].Detected = true, true
		if distinct(joined) < distinct(first) {
			notes.Add(adopted[k].note(files, own))
		}
		first = joined
	}
	return adopted, notes
}

// note tells of detected groups. first is their First.
func (g Grouping) note(files []string, first []int32) notice.Notice {
	example := ""
	if part, err := reading.Pattern("", g.Pattern); g.Pattern != "" && err == nil { // not Of, which gives numbers in an imported set
		file := files[slices.IndexFunc(sizesOf(first), func(size int) bool { return size > 1 })]
		example = printable.Text(fmt.Sprintf(", such as %s in %s", part(file), file))
	}
	return notice.Notef("detected_groups", "by %s, the %d images are of %d groups%s, and none is divided when a split is set aside", g.Source(), len(files), distinct(first), example).
		Advise(noGroups)
}

// unnamed returns the patients if some have several images, and else the suspects before them.
func unnamed(set *dataset.Set) []Grouping {
	patients := lists.Find(set.Attributes, func(a dataset.Attribute) bool { return a.Name == dataset.Patients })
	if patients.Of == nil {
		return suspects(*set)
	}
	if patients.OnlyWarns {
		return suspectedPatients(*set, patients)
	}
	set.Notes.Add(patients.Note)
	g, files := Grouping{Column: patients.Name, Of: patients.Of, OfOther: patients.OfOther}, AllFiles(*set)
	switch g.Given = distinct(g.First(files)) < len(files); {
	case g.Given:
		return []Grouping{g}
	case g.OfOther != nil: // unlabelled images may be of the same patients
		return append(suspects(*set), g)
	}
	return suspects(*set)
}

// suspectedPatients is unnamed for patients that must not change the splits.
func suspectedPatients(set dataset.Set, patients dataset.Attribute) []Grouping {
	g, files := Grouping{Column: patients.Name, Repeats: true, Of: patients.Of}, AllFiles(set)
	if distinct(g.First(files)) == len(files) {
		return suspects(set)
	}
	return []Grouping{g}
}

// withCases adds the rows of a table that label several images each. It keeps the suspects that join such cases.
func withCases(set *dataset.Set, others []Grouping) []Grouping {
	a := lists.Find(set.Attributes, func(a dataset.Attribute) bool { return a.Cases })
	if !a.Cases {
		return others
	}
	g, files := Grouping{Column: a.Name, Given: true, Of: a.Of, OfOther: a.OfOther}, AllFiles(*set)
	first := g.First(files)
	if distinct(first) == len(files) {
		return others
	}
	set.Notes.Add(notice.Notef("cases", "by the table of labels, the %d images are of %d cases, and none is divided when a split is set aside", len(files), distinct(first)).
		Advise("--group-column none allows that"))
	return append([]Grouping{g}, lists.Where(others, func(other Grouping) bool {
		joined := slices.Clone(first)
		Connect(joined, other.First(files))
		return other.Column == dataset.Patients || distinct(joined) < distinct(first)
	})...)
}

// NoteGroupsOfOne names the note of Given that no two images share a group.
const NoteGroupsOfOne = "groups_of_one"

// ErrNoColumn is the error of Given for a column that is not among the known ones.
var ErrNoColumn = errors.New("the labels do not come from a table with this column")

// Given returns the groups that a column and a pattern name, of which each may be empty.
func Given(files []string, known []Grouping, column, pattern string) (given []Grouping, notes notice.List, err error) {
	if column != "" && column != job.TableNone {
		found := lists.Find(known, func(g Grouping) bool { return g.Column == column })
		given = append(given, Grouping{Column: column, Given: true, Of: found.Of, OfOther: found.OfOther})
	}
	if pattern != "" {
		of, err := reading.Pattern("--group-pattern", pattern)
		if err != nil {
			return nil, nil, err
		}
		given = append(given, Grouping{Pattern: pattern, Given: true, Of: of})
	}
	for _, g := range given {
		if len(files) == 0 {
			return nil, nil, fmt.Errorf("%s: groups need the images' file names, which are not known here: leave it out, or name a folder of images", g.Flag())
		} else if g.Of == nil {
			return nil, nil, fmt.Errorf("%s: %w: name the table with --labels, or take groups from file names with --group-pattern", g.Flag(), ErrNoColumn)
		}
		flag := cmp.Or(text.If(g.Pattern != "", "--group-pattern"), g.Flag()) // notes show an example instead of the pattern
		without := slices.DeleteFunc(slices.Clone(files), func(file string) bool { return g.Of(file) != "" })
		switch first := g.First(files); {
		case len(without) == len(files):
			return nil, nil, fmt.Errorf("%s finds no group for any image, such as %s: correct it, or leave it out", g.Flag(), printable.Text(files[0]))
		case len(without) > 0:
			notes = append(notes, notice.Notef("images_without_group", "%s finds no group for %d of %d images, such as %s: each is a group of its own", flag, len(without), len(files), printable.Text(without[0])))
		case distinct(first) == len(files):
			notes = append(notes, notice.Notef(NoteGroupsOfOne, "%s puts each image in a group of its own, such as %.40q", flag, g.Of(files[0])))
		}
	}
	return given, notes, nil
}

// distinct counts the groups in a result of First.
func distinct(first []int32) (n int) {
	for i, f := range first {
		if int(f) == i {
			n++
		}
	}
	return n
}
