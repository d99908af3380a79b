package core

import (
	"path"
	"path/filepath"
	"slices"

	"convoy/internal/data/dataset"
	"convoy/internal/data/split"
	"convoy/internal/lists"
)

// Each image that a reader has found is an example, or is left out for one reason. dataset.Set.Reconcile
// keeps that true whenever a set gets new shards.

// provenance says where a set's images came from, beyond their names. It is not part of the content.
type provenance struct {
	root         string                   // the folder to which the names are relative, or ""
	rows         map[string][]dataset.Row // of each split's examples if they have no names; may be nil
	labelOrigins map[string]string        // as in dataset.Set
	// passed has the images that are left out without a caution, and so are not in Set.LeftOut.
	passed     []LeftOut
	unlabelled []string // the names of the unlabelled examples, as from nameOfUnlabelled; may be nil
	update     bool     // see AsUpdate
	repeated   bool     // likewise
	extended   bool     // Extended has chosen the splits
}

// Account counts a set's images beyond what its manifest says.
type Account struct {
	LeftOut map[string]int // by the reason
	Update  bool           // the images that the job's initial weights have seen are known
	// New counts the labelled examples that those weights have not seen, and NewTrained those of them that train.
	New, NewTrained int
}

// AccountOf returns the account of a set.
func AccountOf(s *Set) Account {
	a := Account{LeftOut: countLeftOut(s.allLeftOut()), Update: s.provenance.update}
	for _, name := range dataset.Splits {
		for i := range s.Manifest.distinct().Len(name) {
			if !s.isNew(name, i) {
				continue
			}
			a.New++
			if name == Train {
				a.NewTrained++
			}
		}
	}
	return a
}

// AsUpdate returns a copy of a set whose account counts the examples that After has not recognised as new.
// repeated says that an earlier run had this very set. Then none is new, although After was not told of that run.
func AsUpdate(s *Set, repeated bool) *Set {
	update := *s
	update.provenance.update = true
	update.provenance.repeated = repeated
	return &update
}

func (s *Set) isNew(name string, i int) bool {
	return s.provenance.update && !s.provenance.repeated && i < len(s.roles[name]) && (s.roles[name][i] == split.Unused || s.roles[name][i] == split.Related)
}

// setLeftOut gives a set all its counts of left-out images.
func (s *Set) setLeftOut(all []LeftOut) {
	s.LeftOut = lists.Where(all, func(l LeftOut) bool { return !dataset.IsIntended(l.Reason) })
	s.provenance.passed = lists.Where(all, func(l LeftOut) bool { return dataset.IsIntended(l.Reason) })
}

func (s *Set) allLeftOut() []LeftOut { return slices.Concat(s.LeftOut, s.provenance.passed) }

// eachLeftOut passes each left-out image to see, with the first reason that names it. The imports of earlier
// releases have only counted theirs, so file may be "".
func eachLeftOut(all []LeftOut, see func(file, reason string)) {
	seen := map[string]bool{}
	for _, l := range lists.Where(all, func(l LeftOut) bool { return !IsPart(l.Reason) }) {
		for _, file := range l.Files {
			if !seen[file] {
				see(file, l.Reason)
			}
		}
		for _, file := range l.Files { // a list of examples may name a file twice
			seen[file] = true
		}
		for range l.Images - len(l.Files) {
			see("", l.Reason)
		}
	}
}

func countLeftOut(all []LeftOut) map[string]int {
	counts := map[string]int{}
	eachLeftOut(all, func(_, reason string) { counts[reason]++ })
	return counts
}

// rowOf returns where an example without a name was read.
func (s *Set) rowOf(name string, i int) dataset.Row {
	if rows := s.provenance.rows[name]; i < len(rows) {
		return rows[i]
	}
	return dataset.RowAt(name, i)
}

// namer returns a function that gives the file or the row of a split's example.
func (s *Set) namer(name string) (func(i int) string, error) {
	files, err := s.Files(name)
	labelled, unlabelled := s.Manifest.Labelled(), s.provenance.unlabelled
	return func(i int) string {
		switch {
		case name == Train && i >= labelled && i-labelled < len(unlabelled):
			return unlabelled[i-labelled]
		case i < len(files):
			return files[i]
		}
		return s.rowOf(name, i).String()
	}, err
}

// passOver records that the examples of a split are about to be left out.
func (s *Set) passOver(name string) {
	nameOf, _ := s.namer(name) // a set can be used without its list of names
	names := make([]string, s.Manifest.Len(name))
	for i := range names {
		names[i] = nameOf(i)
	}
	s.provenance.passed = slices.Concat(s.provenance.passed, dataset.LeftOutFiles(dataset.UnusedSplit, names))
}

// nameOfUnlabelled returns the name of a file below dir. It is relative to the set's folder if it lies there,
// so an image that is found twice has one name.
func (p provenance) nameOfUnlabelled(dir, file string) string {
	if filepath.IsAbs(file) {
		return file
	}
	full := path.Join(filepath.ToSlash(dir), file)
	if below, err := filepath.Rel(p.root, full); p.root != "" && err == nil && filepath.IsLocal(below) {
		return filepath.ToSlash(below)
	}
	return full
}

// accountForUnlabelled adds the images of a folder of unlabelled ones: added train, and files has the others
// in its LeftOut. Their reasons replace those for which the labelled set has left out the same files.
func (s *Set) accountForUnlabelled(files dataset.Set, added []string) error {
	named := func(all []string) []string {
		return lists.Map(all, func(file string) string { return s.provenance.nameOfUnlabelled(files.Root, file) })
	}
	examples, err := Labelled(s).allFiles()
	isExample, wasRead := lists.Set(examples), lists.Set(named(files.Train.Files))
	var all []LeftOut
	for _, l := range s.allLeftOut() {
		all = append(all, l.Without(func(file string) bool { return wasRead[file] })...)
	}
	s.setLeftOut(all)
	for _, l := range files.LeftOut {
		others := lists.Where(named(l.Files), func(file string) bool { return !isExample[file] })
		s.provenance.passed = append(s.provenance.passed, dataset.LeftOutFiles(l.Reason, others)...)
	}
	s.provenance.unlabelled = named(added)
	return err
}
