package rules

import (
	"archive/zip"
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"convoy/internal/data/tree"
	"convoy/internal/job/reading"
	"convoy/internal/lists"
	"convoy/internal/text"
)

// suspectUnread looks for labels in files that give no table of the images, so that they do not leave the
// folders as the classes in silence. Beside storage, clear evidence stops the command.
func (e *evidence) suspectUnread(ctx context.Context, s *listing) *reading.Ambiguity {
	if len(s.tables) > 0 || e.sourceChosen() || e.confirmsFolders() {
		return nil
	}
	documents, perImage := e.unreadFiles()
	naming := e.naming(documents, s)
	storage := e.areStorage(e.byFolder)
	ambiguity := func(files string, stops bool) *reading.Ambiguity {
		why := "such a table is a CSV file or a workbook with a column of their names"
		if t := lists.Find(e.surveyed, func(t *surveyed) bool { return t.faulty && isWorkbook(t.path) && strings.HasPrefix(files, t.path) }); t != nil {
			why = t.path + ": " + t.why
		}
		if records := lists.Where(e.recordChoices(), func(c reading.Choice) bool { return e.works(ctx, c.Add) }); records != nil {
			return &reading.Ambiguity{Question: files + " may hold the labels", Choices: append(records, assume(foldersAreClasses)), Stops: stops}
		}
		return &reading.Ambiguity{
			Question: fmt.Sprintf("%s may hold the labels, but cannot be read as a table of the images in %s; %s", files, s.Root, why),
			Choices:  []reading.Choice{assume(foldersAreClasses)}, Stops: stops,
			Remote: !storage && len(naming) == 0, // it is about something else, as the boxes of Pascal VOC are
		}
	}
	if len(naming) > 0 {
		return ambiguity(few(naming), storage)
	}
	unjoined := lists.Where(e.surveyed, e.isUnjoined)
	if answerable := lists.Where(unjoined[:min(len(unjoined), mostChoices)], func(t *surveyed) bool { return e.works(ctx, labelsIn(t.flag())) }); answerable != nil {
		d := &reading.Ambiguity{Question: fmt.Sprintf("%s may hold the labels (%s)", few(pathsOfTables(answerable)), answerable[0].why), Stops: storage || slices.ContainsFunc(answerable, (*surveyed).declaresLabels)}
		for _, paths := range append(lists.Map(pathsOfTables(answerable), func(path string) []string { return []string{path} }), pathsOfTables(answerable)) {
			d.Choices = append(d.Choices, reading.Choice{Meaning: "the labels are in " + few(paths), Add: labelsIn(e.patternFor(paths))})
		}
		d.Choices = append(d.Choices, assume(foldersAreClasses))
		return d
	} else if t := lists.Find(unjoined, (*surveyed).declaresLabels); t != nil {
		return ambiguity(t.path, storage)
	} else if storage && len(unjoined) > 0 {
		return ambiguity(unjoined[0].path, false)
	}
	suspect := lists.Find(documents, func(path string) bool {
		if storage {
			return isNamedLikeLabels(path) || isWorkbook(path)
		}
		return isNamedLikeLabels(path) && (isWorkbook(path) || hasEnding(path, ".mat")) // text often only names the classes
	})
	if suspect != "" {
		return ambiguity(suspect, false)
	} else if perImage != "" && (storage || hasEnding(perImage, ".xml")) {
		return ambiguity("files such as "+perImage, false)
	}
	return nil
}

// recordChoices offers the JSON files that have an object for each key.
func (e *evidence) recordChoices() []reading.Choice {
	tables := lists.Where(e.surveyed, func(t *surveyed) bool {
		return t.Table.Table != nil && t.HasRecords() && !minor(len(t.Columns), e.top.Total)
	})
	return lists.Map(tables[:min(len(tables), mostChoices)], func(t *surveyed) reading.Choice {
		return reading.Choice{Meaning: "the labels are in " + t.path, Add: labelsIn(t.flag())}
	})
}

// isUnjoined reports whether t may have labels for training, but is faulty or names other images.
func (e *evidence) isUnjoined(t *surveyed) bool {
	large := t.Table.Table != nil && t.size == 0 && !minor(len(t.Lines), e.top.Total) && MayHoldLabels(filepath.Base(t.path))
	return (large || t.faulty) && !t.offered && !isWorkbook(t.path) && !isHeldOut(t.split)
}

// unreadFiles returns the documents that have given no table of the images, and one of the files of
// which there are about as many as images.
func (e *evidence) unreadFiles() (documents []string, perImage string) {
	joined, byEnding := map[string]bool{}, map[string][]string{}
	for _, t := range e.surveyed {
		joined[t.flag()] = t.size > 0 || t.offered
	}
	for f := range e.top.Walk {
		for _, name := range f.Others {
			if _, ending := endingOf(name); !joined[ending] && !joined[filepath.ToSlash(filepath.Join(f.Path, name))] {
				byEnding[ending] = append(byEnding[ending], filepath.Join(f.Path, name))
			}
		}
	}
	for _, ending := range slices.Sorted(maps.Keys(byEnding)) {
		if paths := byEnding[ending]; most(len(paths), max(e.top.Total, 2)) {
			perImage = paths[0]
		} else if isWorkbook(paths[0]) || hasEnding(paths[0], ".json", ".jsonl", ".xml", ".yaml", ".yml", ".labels", ".mat") {
			documents = append(documents, paths[:min(len(paths), tree.MaxTables)]...)
		}
	}
	return documents, perImage
}

// naming returns the documents that name images, if they name a good part of a sample. Short names
// occur by accident, so these need their ending.
func (e *evidence) naming(documents []string, s *listing) []string {
	const sampled, short = 24, 6
	var sample [][]byte
	for i := 0; i < len(s.Files); i += 1 + len(s.Files)/sampled {
		name := filepath.Base(s.Files[i].Path)
		sample = append(sample, []byte(cmp.Or(text.If(len(withoutEnding(name)) > short, withoutEnding(name)), name)))
	}
	all := len(sample)
	found := lists.Where(documents, func(path string) bool {
		content, before := e.textOf(path), len(sample)
		sample = slices.DeleteFunc(sample, func(name []byte) bool { return bytes.Contains(content, name) })
		return len(sample) < before
	})
	if minor(all-len(sample), all) {
		return nil
	}
	return found
}

// textOf returns the beginning of a file, or that of a workbook's parts. It ignores errors, since the
// file is not needed.
func (e *evidence) textOf(path string) (content []byte) {
	const mostBytes = 32 << 20
	_ = tree.WithFile(e.at.Tree, e.full(path), func(file *io.SectionReader) (err error) {
		parts := []io.Reader{file}
		if workbook, err := zip.NewReader(file, file.Size()); err == nil {
			parts = nil
			for _, f := range workbook.File[:min(len(workbook.File), tree.MaxTables)] {
				if part, err := f.Open(); err == nil {
					parts = append(parts, part)
				}
			}
		}
		content, err = io.ReadAll(io.LimitReader(io.MultiReader(parts...), mostBytes))
		return err
	})
	return content
}
