package formats

import (
	"context"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"convoy/internal/data/dataset"
	"convoy/internal/data/decode"
	"convoy/internal/data/examples"
	"convoy/internal/data/reader"
	"convoy/internal/data/tree"
	"convoy/internal/job/reading"
	"convoy/internal/lists"
	"convoy/internal/notice"
	"convoy/internal/system/bounded"
	"convoy/job"
)

// Such a file can name images anywhere on this machine, so it is read only if the user names it.
var examplesFormat = reader.Format{
	Name: "examples", Files: "a " + examples.Ending + " file", Read: readExamples, Images: true,
	Detect:    func(at tree.Location) bool { return examples.HasEnding(at.Named) },
	Container: reader.Container{HasName: examples.HasEnding, Walk: walkExamples, Want: "write it again"},
}

func readExamples(ctx context.Context, at tree.Location, o tree.Request) (dataset.Set, error) {
	given := o.Given()
	given.TargetColumn, given.Unlabelled = "", ""
	if err := checkNoLabelFlags(given); err != nil {
		return dataset.Set{}, err
	}
	path := at.Join(at.Named)
	file, err := examples.Open(at.Tree, path)
	if err != nil {
		return dataset.Set{}, err
	}
	if err := checkTargets(o.Table.TargetColumn, file.Targets); err != nil {
		return dataset.Set{}, err
	}
	if len(file.Targets) == 0 && o.Table.Unlabelled != "" {
		return dataset.Set{}, checkNoLabelFlags(reading.Reading{Table: job.Table{Unlabelled: o.Table.Unlabelled}})
	}
	list, err := listOf(file, path)
	if err != nil {
		return dataset.Set{}, err
	}
	corrected, err := correctExamples(ctx, list, file, at, o.Options)
	if err != nil {
		return dataset.Set{}, err
	}
	if err := addDraws(list, file, corrected.Corrected != "", o.Options); err != nil {
		return dataset.Set{}, err
	}
	if !o.Whole {
		list.Notes.Add(noteEmptyClasses(list, file.FurtherDraws)...)
	}
	o.RGB = o.RGB || file.RGB
	if file.Exact {
		list.Prepared, o.InOrder = file.Embeds, true
	}
	set, err := decode.Read(ctx, list, o)
	if err != nil {
		return set, err
	}
	entitle(set, file)
	if set.Classes == file.Classes { // an evaluation's corrections may add a class
		set.ClassNames = file.ClassNames
	}
	set.LabelsFrom, set.Corrected = "the list of examples", corrected.Corrected
	set.Warnings = append(corrected.Warnings, set.Warnings...)
	set.Found = lists.Map(file.Examples, examples.Example.Title)
	set.Attributes, err = attributesOf(ctx, file, at.Tree, o.Options)
	return set, err
}

// checkTargets accepts a list's own targets in any order. An evaluation asks for its model's.
func checkTargets(wanted string, targets []string) error {
	own := strings.Join(targets, ",")
	sorted := func(names string) []string { return slices.Sorted(strings.SplitSeq(names, ",")) }
	switch {
	case wanted == "" || slices.Equal(sorted(wanted), sorted(own)):
		return nil
	case own == "":
		return fmt.Errorf("the list of examples has classes, not the targets %.80q: name its labels with targets= in Python", wanted)
	}
	return fmt.Errorf("the list of examples has the targets %.80q, not %.80q: give it those columns, or rename its own with targets= in Python", own, wanted)
}

// checkNoLabelFlags rejects the flags that choose files, labels or splits, which would have no effect.
func checkNoLabelFlags(given reading.Reading) error {
	given.GroupColumn, given.GroupPattern = "", ""
	given.Intensity, given.Bands, given.Corrections = "", "", ""
	if given == (reading.Reading{}) {
		return nil
	}
	return fmt.Errorf("%s does not apply to a list of examples, which has its own labels and splits: leave it out, and change the list", given.Arguments()[0])
}

func listOf(file *examples.File, path string) (*decode.List, error) {
	list := &decode.List{From: file, Root: path, Classes: file.NamesOfClasses(), TrainAll: file.TrainAll}
	if file.Classes+len(file.Targets) == 0 {
		return nil, fmt.Errorf("%s has no labels: name it with --unlabelled-data", path)
	}
	list.Files = lists.Map(file.Examples, func(e examples.Example) decode.File { return decode.File{Path: e.Name, Split: e.Split} })
	list.Targets.Kind, list.Targets.Names = file.Kind(), file.Targets
	list.Relabel(valuesOf(file.Examples))
	return list, nil
}

func noteEmptyClasses(list *decode.List, furtherDraws []examples.Example) notice.List {
	counts := list.Counts()
	for _, e := range furtherDraws {
		for _, class := range e.Labels {
			counts[class]++
		}
	}
	var empty []string
	for class, n := range counts {
		if n == 0 {
			empty = append(empty, list.Classes[class])
		}
	}
	if empty == nil {
		return nil
	}
	return notice.List{notice.Notef("untrained_classes", "these classes have an output but no training image, so the network cannot learn them: %s", dataset.FirstOf(empty))}
}

func walkExamples(ctx context.Context, path string, v reader.Visit) error {
	file, err := examples.Open(v.Files, path)
	if err != nil {
		return err
	}
	for _, e := range file.Examples {
		if content, err := readImage(file, e.Name); err != nil {
			v.Fail(e.Title(), err)
		} else if err := v.File(e.Title(), content); err != nil {
			return err
		}
	}
	return ctx.Err()
}

func readImage(files fs.FS, name string) ([]byte, error) {
	return bounded.ReadFS(files, name, decode.MaxImageFile)
}
