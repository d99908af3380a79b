package reading

import (
	"slices"
	"strings"

	"convoy/internal/lists"
	"convoy/internal/system/platform"
	"convoy/internal/text"
	"convoy/internal/text/printable"
)

// Warning says that files were read in the usual way, but may mean something else.
type Warning struct {
	Finding string   // what is suspicious, and how it was read
	Choices []Choice // the other meanings, the likeliest first
	// Imported means that an import has read the files, so only another import can take the flags.
	Imported bool
}

// String returns one line that is safe for a terminal, and wraps into a few. It has the likeliest choices,
// with their flags between backticks.
func (w Warning) String() string { return w.line("add") }

// ForJob is String for the record of a job, which is shown by commands that do not take the flags.
func (w Warning) ForJob() string { return w.Afterwards().line("train again with") }

// Afterwards returns w without the assumed choice. That only silences the warning, which is not worth
// another training or import.
func (w Warning) Afterwards() Warning {
	w.Choices = slices.DeleteFunc(slices.Clone(w.Choices), func(c Choice) bool { return c.Assumed })
	return w
}

// Remedy returns all choices in the words of String, or "" if there is none.
func (w Warning) Remedy() string { return w.remedy("add") }

func (w Warning) line(action string) string {
	// room is in bytes. The likeliest choice, or all of a few, may take twice that.
	const room, mostColumns = 320, 16
	line := printable.Text(w.Finding)
	assumed, others := lists.Where(w.Choices, func(c Choice) bool { return c.Assumed }), w.Afterwards().Choices
	for n := min(len(others), 3); ; n-- {
		w.Choices = slices.Concat(others[:n], assumed)
		length, complete := len(line)+len(w.remedy(action)), n == 1 || n == len(others)
		if n == 0 || length <= room || complete && length <= 2*room {
			break
		}
	}
	if remedy, found := strings.CutPrefix(w.remedy(action), "if "); found {
		line += ". If " + remedy
	}
	// Other columns of the same table need only their names.
	rest := others[len(w.Choices)-len(assumed):]
	columns := lists.Where(rest, func(c Choice) bool {
		c.Add.LabelColumn = text.If(c.Add.LabelColumn != "", others[0].Add.LabelColumn)
		return c.Add.LabelColumn != "" && c.Add == others[0].Add && len(rest) < len(others)
	})
	if columns = columns[:min(len(columns), mostColumns)]; len(columns) > 0 {
		line += printable.Text("; --label-column also takes " + strings.Join(lists.Map(columns, func(c Choice) string { return platform.Quote(c.Add.LabelColumn) }), ", "))
	}
	if more := len(rest) - len(columns); more > 0 {
		line += "; data check shows " + text.NumberOf(more, "more choice")
	}
	return line
}

func (w Warning) remedy(action string) string {
	if w.Imported {
		action = "import the set again with"
	}
	var cases []string
	for _, c := range w.Choices {
		cases = append(cases, "if "+c.Meaning+", "+action+" `"+c.Add.String()+"`")
	}
	return printable.Text(strings.Join(cases, "; "))
}
