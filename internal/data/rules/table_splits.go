package rules

import (
	"cmp"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"convoy/internal/data/dataset"
	"convoy/internal/data/labels"
	"convoy/internal/data/sheet"
	"convoy/internal/data/tree"
	"convoy/internal/job/reading"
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
		if err != nil && len(l.tables) == 0 && l.values == (job.Layout{}) { // else another table has it
			return nil, fmt.Errorf("--split-column: %w", err)
		}
		return c, nil
	}
	named, _ := t.Find(l.o.NamedLabels()) // labels.Choose reports the error
	found := slices.DeleteFunc(l.besideTargets(t), func(c *sheet.Column) bool {
		if c == t.Files || c == t.reasons || labels.IsHeading(c.Heading) || c == named {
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
		return labels.Choice("the splits are in "+c.String(), job.Table{SplitColumn: c.Flag()}, false)
	})
	return nil, labels.Ambiguity(fmt.Sprintf("the splits may be in the columns %s", labels.Columns(found)), append(choices, withoutSplits)...)
}

var withoutSplits = labels.Choice("the table gives no splits", job.Table{SplitColumn: job.TableNone}, false)

// leftOut is the split of the rows that flags for the splits pass over.
const leftOut = "left out"

// namesValue reports whether a flag for a split names a cell, alone or in a list, in any letter case.
func namesValue(flag, cell string) bool {
	flag, cell = strings.ToLower(flag), strings.ToLower(cell)
	globs, _ := tree.ParseGlobs(flag) // it may be no pattern
	return cell != "" && (flag == cell || slices.ContainsFunc(globs, func(g tree.Glob) bool { return g.Reach(cell) == cell }))
}

// splitsOfValues returns the split of each value of a column, which may be nil: by the flags, or else by
// its name. If flags name some values but none for training, the unknown ones train.
func (v *inventory) splitsOfValues(c *sheet.Column) []string {
	if c == nil {
		return nil
	}
	return lists.Map(c.Values, func(cell string) string {
		split := splitIn(c, cell)
		if named := lists.Find(dataset.Splits, func(s string) bool { return namesValue(*sourceFlag(&v.values, s), cell) }); named != "" || v.values == (job.Layout{}) {
			return cmp.Or(named, split)
		} else if split = cmp.Or(split, dataset.Train); *sourceFlag(&v.values, split) != "" {
			return leftOut
		}
		return split
	})
}

// splitAt returns the split that the table gives a row, or "". A run lists leaked images in their split, with a reason
// and without a label. They are left out, unless somebody has labelled them since.
func (t *labelTable) splitAt(row int) string {
	if t.reasons != nil && t.reasons.Cell(row) != "" && !slices.ContainsFunc(t.Labels, func(c *sheet.Column) bool { return c.Cell(row) != "" }) {
		return leftOut
	} else if t.splitOf == nil {
		return t.split
	}
	return t.splitOf[t.splits.Cells[row]]
}

// checkSplitValues returns an ambiguity if the column of splits has a value whose split is unknown.
func (t *labelTable) checkSplitValues() error {
	for row := 0; row < len(t.Lines) && t.splits != nil; row++ {
		if t.splitAt(row) == "" {
			question := fmt.Sprintf("%s has %.40q in the column %s, and a split is train, val or test", t.RowName(row), t.splits.Cell(row), t.splits)
			return labels.Ambiguity(question, append(valueChoices(t.splits, reading.Reading{}), withoutSplits)...)
		}
	}
	return nil
}
