package reading

import (
	"errors"

	"convoy/internal/text/printable"
)

// Doubt is the error for files that have several plausible meanings.
type Doubt struct {
	Question string   // what is unclear
	Choices  []Choice // the likeliest first
	// Stops means that the assumed choice is so unlikely that only a run's job file gets it.
	Stops bool
}

// IsDoubt reports whether err is or wraps a Doubt. Its last line has flags, so append nothing to it.
func IsDoubt(err error) bool { return errors.As(err, new(*Doubt)) }

// Choice is one meaning of a set's files.
type Choice struct {
	Meaning string  // a clause, such as "the labels are in a.csv"
	Add     Reading // the flags to add to the command
	// Assumed marks the usual meaning, which formats 1 to 3 took without asking. It is read, and the
	// doubt becomes a Warning.
	Assumed bool
}

// Error shows each choice, with its flags on a line of their own.
func (d *Doubt) Error() string { return errors.Join(d.Unwrap()...).Error() }

// Unwrap returns the lines of the message, because printable.Error keeps only the line breaks
// between joined errors.
func (d *Doubt) Unwrap() (lines []error) {
	add := func(line string) { lines = append(lines, errors.New(printable.Text(line))) }
	add(d.Question + ". Add the flags that say what is meant:")
	for _, c := range d.Choices {
		add("  " + c.Meaning + ":")
		add("    " + c.Add.String())
	}
	return lines
}
