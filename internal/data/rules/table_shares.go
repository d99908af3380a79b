package rules

import (
	"fmt"
	"slices"
	"strings"

	"convoy/internal/data/labels"
	"convoy/internal/data/sheet"
	"convoy/internal/data/tree"
	"convoy/internal/job/reading"
	"convoy/internal/lists"
	"convoy/job"
)

// Several tables may each have a row for the same case, as left.csv and right.csv do for 17_left.png and
// 17_right.png. If the user names them all, the words in which their paths differ divide the images among them.

// ownWords has for each table the words of its path that no other table's has. Numbers are keys or counters.
type ownWords [][]string

// ownWordsOf returns nil unless each table has such a word.
func ownWordsOf(tables []*labelTable) (own ownWords) {
	all := lists.Map(tables, func(t *labelTable) []string { return wordsOf(strings.ToLower(tidy(t.path))) })
	for i, words := range all {
		others := setOf(slices.Concat(slices.Delete(slices.Clone(all), i, i+1)...))
		if words = lists.Where(words, func(word string) bool { return !others[word] && !hasDigit(word) }); words == nil {
			return nil
		}
		own = append(own, words)
	}
	return own
}

// owner returns the only table with a word in an image's path, or -1.
func (own ownWords) owner(m indexed) int {
	words, owner := strings.Fields(m.spell().text), -1
	for i := range own {
		if !slices.ContainsFunc(own[i], func(word string) bool { return slices.Contains(words, word) }) {
			continue
		} else if owner >= 0 {
			return -1
		}
		owner = i
	}
	return owner
}

// shareCases takes from each table the images of the others. It does nothing unless two tables label one
// image, which would be an error.
func (l *labelled) shareCases() error {
	if !overlap(l.tables) {
		return nil
	}
	own := ownWordsOf(l.tables)
	for i, t := range l.tables[:len(own)] {
		var rows, images []int
		for row, image := range t.keyed {
			if image != labels.Missing && !slices.Contains([]int{-1, i}, own.owner(l.index.images[image])) {
				image = labels.Missing
			}
			// A case without an image left keeps one row, which reports that.
			last := len(rows) - 1
			begins := last < 0 || l.index.rowKey(t.naming(), rows[last]) != l.index.rowKey(t.naming(), row)
			switch {
			case begins || image != labels.Missing && images[last] != labels.Missing:
				rows, images = append(rows, row), append(images, image)
			case image != labels.Missing:
				images[last] = image
			}
		}
		if err := t.repeat(rows); err != nil {
			return err
		}
		t.keyed, t.cases = images, t.Files
	}
	return nil
}

// overlap reports whether all tables have rows for cases, and two of them give one image labels.
func overlap(tables []*labelTable) bool {
	if len(tables) < 2 || slices.ContainsFunc(tables, func(t *labelTable) bool { return t.keyed == nil }) {
		return false
	}
	owners := map[int]*labelTable{}
	for _, t := range tables {
		for row, image := range t.keyed {
			if cell := t.Labels[0].Cell(row); image == labels.Missing || cell == "" || sheet.IsNull(cell) {
				continue
			}
			if owners[image] != nil && owners[image] != t {
				return true
			}
			owners[image] = t
		}
	}
	return false
}

// sharedChoice returns the flags that read several tables together, if their names divide the images. add has
// the other flags.
func (x *imageIndex) sharedChoice(tables []*labelTable, add job.Table) []reading.Choice {
	own := ownWordsOf(tables)
	if len(own) < 2 {
		return nil
	}
	examples := make([]string, len(own))
	for _, m := range x.images {
		if i := own.owner(m); i >= 0 && examples[i] == "" && !x.omitted[m.path] {
			examples[i] = fmt.Sprintf("%s labels images such as %s", tables[i].path, m.path)
		}
		if !slices.Contains(examples, "") {
			add.Path = strings.Join(lists.Map(tables, func(t *labelTable) string { return tree.Literal(t.flag()) }), ",")
			return []reading.Choice{labels.Choice(strings.Join(examples, ", and "), add, false)}
		}
	}
	return nil
}
