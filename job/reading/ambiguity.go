package reading

import (
	"errors"

	"convoy/internal/text/printable"
)

// Ambiguity is the error for files that have several plausible meanings.
type Ambiguity struct {
	Question string   // what is unclear
	Choices  []Choice // the likeliest first
	// Stops means that the assumed choice is so unlikely that only a run's job file gets it.
	Stops bool
}

// IsAmbiguity reports whether err is or wraps an Ambiguity. Its last line has flags, so append nothing to it.
func IsAmbiguity(err error) bool { return errors.As(err, new(*Ambiguity)) }

// Choice is one meaning of a set's files.
type Choice struct {
	Meaning string  // a clause, such as "the labels are in a.csv"
	Add     Reading // the flags to add to the command
	// Assumed marks the usual meaning, which formats 1 to 3 took without asking. It is read, and the
	// ambiguity becomes a Warning.
	Assumed bool
}

// Error shows each choice, with its flags on a line of their own.
func (d *Ambiguity) Error() string { return errors.Join(d.Unwrap()...).Error() }

// Unwrap returns the lines of the message, because printable.Error keeps only the line breaks
// between joined errors.
func (d *Ambiguity) Unwrap() (lines []error) {
	add := func(line string) { lines = append(lines, errors.New(printable.Text(line))) }
	add(d.Question + ". Add the flags that say what is meant:")
	for _, c := range d.Choices {
		add("  " + c.Meaning + ":")
		add("    " + c.Add.String())
	}
	return lines
}
