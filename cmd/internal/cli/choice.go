package cli

import (
	"strings"

	"convoy/internal/lists"
	"convoy/internal/runs"
	"convoy/internal/text/layout"
)

// PrintChoice prints how the model auto has chosen a job's network. It prints nothing for nil.
func PrintChoice(out *Printer, c *runs.ModelChoiceJSON) {
	if c == nil {
		return
	}
	for _, rows := range c.Tables() {
		rows[0] = lists.Map(rows[0], strings.ToUpper)
		out.Table(layout.Table{}, rows)
	}
	for _, sentence := range c.Sentences() {
		out.Printf("%s\n", sentence)
	}
}
