package rules

import (
	"cmp"
	"context"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"convoy/internal/data/dataset"
	"convoy/internal/data/sheet"
	"convoy/internal/data/tree"
	"convoy/internal/job/reading"
	"convoy/internal/lists"
	"convoy/internal/notice"
)

// splitList is a file that names the images of one split, as Food-101's train.txt does, or gives each
// image a split, as CUB's train_test_split.txt does.
type splitList struct {
	images  []string
	splits  []string // for each image; nil if the file gives none
	missing []string // lines that name no image
	bare    bool     // its lines have nothing else
}

const maxListBytes = 256 << 20

var partitionWords = vocabulary("split partition")

// isPartition reports whether a file's name says that numbers in it are splits. Those in
// train_split.txt are labels.
func isPartition(path string) bool {
	stem, _ := endingOf(filepath.Base(path))
	split, _ := dataset.SplitOf(stem)
	return partitionWords.occurIn(stem) && (split == "" || slices.Contains(dataset.WordsOf(stem), "partition"))
}

// mayListSplits reports whether t is worth reading as a list.
func (t *surveyed) mayListSplits() bool {
	named := t.split != "" || isPartition(t.path)
	return t.content == nil && (t.splits != nil || named && (t.size > 0 || hasEnding(t.path, ".txt", ".csv", ".lst")))
}

// isBareList reports whether what look like the labels of t are splits, or parts of names with spaces.
func (l *labelled) isBareList(ctx context.Context, t *surveyed) bool {
	if t.Files.Heading != "" || l.o.NamedLabels() != "" && !isPartition(t.path) {
		return false
	}
	list, err := l.readList(ctx, t)
	return err == nil && list.bare
}

// readList reads t as a list.
func (l *labelled) readList(ctx context.Context, t *surveyed) (list splitList, err error) {
	if t.size > 0 && (t.Files.Heading != "" || t.splits != nil) {
		return l.listOfRows(t), nil
	}
	var content string
	if t.inWorkbook() {
		content = t.sheet.text()
	} else if l.books[l.full(t.path)] == nil {
		content, err = l.readText(ctx, t.path, maxListBytes)
	}
	if err = cmp.Or(err, l.indexImages(ctx)); err != nil {
		return list, err
	}
	var marks []string
	partition, bare := isPartition(t.path), 0
	ids := map[string]string{}
	if partition {
		ids = l.numberedImages(ctx, t.path)
	}
	for i, line := range linesOf(content) {
		image, rest := l.imageIn(line, t, ids)
		if image != "" {
			list.images, marks = append(list.images, image), append(marks, rest)
			if rest == "" {
				bare++
			}
		} else if (i > 0 || l.index.isEntry(line)) && line[0] != '#' && !l.at.Tree.Excluded.Has(line) { // else a header or a comment
			list.missing = append(list.missing, line)
		}
	}
	if partition {
		list.splits = splitsOfMarks(marks, t.path)
	}
	list.bare = 2*bare > len(marks) || list.splits != nil
	return list, nil
}

// listOfRows returns the images of a table whose columns are known.
func (l *labelled) listOfRows(t *surveyed) (list splitList) {
	for row, image := range t.images {
		if cell := t.Files.Cell(row); image == "" && !l.index.has(cell) {
			list.missing = append(list.missing, cell)
		} else if image != "" {
			list.images = append(list.images, image)
			if t.splits != nil {
				list.splits = append(list.splits, t.splitAt(row))
			}
		}
	}
	return list
}

const fieldSeparators = " \t,;"

// imageIn returns the image that a line begins with, and the rest of the line.
func (l *labelled) imageIn(line string, t *surveyed, ids map[string]string) (image, rest string) {
	for _, end := range []int{len(line), strings.LastIndexAny(line, fieldSeparators), strings.IndexAny(line, fieldSeparators)} {
		name := strings.Trim(line[:max(end, 0)], fieldSeparators+`"`)
		found, shortened := l.index.find(tidy(cmp.Or(ids[name], name)), t.labelTable, t.split)
		if name != "" && len(found) == 1 && !(shortened && strings.ContainsAny(name, fieldSeparators)) {
			return l.index.images[found[0]].path, strings.Trim(line[end:], fieldSeparators+`"`)
		}
	}
	return "", ""
}

// numberedImages returns the paths by number that images.txt beside a list has, if there is one.
func (l *labelled) numberedImages(ctx context.Context, list string) map[string]string {
	content, err := l.readText(ctx, filepath.Join(filepath.Dir(list), "images.txt"), maxListBytes)
	if err != nil {
		return nil
	}
	ids := map[string]string{}
	for _, line := range linesOf(content) {
		if at := strings.IndexAny(line, fieldSeparators); at > 0 {
			ids[line[:at]] = strings.TrimLeft(line[at:], fieldSeparators)
		}
	}
	return ids
}

// splitsOfMarks returns the splits that words or numbers stand for, or nil. CelebA's partition counts
// train, val and test from 0; CUB marks training images with 1.
func splitsOfMarks(marks []string, path string) (splits []string) {
	column := &sheet.Column{Heading: "is_train"}
	if slices.Contains(marks, "2") || slices.Contains(dataset.WordsOf(filepath.Base(path)), "partition") {
		column.Heading = "partition"
	}
	for _, mark := range marks {
		if splits = append(splits, splitIn(column, mark)); splits[len(splits)-1] == "" {
			return nil
		}
	}
	return splits
}

// of returns the images that the list gives to a split.
func (list splitList) of(split string) (images []string) {
	for i, image := range list.images {
		if list.splits == nil || list.splits[i] == split {
			images = append(images, image)
		}
	}
	return images
}

// documentedSplits returns the unused tables that give splits by documented names, and the flags that
// take these, if s has none of its own.
func (e *evidence) documentedSplits(ctx context.Context, s *listing, unused []*surveyed) (paths []string, flags reading.Reading) {
	if unused = lists.Where(unused, (*surveyed).mayListSplits); len(unused) == 0 || !e.lacksSplits(s) {
		return nil, flags
	}
	examples, listed := s.view(), 0
	slices.SortStableFunc(unused, func(a, b *surveyed) int { return a.rank - b.rank })
	for _, t := range unused {
		list, err := e.reader().readList(ctx, t)
		if err != nil || len(list.images) <= len(list.missing) {
			continue
		}
		_, known := examples[list.images[0]]
		for _, split := range dataset.Splits {
			images, from := list.of(split), sourceFlag(&flags.Layout, split)
			gives := len(images) > 0 && (list.splits != nil || t.split == split)
			if *from == "" && gives && (known || t.labelled() && !t.aside) {
				*from, paths = filepath.ToSlash(t.path), append(paths, t.path)
				listed += len(examples.within(viewOf(images)))
			}
		}
	}
	if flags.ValFrom == "" && flags.TestFrom == "" {
		return nil, flags
	}
	if listed < len(examples) && folderPart(filepath.Dir(flags.TrainFrom)).split == dataset.Train { // it lists one folder
		flags.TrainFrom, paths = "", lists.Where(paths, func(path string) bool { return filepath.ToSlash(path) != flags.TrainFrom })
	}
	return slices.Compact(paths), flags
}

// withDocumentedSplits returns s with the splits that lists with documented names give it, and their flags. It returns nil
// if there are no such lists, or if they would drop examples or change their labels. suspectSplitLists then asks.
func (v *inventory) withDocumentedSplits(ctx context.Context, s *listing) (*listing, reading.Reading) {
	e := s.evidence
	if e == nil || !v.o.Doubts() {
		return nil, reading.Reading{}
	}
	unused, source := e.possibleLists(s)
	paths, flags := e.documentedSplits(ctx, s, unused)
	if paths == nil || source.Path != "" && v.doubtsSource(ctx, s) { // that flag would answer the question unseen
		return nil, reading.Reading{}
	}
	flags = source.With(flags)
	listed, err := v.try(ctx, flags)
	if err != nil || !slices.Equal(listed.Classes, s.Classes) || !maps.Equal(listed.view().within(s.view()), s.view()) {
		return nil, reading.Reading{}
	}
	listed.recorded = cmp.Or(flags.Path, listed.recorded)
	listed.Notes.Add(notice.Notef("listed_splits", "the splits come from %s", few(paths)).Advise("`%s` ignores them", tree.Excluding(tree.Exactly(paths...))))
	return listed, flags
}
