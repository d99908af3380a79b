package layouts

import (
	"bytes"
	"encoding/csv"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"net/url"
	"path"
	"slices"
	"strings"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"

	"convoy/internal/lists"
)

type column struct {
	heading string
	cell    namer
	said    bool // the cells are in the layout's words already
}

func firstLabel(_ int, e example) string { return e.labels[0] }
func wholePath(_ int, e example) string  { return e.path }
func baseName(_ int, e example) string   { return path.Base(e.path) }

// attribute is a column that is independent of the labels.
func attribute(heading string, values ...string) column {
	purpose := uint64(crc32.ChecksumIEEE([]byte(heading)))
	return column{heading: heading, cell: func(i int, _ example) string { return values[noise(i, purpose, len(values))] }}
}

// filter chooses the examples of a table.
type filter = func(i int, e example) bool

func all(int, example) bool { return true }

func within(dir string) filter {
	return func(_ int, e example) bool { return path.Dir(e.path) == dir }
}

// folders lists the folders that hold examples.
func (l *Layout) folders() []string {
	return slices.Compact(slices.Sorted(slices.Values(lists.Map(l.examples, func(e example) string { return path.Dir(e.path) }))))
}

// rows returns the headings and the cells of a table, in the layout's words.
func (l *Layout) rows(has filter, columns []column) [][]string {
	rows := [][]string{lists.Map(columns, func(c column) string { return l.say(c.heading) })}
	for i, e := range l.examples {
		if has(i, e) {
			rows = append(rows, lists.Map(columns, func(c column) string {
				if c.said {
					return c.cell(i, e)
				}
				return l.say(c.cell(i, e))
			}))
		}
	}
	return rows
}

func (l *Layout) putCSV(name string, columns ...column) {
	l.put(name+".csv", csvOf(',', l.rows(all, columns)))
}

func csvOf(comma rune, rows [][]string) []byte {
	var b bytes.Buffer
	w := csv.NewWriter(&b)
	w.Comma = comma
	check(w.WriteAll(rows))
	return b.Bytes()
}

func jsonLinesOf(rows [][]string) (b []byte) {
	for _, row := range rows[1:] {
		object := map[string]string{}
		for k, cell := range row {
			object[rows[0][k]] = cell
		}
		b = append(append(b, must(json.Marshal(object))...), '\n')
	}
	return b
}

func (l *Layout) inTables() {
	l.chooseClasses(l.suffers, slices.Concat(awkward, cased))
	l.chooseSplits()
	l.draw()
	stem := l.stems(func(n int, trait string) bool { return l.suffers(2*n, trait) })
	folder, stored := l.storage()
	splitColumn := l.splits != nil && l.has(3, "a column of splits")
	splitFolders := l.splits != nil && !splitColumn && l.has(2, "folders of splits")
	l.place(func(i int, e example) string {
		if splitFolders {
			return path.Join(l.splits[e.split], folder(i), stem(i, e))
		}
		return path.Join(folder(i), stem(i, e))
	})
	file, labels := l.fileColumn(), l.labelColumns()
	columns := slices.Concat([]column{file}, labels)
	for _, c := range l.otherColumns() {
		columns = slices.Insert(columns, pick(l, 0, len(columns)), c)
	}
	if splitColumn {
		heading := pick(l, "split", "split", "subset", l.language.split)
		columns = append(columns, column{heading: heading, cell: func(_ int, e example) string { return l.splits[e.split] }})
		l.disguisedSplits = !isDocumented(heading) && l.documentedSplits() < len(l.splits)
	}
	write, name := l.tableWriter(), pick(l, "labels", "metadata", "annotations", "Data_Entry_2017", "meta/labels", l.language.label)
	table := func(name string, has filter) { write(name, l.rows(has, columns)) }
	documentedHeading := len(labels) == 1 && isDocumented(labels[0].heading)
	switch {
	case l.splits != nil && !splitColumn:
		for split, name := range l.splits {
			table(name, func(_ int, e example) bool { return e.split == split })
		}
		// Class folders may each have a table of credits.
		l.disguisedSplits = splitFolders && !documentedHeading && l.documentedSplits() < len(l.splits)
	case l.splits == nil && l.suffers(8, "tables of several folds"):
		l.inFolds(table, name)
	case stored && l.suffers(6, "a table in each folder"):
		for _, dir := range l.folders() {
			table(path.Join(dir, path.Base(name)), within(dir))
		}
	case l.suffers(8, "a table in two parts"):
		table(name+"_1", func(i int, _ example) bool { return i < len(l.examples)/2 })
		table(name+"_2", func(i int, _ example) bool { return i >= len(l.examples)/2 })
	case l.suffers(6, "a rival table"):
		write(pick(l, "a_first_try", "labels_old", "second_opinion"), l.rows(all, []column{file, attribute("label", l.classes...)}))
		fallthrough
	default:
		table(name, all)
	}
	evidentStorage := stored && (documentedHeading || l.files["labels.csv"] != nil)
	l.disguisedSplits = l.disguisedSplits || stored && !evidentStorage // class folders beside a table of their splits
	if l.shows(8, "a table of sizes") {
		l.putCSV("sizes", file, attribute("width", "4"), attribute("height", "4"))
	}
	l.addCompanions()
}

// inFolds writes the tables of a cross-validation. The splits of any fold are right, and so are new ones.
func (l *Layout) inFolds(table func(name string, has filter), whole string) {
	form, folds := pick(l, "%s_subset%d", "folds/%s_%d", "fold%[2]d/%[1]s"), pick(l, 3, 5)
	names := pick(l, []string{"train", "test", "val"}, l.language.splits)
	heldOut := names[1:pick(l, 2, 3)]
	for fold := range folds {
		part := func(i int) int { return (i + fold) % folds }
		table(fmt.Sprintf(form, names[0], fold), func(i int, _ example) bool { return part(i) >= len(heldOut) })
		for k, name := range heldOut {
			table(fmt.Sprintf(form, name, fold), func(i int, _ example) bool { return part(i) == k })
		}
	}
	if l.has(2, "a table of all folds") {
		table(whole, all)
	}
}

// tableWriter chooses a format and an encoding.
func (l *Layout) tableWriter() func(name string, rows [][]string) {
	comma, code, lines := pick(l, ',', ',', ';', '\t'), encoding.Nop, false
	switch {
	case slices.Equal(l.classes, l.language.classes) && l.suffers(2, "a legacy encoding"):
		code = l.language.legacy
	case l.has(5, "a byte order mark"):
		code = pick(l, unicode.UTF8BOM, unicode.UTF16(unicode.LittleEndian, unicode.UseBOM))
	default:
		lines = l.has(6, "JSON Lines")
	}
	return func(name string, rows [][]string) {
		if lines {
			l.put(name+".jsonl", jsonLinesOf(rows))
		} else {
			l.put(name+".csv", must(code.NewEncoder().Bytes(csvOf(comma, rows))))
		}
	}
}

func (l *Layout) fileColumn() column {
	heading := pick(l, "file", "image", "filename", "Image Index", "path", "image_id")
	if l.suffers(6, "an awkward heading of files") {
		heading = pick(l, "Bild", "x", "name, full", "source", l.language.file)
	}
	spell := pick(l, path.Clean, path.Base, func(p string) string { return strings.TrimSuffix(path.Base(p), ".png") },
		func(p string) string { return l.say(`C:\Users\me\`) + strings.ReplaceAll(p, "/", `\`) })
	if l.suffers(6, "Label Studio's paths") { // their beginnings are that program's syntax
		spell = pick(l, func(p string) string { return "/data/local-files/?d=" + (&url.URL{Path: p}).EscapedPath() },
			func(p string) string { return "/data/upload/3/f93ee7cc-" + url.PathEscape(path.Base(p)) })
	}
	return column{heading: heading, said: true, cell: func(_ int, e example) string { return spell(l.say(e.path)) }}
}

func (l *Layout) labelColumns() []column {
	heading := pick(l, "label", "class", "Category", "labels")
	if l.suffers(3, "an awkward heading of labels") {
		heading = pick(l, "dx", "Befund", "kind, final", "what's this?", "choice", "none", l.language.label, l.language.label)
	}
	if !slices.ContainsFunc(ordinary[1:], func(w []string) bool { return slices.Equal(w, l.classes) }) {
		return []column{{heading: heading, cell: firstLabel}}
	}
	several := l.has(3, "multi-label")
	for i, e := range l.examples {
		if other := l.classes[noise(i, 5, len(l.classes))]; several && other != e.labels[0] {
			l.examples[i].labels = slices.Sorted(slices.Values(append(e.labels, other)))
		}
	}
	switch {
	case l.has(4, "a column for each class"):
		return l.markColumns()
	case several && l.has(3, "lists"):
		return []column{{heading: heading, cell: func(_ int, e example) string { return string(must(json.Marshal(e.labels))) }}}
	}
	separator := pick(l, " ", "|", ",", "; ")
	return []column{{heading: heading, cell: func(_ int, e example) string { return strings.Join(e.labels, separator) }}}
}

func (l *Layout) markColumns() []column {
	yes, no := []string{"1"}, []string{pick(l, "0", "0.0", "-1")}
	if l.suffers(2, "blank and uncertain marks") {
		yes, no = pick(l, []string{"1.0"}, []string{"1.0", "1.0", "-1.0"}), []string{"0.0", ""}
	}
	return lists.Map(l.classes, func(class string) column {
		return column{heading: class, cell: func(i int, e example) string {
			if slices.Contains(e.labels, class) {
				return yes[noise(i, 6, len(yes))]
			}
			return no[noise(i, 7, len(no))]
		}}
	})
}

func (l *Layout) otherColumns() (columns []column) {
	if l.suffers(3, "a running number") { // which may name other images
		columns = append(columns, column{heading: pick(l, "id", "index", "Unnamed: 0"), cell: func(i int, _ example) string { return fmt.Sprint(len(l.examples) - i) }})
	}
	if l.suffers(3, "attributes") {
		columns = append(columns, attribute("Sex", "F", "M"), attribute(pick(l, "annotator", "camera", "site"), "1", "2", "3"))
	}
	if l.suffers(5, "patients") {
		columns = append(columns, column{heading: "patient_id", cell: func(i int, _ example) string { return fmt.Sprint("P", i/3) }})
	}
	if l.has(5, "a constant column") {
		columns = append(columns, attribute("licence", "CC0"))
	}
	return columns
}
