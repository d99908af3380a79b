package rules

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"

	"convoy/internal/data/dataset"
	"convoy/internal/data/sheet"
	"convoy/internal/formats/classnames"
	"convoy/internal/job/reading"
	"convoy/internal/lists"
	"convoy/internal/notice"
)

// This file tells of the tables that a reading does not use.

// unused returns the tables that s has not read.
func (s *listing) unused() []*surveyed {
	if s.evidence == nil {
		return nil
	}
	read := setOf(pathsOfTables(s.tables))
	return lists.Where(s.evidence.surveyed, func(t *surveyed) bool { return !read[t.path] })
}

// noteUnused returns a note for each reason why tables are not used.
func (s *listing) noteUnused() (notes notice.List) {
	const mostNotes = 8
	var reasons []string
	paths := map[string][]string{}
	ofCases := s.unusedCases()
	for _, t := range s.unused() {
		why := t.why
		if why == "" || ofCases[t.path] {
			why = "the labels come from " + s.labelsFrom
			if alone := func(r *tableReading) bool { return r.flag == t.flag() && !r.heldOut() }; !t.aside && slices.ContainsFunc(s.evidence.readings, alone) {
				why += fmt.Sprintf("; %s reads them from there", labelsIn(t.flag()))
			}
		}
		if !s.tried[t.path] && (t.labelled() || t.faulty || MayHoldLabels(filepath.Base(t.path))) {
			if paths[why] = append(paths[why], t.path); len(paths[why]) == 1 {
				reasons = append(reasons, why)
			}
		}
	}
	for _, why := range reasons[:min(len(reasons), mostNotes)] {
		n := len(paths[why])
		notes = append(notes, notice.Notef("unused_table", "the %s %s %s not used: %s", dataset.Plural(n, "table", "tables"), few(paths[why]), dataset.Plural(n, "is", "are"), why))
	}
	return notes
}

// unusedCases returns the paths of the unused tables that name no files, but may have a row for each case.
func (s *listing) unusedCases() map[string]bool {
	if len(s.tables) > 0 && s.tables[0].keyed != nil && s.evidence != nil {
		return setOf(pathsOfTables(s.evidence.caseTables(s.unused())))
	}
	return setOf(pathsOfTables(lists.Where(s.unused(), func(t *surveyed) bool { return t.offered })))
}

// readingOf returns the tables that have given s, or nil.
func (e *evidence) readingOf(s *listing) *tableReading {
	return lists.Find(e.readings, func(r *tableReading) bool {
		return len(s.tables) > 0 && r.tables[0].path == s.tables[0].path
	})
}

// confirm returns the choice that names the source of the labels of s.
func (e *evidence) confirm(s *listing) reading.Choice {
	if len(s.tables) == 0 {
		return foldersAreClasses
	}
	c := reading.Choice{Meaning: "the labels are in " + s.labelsFrom, Add: labelsIn(s.tables[0].flag())}
	if own := e.readingOf(s); own != nil {
		c.Add.Path = own.flag
	}
	return c
}

// suspectOtherLabels looks for tables, or folders, that label the examples in another way.
func (e *evidence) suspectOtherLabels(ctx context.Context, s *listing) *reading.Ambiguity {
	if e.sourceChosen() || len(e.readings) == 0 || e.top.Total == 0 {
		return nil
	}
	own, labels := e.readingOf(s), e.byFolder
	differs := func(v columnView) bool {
		how := v.relate(labels)
		if own != nil {
			how = own.relate(v.view)
		}
		if len(s.Classes) == 0 { // numbers cannot be renamed
			return how != same
		}
		switch how {
		case different:
			return 2*len(v.counts()) <= len(v.view)
		case renamed: // names may be meant, but hardly numbers
			return v.column.Count(sheet.IsNumber) == 0 && v.column.Heading != ""
		}
		return how == disjoint
	}
	var sources []string
	var choices []reading.Choice
	remote := true
	dissents := setOf(pathsOfTables(s.dissents(ctx))) // they have a question of their own
	for _, r := range e.readings {
		if r != own && !r.heldOut() && !dissents[r.tables[0].path] && slices.ContainsFunc(r.views, differs) {
			sources, choices = append(sources, r.fileNames()), append(choices, e.choices(r)...)
			remote = remote && !e.contests(r, own, s)
		}
	}
	if own != nil && own.claim < declared && e.folders != nil && own.relate(e.byFolder) < renamed {
		sources, choices = append(sources, "the folder names"), append(choices, foldersAreClasses)
		remote = remote && (e.areStorage(e.byFolder) || minor(len(e.byFolder), own.size))
	}
	if len(choices) == 0 {
		return nil
	}
	return &reading.Ambiguity{
		Question: "the images could also get other labels from " + few(sources),
		Choices:  append(choices[:min(len(choices), mostChoices)], assume(e.confirm(s))), Stops: e.storeFor(e.rivalWorkbook(s), s), Remote: remote,
	}
}

// contests reports whether the table r is about as likely to have the labels as the source of s. That source is own,
// or the folders if own is nil.
func (e *evidence) contests(r, own *tableReading, s *listing) bool {
	stem, _ := endingOf(filepath.Base(r.tables[0].path)) // labels.csv is plausible whatever its columns are
	switch {
	case minor(r.size, len(s.Files)), r.claim < plausible && (own != nil || !markingWords.spell(stem)):
		return false
	case own != nil:
		return (r.claim >= own.claim || r.hasWordsOf(s.Classes)) && r.relate(s.view()) < renamed
	}
	mayNumberSplits := len(s.Classes) <= len(byNeed) && classnames.Numbers(s.Classes...) && r.claim < declared
	return !e.confirmsFolders() || mayNumberSplits
}

// hasWordsOf reports whether most words in a column of r are those of some classes. Numbers may mean anything.
func (r *tableReading) hasWordsOf(classes []string) bool {
	known := setOf(labelWordsOf(classes...))
	return slices.ContainsFunc(r.views, func(v columnView) bool {
		words := labelWordsOf(v.column.Values...)
		return most(len(lists.Where(words, func(w string) bool { return known[w] && !sheet.IsNumber(w) })), len(words))
	})
}

// differsFromFolders reports whether the images of r lie in several folders that are not its classes.
func (r *tableReading) differsFromFolders() bool {
	folders := r.views[0].ownFolders()
	return len(folders.counts()) > 1 && r.relate(folders) < renamed
}

// mostChoices is the number of like choices in an ambiguity.
const mostChoices = 8
