package layouts

import (
	"bytes"
	"encoding/csv"
	"encoding/json"
	"fmt"
	"net/url"
	"path"
	"slices"
	"strings"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"

	"convoy/data"
	"convoy/internal/lists"
)

type column struct {
	heading string
	cell    func(i int, e example) string
}

func firstLabel(_ int, e example) string { return e.labels[0] }

// attribute is a column that is independent of the labels.
func attribute(heading string, values ...string) column {
	return column{heading, func(i int, _ example) string { return values[noise(i, uint64(10+len(heading)), len(values))] }}
}

// rows returns the headings and the cells of a split, or of all examples for "".
func (l *layout) rows(split string, columns []column) [][]string {
	rows := [][]string{lists.Map(columns, func(c column) string { return c.heading })}
	for i, e := range l.examples {
		if split == "" || e.split == split {
			rows = append(rows, lists.Map(columns, func(c column) string { return c.cell(i, e) }))
		}
	}
	return rows
}

func (l *layout) csv(comma rune, split string, columns ...column) []byte {
	return csvOf(comma, l.rows(split, columns))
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

func (l *layout) inTables() {
	stem, folder := l.stems(), l.storage()
	splitColumn := l.splits != nil && l.has(3, "a column of splits")
	splitFolders := l.splits != nil && !splitColumn && l.has(2, "folders of splits")
	l.place(func(i int, e example) string {
		if splitFolders {
			return path.Join(l.splits[e.split], folder(i), stem(i))
		}
		return path.Join(folder(i), stem(i))
	})
	file := l.fileColumn()
	columns := slices.Concat([]column{file}, l.labelColumns())
	for _, c := range l.otherColumns() {
		columns = slices.Insert(columns, pick(l, 0, len(columns)), c)
	}
	if splitColumn {
		columns = append(columns, column{pick(l, "split", "subset"), func(_ int, e example) string { return l.splits[e.split] }})
	}
	write, name := l.tableWriter(), pick(l, "labels", "metadata", "annotations", "Data_Entry_2017", "meta/labels")
	switch rows := l.rows("", columns); {
	case l.splits != nil && !splitColumn:
		for _, split := range []string{data.Train, data.Val, data.Test} {
			write(l.splits[split], l.rows(split, columns))
		}
	case l.suffers(8, "a table in two parts"):
		write(name+"_1", rows[:len(rows)/2])
		write(name+"_2", slices.Concat(rows[:1], rows[len(rows)/2:]))
	case l.suffers(6, "a rival table"):
		write(pick(l, "a_first_try", "labels_old", "second_opinion"), l.rows("", []column{file, attribute("label", l.classes...)}))
		fallthrough
	default:
		write(name, rows)
	}
	if l.has(8, "a table of sizes") {
		l.files["sizes.csv"] = l.csv(',', "", file, attribute("width", "4"), attribute("height", "4"))
	}
	l.addCompanions()
}

// tableWriter chooses a format and an encoding.
func (l *layout) tableWriter() func(name string, rows [][]string) {
	comma, code, lines := pick(l, ',', ',', ';', '\t'), encoding.Nop, false
	switch {
	case l.legacy != nil && l.suffers(2, "a legacy encoding"):
		code = l.legacy
	case l.has(5, "a byte order mark"):
		code = pick(l, unicode.UTF8BOM, unicode.UTF16(unicode.LittleEndian, unicode.UseBOM))
	default:
		lines = l.has(6, "JSON Lines")
	}
	return func(name string, rows [][]string) {
		switch {
		case len(rows) == 1:
		case lines:
			l.files[name+".jsonl"] = jsonLinesOf(rows)
		default:
			l.files[name+".csv"] = must(code.NewEncoder().Bytes(csvOf(comma, rows)))
		}
	}
}

func (l *layout) fileColumn() column {
	heading := pick(l, "file", "image", "filename", "Image Index", "path", "image_id")
	if l.suffers(6, "an awkward heading of files") {
		heading = pick(l, "Bild", "x", "name, full", "source")
	}
	spell := pick(l, path.Clean, path.Base, func(p string) string { return strings.TrimSuffix(path.Base(p), ".png") },
		func(p string) string { return `C:\Users\me\` + strings.ReplaceAll(p, "/", `\`) })
	if l.suffers(6, "Label Studio's paths") {
		spell = pick(l, func(p string) string { return "/data/local-files/?d=" + (&url.URL{Path: p}).EscapedPath() },
			func(p string) string { return "/data/upload/3/f93ee7cc-" + url.PathEscape(path.Base(p)) })
	}
	return column{heading, func(_ int, e example) string { return spell(e.path) }}
}

func (l *layout) labelColumns() []column {
	heading := pick(l, "label", "class", "Category", "labels")
	if l.suffers(3, "an awkward heading of labels") {
		heading = pick(l, "dx", "Befund", "kind, final", "what's this?", "choice", "none")
	}
	if !slices.ContainsFunc(words[1:], func(w []string) bool { return slices.Equal(w, l.classes) }) {
		return []column{{heading, firstLabel}}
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
		return []column{{heading, func(_ int, e example) string { return string(must(json.Marshal(e.labels))) }}}
	}
	separator := pick(l, " ", "|", ",", "; ")
	return []column{{heading, func(_ int, e example) string { return strings.Join(e.labels, separator) }}}
}

func (l *layout) markColumns() []column {
	yes, no := []string{"1"}, []string{pick(l, "0", "0.0", "-1")}
	if l.suffers(2, "blank and uncertain marks") {
		yes, no = pick(l, []string{"1.0"}, []string{"1.0", "1.0", "-1.0"}), []string{"0.0", ""}
	}
	return lists.Map(l.classes, func(class string) column {
		return column{class, func(i int, e example) string {
			if slices.Contains(e.labels, class) {
				return yes[noise(i, 6, len(yes))]
			}
			return no[noise(i, 7, len(no))]
		}}
	})
}

func (l *layout) otherColumns() (columns []column) {
	if l.suffers(3, "a running number") { // which may name other images
		columns = append(columns, column{pick(l, "id", "index", "Unnamed: 0"), func(i int, _ example) string { return fmt.Sprint(len(l.examples) - i) }})
	}
	if l.suffers(3, "attributes") {
		columns = append(columns, attribute("Sex", "F", "M"), attribute(pick(l, "annotator", "camera", "site"), "1", "2", "3"))
	}
	if l.suffers(5, "patients") {
		columns = append(columns, column{"patient_id", func(i int, _ example) string { return fmt.Sprint("P", i/3) }})
	}
	if l.has(5, "a constant column") {
		columns = append(columns, attribute("licence", "CC0"))
	}
	return columns
}
