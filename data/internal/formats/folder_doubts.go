package formats

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"convoy/internal/jobs/reading"
	"convoy/internal/lists"
	"convoy/job"
)

// depth returns the number of folders around f below the set's folder.
func (f *folder) depth() int { return strings.Count(f.path, string(filepath.Separator)) }

// levels returns the pattern that takes labels from the names of the folders from one depth to another.
func levels(from, to int) reading.Reading {
	return labelsBy("^" + strings.Repeat("[^/]+/", from) + "(" + strings.Repeat("[^/]+/", to-from) + "[^/]+)/")
}

func pathsOf(folders []*folder) []string {
	return lists.Map(folders, func(f *folder) string { return f.path })
}

// doubtLevels asks whether the outer folders are the classes, or the folders inside them.
func (l *layout) doubtLevels(question string, outer []*folder, assumed bool) *reading.Doubt {
	var inner, nested, flat []*folder
	for _, f := range outer {
		if parts := l.innerFolders(f); len(parts) > 0 {
			inner, nested = append(inner, parts...), append(nested, f)
		} else {
			flat = append(flat, f)
		}
	}
	d := &reading.Doubt{Question: question}
	add := func(flags reading.Reading, meaning string, folders ...*folder) {
		names := slices.Compact(slices.Sorted(slices.Values(namesOf(folders))))
		d.Choices = append(d.Choices, reading.Choice{Meaning: fmt.Sprintf(meaning, firstOf(names)), Add: flags})
	}
	if others := slices.DeleteFunc(slices.Clone(outer), func(f *folder) bool { return f.total > maxPreviews || !projectWords.spell(f.name) }); len(others) > 0 && len(others) < len(outer) {
		add(excluding(exactly(pathsOf(others)...)), "the images in %s are not examples", others...)
	}
	top, below := outer[0].depth(), inner[0].depth()
	even := !slices.ContainsFunc(inner, func(f *folder) bool { return f.depth() != below })
	if even {
		add(levels(below, below), "the inner folders are the classes (%s)", inner...)
	}
	var leaves []*folder
	for _, f := range outer {
		leaves = slices.AppendSeq(leaves, f.walk)
	}
	if leaves = slices.DeleteFunc(leaves, func(f *folder) bool { return len(f.images) == 0 }); !even || len(flat) > 0 || !slices.Equal(leaves, inner) {
		add(labelsBy(`([^/]+)/[^/]+$`), "each image's own folder is its class (%s)", leaves...)
	}
	add(levels(top, top), "the outer folders are the classes (%s)", outer...)
	d.Choices[len(d.Choices)-1].Assumed = assumed
	shared := len(setOf(namesOf(inner))) < len(inner)
	if even && shared {
		add(levels(top, below), "both names make up a class, as in %s", &folder{name: nested[0].name + "/" + inner[0].name})
	}
	for i := 0; i < len(nested) && len(outer) > 1 && len(outer) <= maxChoices && (shared || len(nested) == 1); i++ {
		others := slices.DeleteFunc(slices.Clone(outer), func(f *folder) bool { return f == nested[i] })
		patterns := lists.Map(others, func(f *folder) string { return "./" + strings.Repeat("*/", top) + literal(f.name) }) // in every split
		add(excluding(strings.Join(patterns, ",")), "only %s holds examples", nested[i])
		if len(nested) == 2 && nested[i].total >= nested[1-i].total && folderPart(filepath.Dir(nested[i].path)).split == "" {
			flags := job.Layout{TrainFrom: filepath.ToSlash(nested[i].path), TestFrom: filepath.ToSlash(nested[1-i].path)}
			add(reading.Reading{Layout: flags}, "%s is for training, and the other for the test", nested[i])
		}
	}
	return d
}

// innerFolders returns the folders in f that may be classes. A single one needs a telling name.
func (l *layout) innerFolders(f *folder) []*folder {
	if parts := l.classFolders(f); len(parts) > 0 {
		return parts
	}
	if only := l.within(f, noClass); only.name != f.name && isTelling(only.name) {
		return []*folder{only}
	}
	return nil
}

// doubtDeeper returns a doubt if folders inside the classes have names like classes, else nil.
func (l *layout) doubtDeeper(around *folder, classes []*folder) *reading.Doubt {
	storage := storageNames(namesOf(classes))
	for i, f := range classes {
		parts, telling := l.innerFolders(f), map[string]bool{}
		for j, stores := range storageNames(namesOf(parts)) {
			if name := parts[j].name; isTelling(name) && (!stores || len(parts) == 1) {
				telling[strings.Join(wordsOf(name), " ")] = true
			}
		}
		if 2*len(f.images) < f.total && (len(telling) > 1 || storage[i] && (len(telling) > 0 || len(parts) > 1)) {
			return l.doubtLevels(fmt.Sprintf("in %s, the folder %s holds %s, which may be classes", l.full(around), f.name, firstOf(namesOf(parts))), classes, true)
		}
	}
	return nil
}

// doubtSplit asks which of several folders hold the examples of a split.
func doubtSplit(question, split string, folders []*folder) error {
	d := &reading.Doubt{Question: question}
	add := func(meaning, from string) {
		c := reading.Choice{Meaning: meaning}
		*sourceFlags(&c.Add.Layout)[slices.Index(Splits, split)] = from
		d.Choices = append(d.Choices, c)
	}
	if len(folders) > 1 {
		add("all of them are the split "+split, exactly(pathsOf(folders)...))
	}
	for _, f := range folders[:min(len(folders), maxChoices)] {
		add("only "+f.name+" is the split "+split, filepath.ToSlash(f.path))
	}
	return d
}
