package reading

import (
	"strings"

	"convoy/internal/text/printable"
)

// Doubt is the error for files that have several plausible meanings.
type Doubt struct {
	Question string   // what is unclear
	Choices  []Choice // the likeliest first
}

// Choice is one meaning of a set's files.
type Choice struct {
	Meaning string  // with the classes that it gives, if they differ
	Add     Reading // the flags to add to the command
	// Assumed marks the meaning that formats 1 to 3 took without asking. A run's job file gets it again.
	Assumed bool
}

// Error shows each choice, with its flags on a line of their own.
func (d *Doubt) Error() string {
	var b strings.Builder
	b.WriteString(printable.Text(d.Question) + ". Add the flags that say what is meant:")
	for _, c := range d.Choices {
		b.WriteString("\n  " + printable.Text(c.Meaning) + ":\n    " + c.Add.String())
	}
	return b.String()
}
