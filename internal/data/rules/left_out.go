package rules

import (
	"fmt"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/text/unicode/norm"

	"convoy/internal/data/dataset"
	"convoy/internal/data/decode"
	"convoy/internal/data/imagefile"
	"convoy/internal/data/labels"
	"convoy/internal/data/tree"
	"convoy/internal/lists"
	"convoy/internal/system/paths"
	"convoy/job"
)

// This file says why the images that were found are not in a listing. Ordinary sets have many other images, such
// as masks and the unlabelled test images of a competition. Those, and what flags leave out, get reasons that
// cause no caution. An image without a reason is left to dataset.Set.Reconcile.

// keepUnlabelled tells each table which of its images have got no label. A split without any label is withheld.
func (l *labelled) keepUnlabelled(rows []labels.Row, found labels.Set) {
	for _, t := range l.tables {
		t.omitted, t.unlabelled, t.withheld = l.omitted, nil, nil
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
		switch t := l.tables[r.Table]; {
		case seen[r.Image]:
		case filled[r.Split]:
			t.unlabelled, seen[r.Image] = append(t.unlabelled, filepath.ToSlash(t.images[r.Index])), true
		default:
			t.withheld = append(t.withheld, filepath.ToSlash(t.images[r.Index]))
		}
	}
}

// account returns the names of all images, and counts those that s lacks by the reason.
func (v *inventory) account(s *listing) (found []string, _ []dataset.LeftOut) {
	if s.subjects != nil {
		v = &inventory{at: v.at, o: v.o, cache: v.wider}
	}
	found = v.found(s)
	listed := setOf(lists.Map(s.Files, decode.File.Name))
	left := sieve{rest: lists.Where(found, func(file string) bool { return !listed[file] })}
	if left.rest != nil {
		v.explainAbsent(s, listed, &left)
	}
	return found, append(left.counts, s.leftOutMissing()...)
}

// found returns the image files, and the rows of the tables that hold images.
func (v *inventory) found(s *listing) (names []string) {
	if v.all != nil {
		names = slices.Collect(v.all.Found())
	}
	for _, t := range slices.Concat(s.tables, lists.Map(s.unused(), func(t *surveyed) *labelTable { return t.labelTable })) {
		names = append(names, t.heldImages()...)
	}
	return lists.Map(names, filepath.ToSlash)
}

// heldImages names the images that are in the table itself.
func (t *labelTable) heldImages() (names []string) {
	for row := 0; t.content != nil && row < len(t.Lines); row++ {
		names = append(names, t.imageName(row))
	}
	return names
}

// A sieve gives each image the first reason that applies to it.
type sieve struct {
	rest   []string
	counts []dataset.LeftOut
}

// take returns the count that it has added, if any.
func (s *sieve) take(reason string, applies func(file string) bool) []dataset.LeftOut {
	var taken []string
	s.rest = slices.DeleteFunc(s.rest, func(file string) bool {
		is := applies(file)
		if is {
			taken = append(taken, file)
		}
		return is
	})
	before := len(s.counts)
	s.counts = append(s.counts, dataset.LeftOutFiles(reason, taken)...)
	return s.counts[before:]
}

// explainAbsent finds the reasons. What the user or a table has said comes before what the paths suggest.
func (v *inventory) explainAbsent(s *listing, listed map[string]bool, left *sieve) {
	used, rows, kinds := newUsedImages(s), s.otherImages(listed), map[string]imagefile.Kind{}
	for file, kind := range v.passed() {
		kinds[filepath.ToSlash(file)] = kind
	}
	readable := func(file string) bool { return kinds[file].Standing == imagefile.NoImage }
	left.take(dataset.ExcludedByFlag, func(file string) bool { return v.at.Tree.Excluded.Has(filepath.FromSlash(file)) })
	left.take(dataset.Unsorted, isUnsorted)
	isFigure := used.figuresAmong(left.rest)
	left.take(dataset.NoLabel, func(file string) bool { return rows.unlabelled[file] && used.setApart(file) == "" })
	left.take(dataset.Withheld, func(file string) bool { return rows.unlabelled[file] || rows.withheld[file] })
	if counted := left.take(dataset.BesideSplits, used.besideSplits); len(counted) > 0 {
		counted[0].Into = v.full(filepath.FromSlash(used.training))
	}
	left.take(dataset.UnknownClass, func(file string) bool {
		return s.unfitVal != "" && strings.HasPrefix(file, filepath.ToSlash(s.unfitVal)+"/")
	})
	left.take(dataset.OutsideSplits, func(file string) bool {
		return v.o.NamesSources() && readable(file) && (v.o.Layout.TrainFrom != "" || rows.named[file] || rows.otherSplits[stemOf(file)])
	})
	for _, reason := range []string{dataset.Derived, dataset.UnusedSplit, dataset.Withheld} {
		left.take(reason, func(file string) bool { return used.setApart(file) == reason })
	}
	left.take(dataset.OtherSource, func(file string) bool {
		return (rows.holdImages || rows.elsewhere[file]) && readable(file) && !rows.named[file]
	})
	left.take(dataset.Derived, func(file string) bool { return !rows.named[file] && used.isVersion(file) })
	left.take(dataset.Figure, func(file string) bool { return !rows.named[file] && isFigure(file) })
	left.take(dataset.OtherSource, func(file string) bool { return kinds[file] == dicomImage }) // they have a warning
	left.take(dataset.UnreadFormat, func(file string) bool { return !readable(file) })
	left.take(dataset.Withheld, func(file string) bool { return rows.competes && !rows.named[file] })
	switch pattern := v.o.Layout.LabelPattern; {
	case len(s.tables) > 0:
		counted := left.take(dataset.NoRow, func(file string) bool { return !rows.named[file] })
		if len(counted) > 0 && used.inClassFolders && len(s.tables) == 1 && s.byRows() && !v.o.NamesSources() {
			counted[0].Amendment = v.full(s.tables[0].path)
		}
	case pattern != "" && pattern != job.TableNone:
		left.take(dataset.NoMatch, func(string) bool { return true })
	default:
		left.take(dataset.NoClass, func(file string) bool { return used.above[path.Dir(file)] })
	}
}

func isUnsorted(file string) bool {
	return slices.ContainsFunc(strings.Split(path.Dir(file), "/"), func(name string) bool { return slices.Contains(paths.SetApartFolders, name) })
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

// otherImages is what the tables say about images that are not examples. Its paths have slashes.
type otherImages struct {
	named, unlabelled, withheld map[string]bool // by the tables that are read; withheld also by the others
	elsewhere                   map[string]bool // only tables that are not read label or hold them
	otherSplits                 map[string]bool // the stems in rows that were not joined with the images
	holdImages                  bool            // the examples are in the tables
	competes                    bool            // a table is an answer for a competition, and is not opened
}

func (s *listing) otherImages(listed map[string]bool) otherImages {
	o := otherImages{named: map[string]bool{}, unlabelled: map[string]bool{}, withheld: map[string]bool{}, elsewhere: map[string]bool{}, otherSplits: map[string]bool{}}
	add := func(to map[string]bool, images ...string) {
		for _, image := range images {
			if image = filepath.ToSlash(image); !listed[image] {
				to[image] = true
			}
		}
	}
	add(o.unlabelled, s.unlabelled...)
	for _, t := range s.unused() {
		o.competes = o.competes || t.why == submission
		add(o.elsewhere, t.heldImages()...)
		switch {
		case slices.ContainsFunc(t.images, func(image string) bool { return listed[filepath.ToSlash(image)] }):
		case t.labelled():
			add(o.elsewhere, t.images...)
		default: // it lists the images to predict
			add(o.withheld, t.images...)
		}
	}
	for _, t := range s.tables {
		o.holdImages = o.holdImages || t.content != nil
		add(o.named, slices.AppendSeq(slices.Clip(t.images), maps.Keys(t.omitted))...)
		add(o.unlabelled, t.unlabelled...)
		add(o.withheld, t.withheld...)
		for row := range t.images {
			if t.splitAt(row) != leftOut {
				continue
			} else if t.content != nil {
				add(o.named, t.imageName(row))
			} else {
				o.otherSplits[stemOf(tidy(t.Files.Cell(row)))] = true
			}
		}
	}
	return o
}

// usedImages says where a listing's examples are, and how they are named. Its paths have slashes.
type usedImages struct {
	folders        map[string]bool // that hold examples
	parents, above map[string]bool // the folders directly around those, and all around them
	names          map[string]bool // of all these folders
	stems          map[string]bool // of the examples, with and without their folder
	derived        bool            // examples are named like masks or thumbnails
	inClassFolders bool            // most examples lie in a folder with the name of their class
	classes        map[string]bool // as from className
	training       string          // the folder around the class folder of a training example, or ""
}

func newUsedImages(s *listing) usedImages {
	u := usedImages{folders: map[string]bool{}, parents: map[string]bool{}, above: map[string]bool{}, names: map[string]bool{}, stems: map[string]bool{}}
	u.classes = setOf(lists.Map(s.Classes, className))
	inClass := 0
	for _, f := range s.Files {
		file := filepath.ToSlash(f.Path)
		dir, stem := path.Dir(file), stemOf(file)
		u.folders[dir], u.stems[stem], u.stems[dir+"/"+stem] = true, true, true
		u.derived = u.derived || isDerived(stem)
		if !s.Targets.Exclusive() {
			continue
		}
		parts := strings.Split(dir, "/")
		at := slices.IndexFunc(parts, func(name string) bool { return className(name) == className(s.Classes[f.Label]) })
		if at >= 0 {
			inClass++
		}
		if at > 0 && f.Split == dataset.Train && u.training == "" {
			u.training = path.Join(parts[:at]...)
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

// className makes the names of the folders of one class equal.
func className(name string) string { return strings.ToLower(norm.NFC.String(name)) }

func stemOf(file string) string {
	return strings.ToLower(strings.TrimSuffix(path.Base(file), path.Ext(file)))
}

func isDerived(stem string) bool { return markingWords.occurIn(stem) || companionWords.occurIn(stem) }

// setApart returns a reason if a file lies in a folder without examples whose name says why, such as test or masks.
func (u usedImages) setApart(file string) (reason string) {
	for name := range strings.SplitSeq(path.Dir(file), "/") {
		split, _ := dataset.SplitOf(name)
		switch {
		case reason != "" && u.classes[className(name)]:
			reason = dataset.UnusedSplit
		case u.names[name]:
		case isCompanion(name):
			return dataset.Derived
		case isHeldOut(split) || unlabelledWords.occurIn(name):
			reason = dataset.Withheld
		}
	}
	return reason
}

// besideSplits reports whether a file lies in the folder of a class, but beside the folder of the training
// classes instead of in it.
func (u usedImages) besideSplits(file string) bool {
	if !u.inClassFolders || u.training == "" {
		return false
	}
	dir := path.Dir(file)
	for !u.above[path.Dir(dir)] && dir != path.Dir(dir) {
		dir = path.Dir(dir)
	}
	around := path.Dir(dir)
	isOutside := around == "." || strings.HasPrefix(u.training, around+"/")
	return isOutside && u.classes[className(path.Base(dir))] && !u.folders[dir] && !u.above[dir]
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

// figuresAmong returns a test for some unused files. A few files in a folder without examples are previews or
// figures, unless they may be a new class.
func (u usedImages) figuresAmong(files []string) func(file string) bool {
	counts := map[string]int{}
	for _, file := range files {
		counts[path.Dir(file)]++
	}
	return func(file string) bool {
		dir := path.Dir(file)
		belongs := u.folders[dir] || !u.above[dir] && u.mayBeClass(dir)
		return !belongs && counts[dir] <= tree.MaxPreviews
	}
}
