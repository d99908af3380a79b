package rules

import (
	"cmp"
	"context"
	"errors"
	"path/filepath"
	"slices"
	"strings"

	"convoy/internal/data/dataset"
	"convoy/internal/data/labels"
	"convoy/internal/data/sheet"
	"convoy/internal/data/tree"
	"convoy/internal/job/reading"
	"convoy/internal/lists"
)

// surveyed is what a table says when it is read on its own.
type surveyed struct {
	*labelTable
	usual    bool           // replay tries it
	size     int            // the number of rows with an image
	unclear  int            // the number of rows that may mean several
	alike    []string       // those of the first such row
	columns  labels.Columns // that may hold labels
	sure     bool           // their headings say so
	aside    bool           // they seem to describe the files, as sizes and credits do
	faulty   bool           // it may have labels, but cannot be read or joined with the images
	offered  bool           // a warning says that it may have a row for each case
	why      string         // it has no labels of the images
	unchosen error          // asks for the sheet, if this is only the first of several
}

var proseWords = vocabulary("readme license licence copying notice changelog requirement")

// candidates returns the files at any depth that may be tables or lists of images.
func (v *inventory) candidates(sidecars map[string]bool) (paths []string) {
	for f := range v.top.Walk {
		var texts []string
		for _, name := range f.Others {
			stem, ending := endingOf(name)
			switch path := filepath.Join(f.Path, name); {
			case sidecars[path] || v.o.Format == dataset.Parquet && !tree.IsParquet(name):
			case MayHoldLabels(name):
				paths = append(paths, path)
			case (isAnyText(name) || ending == ".lst") && !proseWords.occurIn(stem):
				texts = append(texts, path)
			}
		}
		if len(texts) <= tree.MaxTables {
			paths = append(paths, texts...)
		}
	}
	return paths
}

// survey reads every table on its own. A table's faults are findings, not errors.
func (v *inventory) survey(ctx context.Context) (tables []*surveyed) {
	sidecars := map[string]bool{}
	for _, ending := range sidecarEndings {
		_, files := v.sidecars(ending)
		if files = slices.Compact(files); len(files) < 2 || v.o.Format == dataset.Parquet {
			continue
		}
		for _, file := range files {
			sidecars[file] = true
		}
		if l, path, err := v.joinSidecars(ctx, ending); err != nil {
			tables = append(tables, &surveyed{labelTable: &labelTable{path: path}, faulty: true, why: err.Error()})
		} else {
			tables = append(tables, l.examine(ctx, path))
		}
		tables[len(tables)-1].ending = ending
	}
	usual := setOf(v.usualTables())
	for _, path := range v.candidates(sidecars) {
		if ctx.Err() != nil {
			break
		}
		t := v.reader().examine(ctx, path)
		t.usual, t.faulty = usual[path], t.faulty && MayHoldLabels(filepath.Base(path))
		tables = append(tables, t)
	}
	return tables
}

// examine finds the images of a table, and the columns that may label them.
func (l *labelled) examine(ctx context.Context, path string) *surveyed {
	t := &surveyed{labelTable: &labelTable{path: path, part: l.partOf(path)}}
	if t.why = l.displaced(t.labelTable); t.why != "" {
		return t
	}
	why, err := l.open(ctx, t.labelTable)
	ambiguity, undecided := errors.AsType[*reading.Ambiguity](err)
	if undecided && t.Files == nil && len(ambiguity.Choices) > 0 { // the user is asked if this table is chosen
		flags, _ := assumed(ambiguity, true)
		if next := withFlags(l.o, cmp.Or(flags, ambiguity.Choices[0].Add)); next.Given() != l.o.Given() {
			l.o = next
			t = l.examine(ctx, path)
			if ambiguity.Choices[0].Add.Sheet != "" {
				t.unchosen = err
			}
			return t
		}
	}
	t.why = why
	if t.Files != nil {
		l.findImages(t)
	}
	switch {
	case err != nil && (t.Files == nil || l.o.NamedLabels() != "" && !undecided):
		t.why, t.faulty = err.Error(), t.Files == nil && !isAnyText(path)
	case why != "":
	case t.content == nil && l.isBareList(ctx, t):
		t.why = "it has no labels"
	case t.size == 0:
		t.why, t.faulty = "no row matches exactly one image", len(l.omitted) == 0
	case t.size == 1 && len(t.Lines) > 2 && len(l.omitted) == 0 && !l.index.joinOf(t.Files).paths: // such as a heading loss, and loss.png
		t.why = "only one of its rows names an image"
	default:
		t.Labels = l.labeller().compared(t.Labels)
		t.weighColumns(l.o.NamedLabels() != "")
	}
	return t
}

func (l *labelled) findImages(t *surveyed) {
	t.images = make([]string, len(t.Lines))
	for row := range t.Lines {
		if t.content != nil {
			t.images[row] = t.imageName(row)
		} else if _, found, _ := l.imagesOf(t.labelTable, row, t.splitAt(row)); len(found) == 1 && !l.omits("", found[0]) {
			t.images[row] = l.index.images[found[0]].path
		} else if len(found) > 1 && len(found) <= mostChoices && !slices.ContainsFunc(found, func(i int) bool { return l.omits("", i) }) {
			t.unclear++
			if t.alike == nil {
				t.alike = lists.Map(found, func(i int) string { return l.index.images[i].path })
			}
		}
		if t.images[row] != "" {
			t.size++
		}
	}
}

// weighColumns keeps the columns that most likely hold labels. named means that the user has chosen them.
func (t *surveyed) weighColumns(named bool) {
	if t.columns = t.Labels; len(t.columns) == 0 {
		t.columns = t.unusedColumns()
	}
	stem, _ := endingOf(filepath.Base(t.path))
	placed := slices.ContainsFunc(t.Columns, func(c *sheet.Column) bool { return c != t.Files && sheet.Key(c.Heading) == "x" }) // then y is a coordinate
	sure := lists.Where(t.columns, func(c *sheet.Column) bool {
		return named || c.Named || labels.IsHeading(c.Heading) && (!placed || sheet.Key(c.Heading) != "y")
	})
	likely := lists.Where(t.columns, func(c *sheet.Column) bool { return !describesFiles(c) })
	switch {
	case len(t.Labels) > 1: // a column for each class
		t.sure, t.aside = named, len(likely) == 0 && !named
	case len(sure) > 0:
		t.columns, t.sure = sure, true
	case len(likely) > 0 && !isAside(stem):
		t.columns = likely
	default:
		t.aside = true
	}
}

// describesFiles reports whether a column has credits, identifiers or measurements.
func describesFiles(c *sheet.Column) bool {
	words := dataset.WordsOf(c.Heading)
	identifies := len(words) > 0 && words[len(words)-1] == "id"
	return identifies || asideWords.occurIn(c.Heading) || measures(c)
}

// measures reports whether a column has many numbers with decimals.
func measures(c *sheet.Column) bool {
	const grades = 20 // such as 1.5, which may be classes
	cells, distinct := c.Size()
	isFraction := func(cell string) bool { return sheet.IsNumber(cell) && strings.Contains(labels.Fold(cell), ".") }
	return distinct > min(grades, cells/2) && most(c.Count(isFraction), cells)
}

// labelled reports whether t may have labels of some images.
func (t *surveyed) labelled() bool { return len(t.columns) > 0 }

// column returns t's column that corresponds to one of another table, or nil.
func (t *surveyed) column(like *sheet.Column) *sheet.Column {
	if c, err := t.Find(like.Flag()); err == nil && c != t.Files {
		return c
	} else if t.sure {
		return t.columns[0]
	}
	return nil
}

// addTo adds the labels that t has in a column, which may be nil, to a view.
func (t *surveyed) addTo(v view, c *sheet.Column) {
	for row := 0; row < len(t.images) && c != nil; row++ {
		image, label := t.images[row], strings.Trim(c.Cell(row), `[]"'`)
		if len(t.Labels) > 1 {
			label = t.marked(row)
		}
		switch before := v[image]; {
		case image == "" || label == "" || sheet.IsNull(label) || before == label || len(before) > dataset.MaxClassName:
		case before == "":
			v[image] = label
		default:
			v[image] = before + "+" + label
		}
	}
}

// marked names the classes that a row marks.
func (t *surveyed) marked(row int) string {
	var names []string
	for _, c := range t.Labels {
		if labels.IsYes(c.Cell(row)) {
			names = append(names, c.String())
		}
	}
	return cmp.Or(strings.Join(names, "+"), "none")
}
