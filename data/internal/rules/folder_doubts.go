package rules

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"convoy/data/internal/dataset"
	"convoy/data/internal/tree"
	"convoy/internal/jobs/reading"
	"convoy/internal/lists"
	"convoy/job"
)

// depthOf returns the number of folders around f below the set's folder.
func depthOf(f *tree.Folder) int { return strings.Count(f.Path, string(filepath.Separator)) }

// levels returns the pattern that takes labels from the names of the folders from one depth to another.
func levels(from, to int) reading.Reading {
	return labelsBy("^" + strings.Repeat("[^/]+/", from) + "(" + strings.Repeat("[^/]+/", to-from) + "[^/]+)/")
}

func pathsOf(folders []*tree.Folder) []string {
	return lists.Map(folders, func(f *tree.Folder) string { return f.Path })
}

// doubtLevels asks whether the outer folders are the classes, or the folders inside them.
func (l *layout) doubtLevels(question string, outer []*tree.Folder, assumed bool) *reading.Doubt {
	var inner, nested, flat []*tree.Folder
	for _, f := range outer {
		if parts := l.innerFolders(f); len(parts) > 0 {
			inner, nested = append(inner, parts...), append(nested, f)
		} else {
			flat = append(flat, f)
		}
	}
	d := &reading.Doubt{Question: question}
	add := func(flags reading.Reading, meaning string, folders ...*tree.Folder) {
		names := slices.Compact(slices.Sorted(slices.Values(namesOf(folders))))
		d.Choices = append(d.Choices, reading.Choice{Meaning: fmt.Sprintf(meaning, dataset.FirstOf(names)), Add: flags})
	}
	if others := slices.DeleteFunc(slices.Clone(outer), func(f *tree.Folder) bool { return f.Total > tree.MaxPreviews || !ProjectWords.Spell(f.Name) }); len(others) > 0 && len(others) < len(outer) {
		add(tree.Excluding(tree.Exactly(pathsOf(others)...)), "the images in %s are not examples", others...)
	}
	top, below := depthOf(outer[0]), depthOf(inner[0])
	even := !slices.ContainsFunc(inner, func(f *tree.Folder) bool { return depthOf(f) != below })
	if even {
		add(levels(below, below), "the inner folders are the classes (%s)", inner...)
	}
	var leaves []*tree.Folder
	for _, f := range outer {
		leaves = slices.AppendSeq(leaves, f.Walk)
	}
	if leaves = slices.DeleteFunc(leaves, func(f *tree.Folder) bool { return len(f.Images) == 0 }); !even || len(flat) > 0 || !slices.Equal(leaves, inner) {
		add(labelsBy(`([^/]+)/[^/]+$`), "each image's own folder is its class (%s)", leaves...)
	}
	add(levels(top, top), "the outer folders are the classes (%s)", outer...)
	d.Choices[len(d.Choices)-1].Assumed = assumed
	shared := len(setOf(namesOf(inner))) < len(inner)
	if even && shared {
		add(levels(top, below), "both names make up a class, as in %s", &tree.Folder{Name: nested[0].Name + "/" + inner[0].Name})
	}
	for i := 0; i < len(nested) && len(outer) > 1 && len(outer) <= maxChoices && (shared || len(nested) == 1); i++ {
		others := slices.DeleteFunc(slices.Clone(outer), func(f *tree.Folder) bool { return f == nested[i] })
		patterns := lists.Map(others, func(f *tree.Folder) string { return "./" + strings.Repeat("*/", top) + tree.Literal(f.Name) }) // in every split
		add(tree.Excluding(strings.Join(patterns, ",")), "only %s holds examples", nested[i])
		if len(nested) == 2 && nested[i].Total >= nested[1-i].Total && folderPart(filepath.Dir(nested[i].Path)).split == "" {
			flags := job.Layout{TrainFrom: filepath.ToSlash(nested[i].Path), TestFrom: filepath.ToSlash(nested[1-i].Path)}
			add(reading.Reading{Layout: flags}, "%s is for training, and the other for the test", nested[i])
		}
	}
	return d
}

// innerFolders returns the folders in f that may be classes. A single one needs a telling name.
func (l *layout) innerFolders(f *tree.Folder) []*tree.Folder {
	if parts := l.classFolders(f); len(parts) > 0 {
		return parts
	}
	if only := l.within(f, noClass); only.Name != f.Name && isTelling(only.Name) {
		return []*tree.Folder{only}
	}
	return nil
}

// doubtDeeper returns a doubt if folders inside the classes have names like classes, else nil.
func (l *layout) doubtDeeper(around *tree.Folder, classes []*tree.Folder) *reading.Doubt {
	storage := storageNames(namesOf(classes))
	for i, f := range classes {
		parts, telling := l.innerFolders(f), map[string]bool{}
		for j, stores := range storageNames(namesOf(parts)) {
			if name := parts[j].Name; isTelling(name) && (!stores || len(parts) == 1) {
				telling[strings.Join(dataset.WordsOf(name), " ")] = true
			}
		}
		if 2*len(f.Images) < f.Total && (len(telling) > 1 || storage[i] && (len(telling) > 0 || len(parts) > 1)) {
			return l.doubtLevels(fmt.Sprintf("in %s, the folder %s holds %s, which may be classes", l.full(around), f.Name, dataset.FirstOf(namesOf(parts))), classes, true)
		}
	}
	return nil
}

// doubtSplit asks which of several folders hold the examples of a split.
func doubtSplit(question, split string, folders []*tree.Folder) error {
	d := &reading.Doubt{Question: question}
	add := func(meaning, from string) {
		c := reading.Choice{Meaning: meaning}
		*sourceFlags(&c.Add.Layout)[slices.Index(dataset.Splits, split)] = from
		d.Choices = append(d.Choices, c)
	}
	if len(folders) > 1 {
		add("all of them are the split "+split, tree.Exactly(pathsOf(folders)...))
	}
	for _, f := range folders[:min(len(folders), maxChoices)] {
		add("only "+f.Name+" is the split "+split, filepath.ToSlash(f.Path))
	}
	return d
}
