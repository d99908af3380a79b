package formats

import (
	"context"
	"path/filepath"
	"slices"
	"sync"

	"convoy/internal/data/amend"
	"convoy/internal/data/dataset"
	"convoy/internal/data/decode"
	"convoy/internal/data/dicomfile"
	"convoy/internal/data/examples"
	"convoy/internal/data/imagefile"
	"convoy/internal/data/rules"
	"convoy/internal/data/sheet"
	"convoy/internal/data/tree"
	"convoy/internal/formats/corrections"
	"convoy/internal/job/reading"
	"convoy/internal/lists"
	"convoy/internal/notice"
	"convoy/internal/numeric/threads"
	"convoy/internal/text"
)

// This file gives a list of examples the corrections and the attributes that package rules gives a folder.

// correctExamples corrects a list that still has the order of its file.
func correctExamples(ctx context.Context, list *decode.List, file *examples.File, at tree.Location, o dataset.Options) (amend.Result, error) {
	images := sync.OnceValue(file.Corrections)
	r, err := list.Correct(ctx, lists.Map(file.Examples, examples.Example.Title), amend.Options{
		Tables:   func() ([]*corrections.Table, error) { return images().Tables(o.Layout.Corrections) },
		Recorded: o.Corrected, Whole: o.Whole, KeepClasses: true,
		Photos: corrections.OnDisk(func(name string) string { return images().Source(name) }),
	})
	if n := heldOutIn(r.Corrected, file, o.Whole); n > 0 {
		list.Notes.Add(notice.Notef("corrected_held_out", "the corrections change %s, so the script's own evaluation will differ",
			text.NumberOf(n, "held-out image")).
			Advise("corrections='none' keeps its labels"))
	}
	if shared := at.Join(corrections.FileName); o.Layout.Corrections == "" && !o.Recorded && at.Tree.IsFile(shared) && r.Notes == nil {
		list.Notes.Add(notice.Gravef(reading.Ambiguous, "the corrections in %s are not applied, because they may be about other examples", shared).
			Advise("name the table with corrections=, or delete it"))
	}
	return r, err
}

// heldOutIn counts the corrected examples that the user has held out, or only evaluates.
func heldOutIn(corrected string, file *examples.File, evaluated bool) (n int) {
	if corrected == "" {
		return 0
	}
	record, _ := corrections.ParseRecord(corrected) // amend has written it
	all := evaluated && !slices.ContainsFunc(file.Examples, func(e examples.Example) bool { return e.Split != dataset.Train })
	for _, e := range file.Examples {
		if _, changed := record.Of(e.Title()); changed && (all || e.Split != dataset.Train) {
			n++
		}
	}
	return n
}

// attributesOf returns the groups, the other columns and the patients of DICOM files.
func attributesOf(ctx context.Context, file *examples.File, files *tree.Tree, o dataset.Options) ([]dataset.Attribute, error) {
	byTitle := make(map[string]*examples.Example, len(file.Examples))
	for i, e := range file.Examples {
		byTitle[e.Title()] = &file.Examples[i]
	}
	var attributes []dataset.Attribute
	if slices.ContainsFunc(file.Examples, func(e examples.Example) bool { return e.Group != "" }) {
		attributes = append(attributes, dataset.Attribute{Name: "group", Of: func(title string) string { return byTitle[title].Group }})
	}
	for k, name := range file.Columns {
		attributes = append(attributes, dataset.Attribute{Name: name, Of: func(title string) string {
			if cells := byTitle[title].Cells; len(cells) > 0 && !sheet.IsNull(cells[k]) {
				return cells[k]
			}
			return ""
		}})
	}
	subjects, err := subjectsOf(ctx, file, files, o)
	for _, a := range rules.PatientAttribute(lists.Map(file.Examples, examples.Example.Title), subjects) {
		a.OnlyWarns = true // a repeated call must get the splits that it had
		attributes = append(attributes, a)
	}
	return attributes, err
}

// subjectsOf reads the headers of the examples' DICOM files. The keys are the examples' titles.
func subjectsOf(ctx context.Context, file *examples.File, files *tree.Tree, o dataset.Options) (map[string]dicomfile.Subject, error) {
	unusual := lists.Where(file.Examples, func(e examples.Example) bool { return e.Source != "" && !imagefile.HasEnding(filepath.Base(e.Source)) })
	if len(unusual) == 0 {
		return nil, nil
	}
	about := make([]dicomfile.Subject, len(unusual))
	advance := o.Begin(dataset.StageHeaders, len(unusual))
	err := threads.For(ctx, len(unusual), len(unusual), func(i int) error {
		defer advance(1)
		if files.IsFile(unusual[i].Source) { // opening a pipe would wait
			about[i], _ = dicomfile.Describe(files, unusual[i].Source)
		}
		return nil
	})
	subjects := map[string]dicomfile.Subject{}
	for i, e := range unusual {
		if about[i] != (dicomfile.Subject{}) {
			subjects[e.Title()] = about[i]
		}
	}
	return subjects, err
}

// entitle replaces the names by which a set's images were decoded with their titles.
func entitle(set dataset.Set, file *examples.File) {
	titles := make(map[string]string, len(file.Examples))
	for _, e := range file.Examples {
		titles[filepath.ToSlash(e.Name)] = e.Title()
	}
	leftOut := lists.Map(set.LeftOut, func(l dataset.LeftOut) []string { return l.Files })
	for _, names := range append(leftOut, set.Train.Files, set.Val.Files, set.Test.Files) {
		for i, name := range names {
			names[i] = titles[name]
		}
	}
	if set.Uncorrected != nil {
		entitle(*set.Uncorrected, file)
	}
}
