// Package corrections reads and writes tables of corrections. Such a table changes the labels of single
// images of a data set, or leaves them out. It never decides which images exist.
//
// A table is CSV with the columns file, label and exclude. It applies to the images below its folder.
// Rows that Convoy writes also have a Basis, by which they follow their photo: see Table.Follow.
// A run records the corrections that it has applied as one line of text: see Record.
package corrections

import (
	"bufio"
	"cmp"
	"os"
	"slices"
	"strings"

	"golang.org/x/text/unicode/norm"

	"convoy/internal/formats/csvout"
	"convoy/internal/lists"
	"convoy/internal/text"
	"convoy/internal/text/printable"
)

// FileName is the name by which a table is found.
const FileName = "convoy-corrections.csv"

// Separator stands between the labels in a cell.
const Separator = "|"

// A Correction says what becomes of one image.
type Correction struct {
	Labels  []string // all its labels; they do not count if it is excluded
	Exclude bool
}

// Equal reports whether two corrections have the same effect.
func (c Correction) Equal(other Correction) bool {
	return c.Exclude == other.Exclude && (c.Exclude || slices.Equal(c.Labels, other.Labels))
}

// Confirms reports whether a correction gives an image the labels that it has.
func (c Correction) Confirms(labels []string) bool {
	parts := func(names []string) []string {
		return slices.Sorted(slices.Values(lists.Map(strings.Split(strings.Join(names, Separator), Separator), Class)))
	}
	return !c.Exclude && slices.Equal(parts(c.Labels), parts(labels))
}

// A Basis says what the user saw when making a correction. Rows that people write have none.
type Basis struct {
	From    []string // the image's labels without any correction; nil if they are not known
	Content Content
}

// A Row is a correction in a table.
type Row struct {
	Correction
	Basis
	File string // as Key gives it, below the data set's folder
	Line int    // for messages

	text   []byte   // in the table's file
	edited []string // the cells, if they differ from the text
}

// A column is one that has a meaning.
type column int

const (
	fileColumn column = iota
	labelColumn
	excludeColumn
	fromColumn
	contentColumn
)

// ContentHeading names the column with each image's Content.
const ContentHeading = "size_and_sha256"

var headings = [...]string{"file", "label", "exclude", "corrected_from", ContentHeading}

// Table has the rows of a file, as one data set sees them.
type Table struct {
	Path string // for messages

	scope   scope
	comma   rune
	header  []string
	columns [len(headings)]int // the place of each column in the header, or -1
	rows    []*Row             // File is "" in those about other sets
	byFile  map[string]*Row
}

// A scope relates the cells of a table to the images and classes of a data set.
type scope interface {
	inSet(cell string) (key string) // "" if the file is not in the set
	cellOf(file string) string
	classIn(cell string) string
	classCell(class string) string
	borrowed() bool
}

// Borrowed reports whether the table was found among the files of a List. That may label them for another task.
func (t *Table) Borrowed() bool { return t.scope.borrowed() }

// A Scope says how the paths in a table relate to those in a data set. The zero value says that they
// are the same.
type Scope struct {
	// Set is the path from the table's folder to the set's, and Table the reverse. One is "".
	Set, Table string
	// Root is the Key of the set's folder, for absolute paths.
	Root string
	// Named means that the user has named the table. Its paths need not begin with Set.
	Named bool
}

// inSet returns the key of a cell's file, or "" if that is not in the set.
func (s Scope) inSet(cell string) string {
	file := Key(strings.TrimSpace(cell))
	if rest, below := strings.CutPrefix(file, s.Root+"/"); below && s.Root != "" {
		return rest
	}
	if rest, below := strings.CutPrefix(file, Key(s.Set)+"/"); below && s.Set != "" {
		return rest
	}
	if s.Set != "" && !s.Named {
		return ""
	}
	if s.Table == "" {
		return file
	}
	return Key(s.Table + "/" + file)
}

func (s Scope) cellOf(file string) string   { return strings.TrimPrefix(s.Set+"/"+file, "/") }
func (Scope) classIn(cell string) string    { return cell }
func (Scope) classCell(class string) string { return class }
func (Scope) borrowed() bool                { return false }

// Key returns a path in the form in which paths are compared. A path has the same key after it was
// written to a table, and on all systems.
func Key(file string) string {
	if isPlain(file) {
		return file
	}
	parts := lists.Map(strings.Split(strings.ReplaceAll(clean(file), `\`, "/"), "/"), strings.TrimSpace)
	return strings.Join(slices.DeleteFunc(parts, func(part string) bool { return part == "" || part == "." }), "/")
}

// isPlain reports whether a path is surely its own key, as most are.
func isPlain(file string) bool {
	for part := range strings.SplitSeq(file, "/") {
		if part == "" || part == "." || strings.ContainsFunc(part, func(c rune) bool { return c <= ' ' || c > '~' || c == '\\' }) {
			return file == ""
		}
	}
	return true
}

// Class is Key for the name of a class.
func Class(name string) string { return csvout.Text(clean(name)) }

func clean(cell string) string {
	return norm.NFC.String(strings.TrimSpace(strings.ReplaceAll(printable.Lines(cell), "\n", `\n`)))
}

// Of returns the row of an image, whose path is below the set's folder.
func (t *Table) Of(file string) (Row, bool) {
	if r := t.byFile[Key(file)]; r != nil {
		return *r, true
	}
	return Row{}, false
}

// Rows returns the first row of each of the set's images, in the order of the table. Do not change them.
func (t *Table) Rows() []*Row {
	return lists.Where(t.rows, func(r *Row) bool { return t.byFile[r.File] == r })
}

// Put sets the correction of an image. Its row keeps its other cells.
func (t *Table) Put(file string, c Correction, b Basis) {
	key := Key(file)
	r := t.byFile[key]
	if r == nil {
		r = &Row{File: key}
		t.rows, t.byFile[key] = append(t.rows, r), r
		t.setCell(r, fileColumn, csvout.Path(t.scope.cellOf(file)))
	}
	t.rows = slices.DeleteFunc(t.rows, func(other *Row) bool { return other.File == key && other != r })
	r.Correction, r.Basis = c, b
	from := t.labelCell(b.From)
	if b.From != nil && from == "" { // an empty cell means that the labels are not known
		from = Separator
	}
	t.setCell(r, labelColumn, t.labelCell(c.Labels))
	t.setCell(r, excludeColumn, text.If(c.Exclude, "yes"))
	t.setCell(r, fromColumn, from)
	t.setCell(r, contentColumn, b.Content.String())
}

func (t *Table) labelCell(labels []string) string {
	return Class(t.scope.classCell(strings.Join(labels, Separator)))
}

// setCell adds the column to the table if that lacks it.
func (t *Table) setCell(r *Row, c column, cell string) {
	if t.columns[c] < 0 {
		if cell == "" {
			return
		}
		t.columns[c], t.header = len(t.header), append(t.header, headings[c])
	}
	r.edited = padded(t.cellsOf(r), t.columns[c]+1)
	r.edited[t.columns[c]] = cell
}

// Remove deletes the correction of an image, if it has one.
func (t *Table) Remove(file string) {
	key := Key(file)
	delete(t.byFile, key)
	t.rows = slices.DeleteFunc(t.rows, func(r *Row) bool { return r.File == key })
}

func padded(cells []string, n int) []string {
	return append(cells, make([]string, max(0, n-len(cells)))...)
}

// maxPadded is the number of cells up to which short rows are filled. More could multiply a table's size.
const maxPadded = 64

// write writes all rows, with the columns that the user has added.
func (t *Table) write(f *os.File) error {
	buffer := bufio.NewWriter(f)
	w := csvout.Writer{To: buffer}
	err := w.Row(t.header...)
	for i := 0; i < len(t.rows) && err == nil; i++ {
		err = w.Row(padded(t.cellsOf(t.rows[i]), min(len(t.header), maxPadded))...)
	}
	if err = cmp.Or(err, buffer.Flush()); err != nil {
		return err
	}
	return w.MarkFile(f)
}

func emptyTable(name string, s scope) *Table {
	t := &Table{Path: name, scope: cmp.Or[scope](s, Scope{}), byFile: map[string]*Row{}}
	t.setHeader(slices.Clone(headings[:fromColumn]))
	return t
}
