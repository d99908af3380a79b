package reading

import (
	"slices"
	"strings"

	"convoy/internal/text/printable"
)

// Warning says that files were read in the usual way, but may mean something else.
type Warning struct {
	Finding string   // what is suspicious, and how it was read
	Choices []Choice // the other meanings, the likeliest first
	// Imported means that an import has read the files, so only another import can take the flags.
	Imported bool
}

// String returns one line that is safe for a terminal. Each choice's flags stand between backticks.
func (w Warning) String() string { return w.line("add") }

// ForJob is String for the record of a job, which is shown by commands that do not take the flags.
func (w Warning) ForJob() string { return w.Afterwards().line("train again with") }

// Afterwards returns w without the assumed choice. That only silences the warning, which is not worth
// another training or import.
func (w Warning) Afterwards() Warning {
	w.Choices = slices.DeleteFunc(slices.Clone(w.Choices), func(c Choice) bool { return c.Assumed })
	return w
}

// Remedy returns the part of String that follows the finding, or "" if there is no choice.
func (w Warning) Remedy() string { return w.remedy("add") }

func (w Warning) line(action string) string {
	line := printable.Text(w.Finding)
	if remedy, found := strings.CutPrefix(w.remedy(action), "if "); found {
		line += ". If " + remedy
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
