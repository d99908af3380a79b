package rules

import (
	"fmt"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"convoy/data/imagefile"
	"convoy/data/internal/dataset"
	"convoy/data/internal/decode"
	"convoy/data/internal/labels"
	"convoy/data/internal/tree"
	"convoy/internal/lists"
	"convoy/job"
)

// This file counts the images that a listing lacks although the user may believe that it has them. Ordinary
// sets have many other images, such as masks and the unlabelled test images of a competition. Those, and
// what flags leave out, do not count.

// keepUnlabelled tells each table which of its images have got no label. A split without any label is withheld.
func (l *labelled) keepUnlabelled(rows []labels.Row, found labels.Set) {
	for _, t := range l.tables {
		t.omitted, t.unlabelled = l.omitted, nil
	}
	if len(found.Examples) == len(rows) {
		return
	}
	var filled [3]bool
	seen := map[int]bool{labels.Missing: true}
	for _, e := range found.Examples {
		filled[e.Split], seen[e.Image] = true, true
	}
	for _, r := range rows {
		if t := l.tables[r.Table]; filled[r.Split] && !seen[r.Image] {
			t.unlabelled, seen[r.Image] = append(t.unlabelled, filepath.ToSlash(t.images[r.Index])), true
		}
	}
}

// leftOut counts the images that s lacks, by the reason.
func (v *inventory) leftOut(s *listing) []dataset.LeftOut {
	if s.subjects != nil {
		v = &inventory{at: v.at, o: v.o, cache: v.wider}
	}
	var unlabelled, unread []string
	for _, t := range s.tables {
		unlabelled = append(unlabelled, t.unlabelled...)
	}
	for file, kind := range v.passed() {
		if kind.Standing >= imagefile.Foreign && kind != dicomImage { // unused DICOM files have a warning
			unread = append(unread, filepath.ToSlash(file))
		}
	}
	missing, unlisted := s.leftOutMissing(), v.unlisted(s)
	if len(unlabelled)+len(unread)+len(unlisted) == 0 {
		return missing
	}
	used := newUsedImages(s)
	return slices.Concat(
		v.leftOutUnlisted(s, used, unlisted),
		dataset.LeftOutFiles(dataset.NoLabel, slices.DeleteFunc(unlabelled, used.setApart)),
		dataset.LeftOutFiles(dataset.UnreadFormat, used.expected(unread)), missing)
}

// leftOutMissing counts the images that rows name, and that do not exist.
func (s *listing) leftOutMissing() []dataset.LeftOut {
	var names []string
	seen := map[string]bool{} // several rows, or a table and a list, may name one image
	for _, row := range s.missing {
		if name, _, _ := strings.Cut(row, " (row "); !seen[name] {
			names, seen[name] = append(names, name), true
		}
	}
	lost := lists.Where(s.lost, func(class string) bool { return !slices.Contains(s.Classes, class) }) // another table may have it
	return dataset.LeftOutSkipped(dataset.MissingFile, names, len(s.Files), lists.Map(lost, func(class string) string { return fmt.Sprintf("all of class %.60s", class) }))
}

// unlisted returns the images that neither are examples nor have a row.
func (v *inventory) unlisted(s *listing) (files []string) {
	inParquet := len(s.tables) > 0 && s.tables[0].content != nil
	competes := slices.ContainsFunc(s.unused(), func(t *surveyed) bool { return t.why == submission }) // that table is not opened
	if v.all == nil || v.all.Total == len(s.Files) || inParquet || competes || v.o.Layout.TrainFrom != "" {
		return nil
	}
	known := setOf(lists.Map(s.Files, func(f decode.File) string { return f.Path }))
	// A table that names no example lists other images, such as those to predict.
	others := lists.Where(s.unused(), func(t *surveyed) bool {
		return !slices.ContainsFunc(t.images, func(image string) bool { return known[image] })
	})
	for _, t := range others {
		maps.Copy(known, setOf(t.images))
	}
	otherSplits := map[string]bool{} // their rows were not joined with the images
	for _, t := range s.tables {
		maps.Copy(known, t.omitted)
		for row, image := range t.images {
			known[image] = true
			if t.splitAt(row) == leftOut {
				otherSplits[stemOf(tidy(t.Files.Cell(row)))] = true
			}
		}
	}
	for _, file := range v.usual() {
		if slashed := filepath.ToSlash(file); !known[file] && !otherSplits[stemOf(slashed)] {
			files = append(files, slashed)
		}
	}
	return files
}

// leftOutUnlisted counts those of the unlisted images that belong to the set.
func (v *inventory) leftOutUnlisted(s *listing, used usedImages, files []string) []dataset.LeftOut {
	files = used.expected(files)
	switch pattern := v.o.Layout.LabelPattern; {
	case len(s.tables) > 0:
		counted := dataset.LeftOutFiles(dataset.NoRow, files)
		if counted != nil && used.inClassFolders && len(s.tables) == 1 && s.byRows() && !v.o.NamesSources() {
			counted[0].Amendment = v.full(s.tables[0].path)
		}
		return counted
	case pattern != "" && pattern != job.TableNone:
		return dataset.LeftOutFiles(dataset.NoMatch, files)
	}
	// Whole folders are unused for a reason that has its own note or warning.
	return dataset.LeftOutFiles(dataset.NoClass, lists.Where(files, func(file string) bool { return used.above[path.Dir(file)] }))
}

// usedImages says where a listing's examples are, and how they are named. Its paths have slashes.
type usedImages struct {
	folders        map[string]bool // that hold examples
	parents, above map[string]bool // the folders directly around those, and all around them
	names          map[string]bool // of all these folders
	stems          map[string]bool // of the examples, with and without their folder
	derived        bool            // examples are named like masks or thumbnails
	inClassFolders bool            // most examples lie in a folder with the name of their class
}

func newUsedImages(s *listing) usedImages {
	u := usedImages{folders: map[string]bool{}, parents: map[string]bool{}, above: map[string]bool{}, names: map[string]bool{}, stems: map[string]bool{}}
	inClass := 0
	for _, f := range s.Files {
		file := filepath.ToSlash(f.Path)
		dir, stem := path.Dir(file), stemOf(file)
		u.folders[dir], u.stems[stem], u.stems[dir+"/"+stem] = true, true, true
		u.derived = u.derived || isDerived(stem)
		if s.Targets.Exclusive() && slices.Contains(strings.Split(dir, "/"), s.Classes[f.Label]) {
			inClass++
		}
	}
	for dir := range u.folders {
		u.parents[path.Dir(dir)] = true
		for ; dir != path.Dir(dir); dir = path.Dir(dir) {
			u.names[path.Base(dir)], u.above[path.Dir(dir)] = true, true
		}
	}
	u.inClassFolders = most(inClass, len(s.Files))
	return u
}

func stemOf(file string) string {
	return strings.ToLower(strings.TrimSuffix(path.Base(file), path.Ext(file)))
}

func isDerived(stem string) bool { return markingWords.occurIn(stem) || companionWords.occurIn(stem) }

// setApart reports whether a file lies in a folder without examples whose name says why, such as test or masks.
func (u usedImages) setApart(file string) bool {
	return slices.ContainsFunc(strings.Split(path.Dir(file), "/"), func(name string) bool {
		split, _ := dataset.SplitOf(name)
		return !u.names[name] && (split == dataset.Test || split == dataset.Val || unlabelledWords.occurIn(name) || isCompanion(name))
	})
}

// mayBeClass reports whether a folder lies beside the class folders.
func (u usedImages) mayBeClass(dir string) bool { return u.inClassFolders && u.parents[path.Dir(dir)] }

// isVersion reports whether a file is an example in another format, size or folder, or its mask. Class
// folders often number their images alike.
func (u usedImages) isVersion(file string) bool {
	dir, stem := path.Dir(file), stemOf(file)
	elsewhere := !u.folders[dir] && (!u.mayBeClass(dir) || !imagefile.HasEnding(file))
	isExample := func(stem string) bool { return u.stems[dir+"/"+stem] || elsewhere && u.stems[stem] }
	return slices.ContainsFunc(withoutAffixes(stem), isExample) || !u.derived && isDerived(stem)
}

// withoutAffixes returns a stem, and what is left of it without a word at its start or its end.
func withoutAffixes(stem string) []string {
	const separators = "_-. "
	stems, isWord := []string{stem}, func(affix string) bool { return !digits.MatchString(affix) }
	if i := strings.IndexAny(stem, separators); i > 0 && isWord(stem[:i]) {
		stems = append(stems, stem[i+1:])
	}
	if i := strings.LastIndexAny(stem, separators); i > 0 && isWord(stem[i+1:]) {
		stems = append(stems, stem[:i])
	}
	return stems
}

// expected returns those of some unused files that a user would expect among the examples. A few files in a
// folder without examples are previews or figures, unless they may be a new class.
func (u usedImages) expected(files []string) []string {
	counts := map[string]int{}
	for _, file := range files {
		counts[path.Dir(file)]++
	}
	return slices.DeleteFunc(files, func(file string) bool {
		dir := path.Dir(file)
		belongs := u.folders[dir] || !u.above[dir] && u.mayBeClass(dir)
		return !belongs && counts[dir] <= tree.MaxPreviews || u.setApart(file) || u.isVersion(file)
	})
}
