package rules

import (
	"context"
	"maps"
	"path/filepath"
	"slices"

	"convoy/internal/data/dataset"
	"convoy/internal/data/decode"
	"convoy/internal/job/reading"
	"convoy/internal/lists"
	"convoy/job"
)

// evidence is what the files say. It is empty until gather has run.
type evidence struct {
	*inventory
	gathered  bool
	folders   *listing // with the folders as classes, or nil
	noFolders error    // why not
	byFolder  view
	surveyed  []*surveyed
	readings  []*tableReading // the likeliest first

	casesConfirm bool // suspectCases has found a table that repeats the classes
}

func (e *evidence) gather(ctx context.Context) error {
	if err := e.list(ctx); err != nil {
		return err
	}
	e.weighTables(ctx)
	if e.o.AsksForTable() {
		return nil
	}
	if e.folders, e.noFolders = e.listFolders(); e.folders != nil {
		e.byFolder = e.folders.view()
	}
	return nil
}

func (e *evidence) weighTables(ctx context.Context) {
	e.gathered, e.surveyed = true, e.survey(ctx)
	e.readings = e.tableReadings(e.surveyed)
}

// rival returns the likeliest table that labels a good part of the images, or nil.
func (e *evidence) rival() *tableReading {
	return lists.Find(e.readings, func(r *tableReading) bool {
		return r.claim >= plausible && !r.heldOut() && !minor(r.size, len(e.byFolder))
	})
}

// confirmsFolders reports whether the likeliest table repeats the class folders.
func (e *evidence) confirmsFolders() bool {
	table := e.rival()
	return e.casesConfirm || table != nil && table.relate(e.byFolder) >= renamed
}

// areStorage reports whether the folders that a view has as labels may only store the images.
func (e *evidence) areStorage(folders view) bool {
	return areNumbered(slices.Sorted(maps.Keys(folders.counts()))) || folders.namedLikeStorage() || e.areShards()
}

// areShards reports whether the class folders are archives with numbers as their names.
func (e *evidence) areShards() bool {
	s := e.folders
	if s == nil || len(e.at.Tree.Mounts) < 2 {
		return false
	}
	packed, _ := s.Count(func(f *decode.File) bool { return e.at.Tree.Mounts[e.at.Join(filepath.Dir(f.Path))] != nil })
	return most(packed, len(s.Files)) && len(seriesOf(s.Classes)) == 1
}

// suspectLevels returns the ambiguity of class folders that keeps them from being read, or nil.
func (e *evidence) suspectLevels() *reading.Ambiguity {
	if e.folders == nil {
		return nil
	}
	return lists.Find(e.folders.ambiguities, func(d *reading.Ambiguity) bool { return d.Stops })
}

// tableChoices returns the flags of all tables that have training examples.
func (e *evidence) tableChoices() []reading.Choice {
	return slices.Concat(lists.Map(lists.Where(e.readings, func(r *tableReading) bool { return !r.heldOut() }), e.choices)...)
}

// sourceChosen reports whether the user has said where the labels are.
func (v *inventory) sourceChosen() bool {
	return v.at.Named != "" || v.o.Table.Path != "" || v.o.Layout.LabelPattern != "" || v.o.AsksForFolders()
}

// byClassFolders reports whether folders name the classes of s.
func (v *inventory) byClassFolders(s *listing) bool {
	return len(s.tables) == 0 && v.o.Layout.LabelPattern == "" && !v.o.TargetInPaths()
}

func labelsIn(path string) reading.Reading { return reading.Reading{Table: job.Table{Path: path}} }

var foldersAreClasses = reading.Choice{Meaning: "the folders are the classes", Add: labelsIn(job.TableNone)}

// few names the first elements of a list.
var few = dataset.FirstOf
