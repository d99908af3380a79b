package reading

import (
	"strings"

	"convoy/internal/text/printable"
)

// Warning says that files were read in the usual way, but may mean something else.
type Warning struct {
	Finding string   // what is suspicious, and how it was read
	Choices []Choice // the other meanings, the likeliest first
}

// String returns one line that is safe for a terminal. Each choice's flags stand between backticks.
func (w Warning) String() string {
	var line strings.Builder
	line.WriteString(w.Finding)
	for i, c := range w.Choices {
		if i == 0 {
			line.WriteString(". If ")
		} else {
			line.WriteString("; if ")
		}
		line.WriteString(c.Meaning + ", add `" + c.Add.String() + "`")
	}
	return printable.Text(line.String())
}
