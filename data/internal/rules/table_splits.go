package rules

import (
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"convoy/data/internal/dataset"
	"convoy/data/internal/labels"
	"convoy/data/internal/sheet"
	"convoy/internal/jobs/reading"
	"convoy/internal/lists"
	"convoy/job"
)

// A row's split follows from the first of these that says one: a column, the table's name, the
// table's folder, and the image's folder.

// part is what the name of a table or of a folder says about its examples.
type part struct {
	name  string
	split string // "" if it says nothing
	rank  int    // as splitOf returns it
}

// shardName matches the numbers of a file that is one of several, as in train-00000-of-00003.
var shardName = regexp.MustCompile(`-\d+-of-(\d+)(-[0-9a-f]+)?$`)

// partOf returns the part that a table's path names.
func partOf(path string) part {
	stem, _ := endingOf(filepath.Base(path))
	p := part{name: shardName.ReplaceAllString(stem, "")}
	if p.split, p.rank = dataset.SplitOf(p.name); p.split != "" || filepath.IsAbs(path) {
		return p
	}
	return folderPart(filepath.Dir(path))
}

// folderPart returns the folder in a path that most surely is a split.
func folderPart(path string) (best part) {
	for name := range strings.SplitSeq(filepath.ToSlash(path), "/") {
		if split, rank := dataset.SplitOf(name); split != "" && (best.split == "" || rank < best.rank) {
			best = part{name, split, rank}
		}
	}
	return best
}

// partOf is partOf with the user's choice of the test examples.
func (l *labelled) partOf(path string) part {
	p := partOf(path)
	if p.split == dataset.Test && strings.EqualFold(p.name, l.o.TestSplit) {
		p.rank = -1
	}
	return p
}

// isSplitHeading reports whether a heading surely says that its column has splits.
func isSplitHeading(heading string) bool {
	return slices.Contains([]string{"split", "splits", "partition", "isvalid", "isval", "istest", "istrain", "istraining"}, sheet.Key(heading))
}

// splitIn returns the split that a cell names, or "".
func splitIn(c *sheet.Column, cell string) string {
	if split, _ := dataset.SplitOf(cell); split != "" {
		return split
	}
	cell = labels.Fold(cell)
	asked, isQuestion := strings.CutPrefix(sheet.Key(c.Heading), "is") // as in fastai's is_valid
	asked, _ = dataset.SplitOf(asked)
	switch {
	case !isQuestion || asked == "":
		if sheet.Key(c.Heading) == "partition" { // CelebA's
			return map[string]string{"0": dataset.Train, "1": dataset.Val, "2": dataset.Test}[cell]
		}
	case cell == "1" || cell == "true":
		return asked
	case (cell == "0" || cell == "false") && asked == dataset.Train:
		return dataset.Test
	case cell == "0" || cell == "false":
		return dataset.Train
	}
	return ""
}

// splitColumn returns the column of splits, or nil.
func (l *labelled) splitColumn(t *labelTable) (*sheet.Column, error) {
	switch want := l.o.Table.SplitColumn; {
	case want == job.TableNone:
		return nil, nil
	case want != "":
		c, err := t.Find(want)
		if err != nil && len(l.tables) == 0 {
			return nil, fmt.Errorf("--split-column: %w", err)
		}
		return c, nil
	}
	named, _ := t.Find(l.o.Table.LabelColumn) // labels.Choose reports the error
	found := slices.DeleteFunc(slices.Clone(t.Columns), func(c *sheet.Column) bool {
		if c == t.Files || labels.IsHeading(c.Heading) || c == named {
			return true
		}
		cells, distinct := c.Size()
		isWord := func(cell string) bool { return len(dataset.WordsOf(cell)) <= 2 && splitIn(c, cell) != "" }
		return cells == 0 || !isSplitHeading(c.Heading) && (distinct > 16 || 10*c.Count(isWord) < 9*cells)
	})
	if len(found) == 0 {
		return nil, nil
	}
	splitsOf := func(c *sheet.Column) []string {
		return lists.Map(c.Values, func(cell string) string { return splitIn(c, cell) })
	}
	if !slices.ContainsFunc(found[1:], func(c *sheet.Column) bool {
		return !slices.Equal(c.Cells, found[0].Cells) || !slices.Equal(splitsOf(c), splitsOf(found[0]))
	}) {
		return found[0], nil
	}
	choices := lists.Map(found, func(c *sheet.Column) reading.Choice {
		trains := c.Count(func(cell string) bool { return splitIn(c, cell) == dataset.Train })
		return labels.Choice(fmt.Sprintf("%s (%d of %d rows train)", c, trains, len(c.Cells)), job.Table{SplitColumn: c.Flag()}, false)
	})
	return nil, labels.Doubt(fmt.Sprintf("the splits may be in the columns %s", labels.Columns(found)), append(choices, withoutSplits)...)
}

var withoutSplits = labels.Choice("read no splits from the table", job.Table{SplitColumn: job.TableNone}, false)

// splitAt returns the split that the table gives a row, or "".
func (t *labelTable) splitAt(row int) string {
	if t.splits == nil {
		return t.split
	}
	return splitIn(t.splits, t.splits.Cell(row))
}

// rowSplits returns a function that gives a row's split, or "" if the table says nothing.
func (t *labelTable) rowSplits() (func(row int) string, error) {
	c := t.splits
	if c == nil {
		return func(int) string { return t.split }, nil
	}
	splits := make([]string, len(c.Values))
	for row, at := range c.Cells {
		if splits[at] != "" {
			continue
		}
		if splits[at] = splitIn(c, c.Cell(row)); splits[at] == "" {
			return nil, labels.Doubt(fmt.Sprintf("%s has %.40q in the column %s, and a split is train, val or test", t.Place(row), c.Cell(row), c), withoutSplits)
		}
	}
	return func(row int) string { return splits[c.Cells[row]] }, nil
}
