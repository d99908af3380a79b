package reading

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"convoy/internal/lists"
	"convoy/internal/text"
	"convoy/internal/text/printable"
)

// Ambiguity is the error for files that have several plausible meanings.
type Ambiguity struct {
	Question string   // what is unclear
	Choices  []Choice // the likeliest first
	// Stops means that the assumed choice is so unlikely that only a run's job file gets it. Otherwise the files
	// are first read with that choice, and the question comes only if another choice gives another set.
	Stops bool
	// Remote means that the other choices are so unlikely that a note takes the place of the question.
	Remote bool
	// Also has the questions that would remain after any answer to this one.
	Also []*Ambiguity
}

// Assumed returns the usual meaning, or the zero Choice.
func (d *Ambiguity) Assumed() Choice {
	return lists.Find(d.Choices, func(c Choice) bool { return c.Assumed })
}

// IsAmbiguity reports whether err is or wraps an Ambiguity. Its last line has flags, so append nothing to it.
func IsAmbiguity(err error) bool { return errors.As(err, new(*Ambiguity)) }

// Choice is one meaning of a set's files.
type Choice struct {
	Meaning string  // a clause, such as "the labels are in a.csv"
	Add     Reading // the flags to add to the command
	// Assumed marks the usual meaning. A run's job file gets it without a question.
	Assumed bool
	// A choice of a column takes one line, with its flags and some of its Values. Topic stands above such
	// lines, as in "Which column has the labels?". Users may paste a whole line, so quote cells for a shell.
	Topic, Values string
	// Then has the answers to the question that such a choice leads to, if it does.
	Then []Choice
}

// Error shows each choice, with its flags on a line of their own.
func (d *Ambiguity) Error() string { return errors.Join(d.Unwrap()...).Error() }

// Unwrap returns the lines of the message, because printable.Error keeps only the line breaks
// between joined errors.
func (d *Ambiguity) Unwrap() []error {
	request := "Add the flags that say what is meant:"
	if len(d.Also) > 0 {
		request = "Add the flags that answer each question:"
	}
	lines := append([]string{printable.Text(d.Question) + ". " + request}, Lines(d.Choices, false)...)
	lines = append(lines, Lines(furtherAnswers(d.Choices), false)...)
	for _, other := range d.Also {
		if other.Choices[0].Topic == "" {
			lines = append(lines, "Also, "+printable.Text(other.Question)+":")
		}
		lines = append(lines, Lines(other.Choices, false)...)
	}
	return lists.Map(lines, errors.New)
}

// furtherAnswers returns the answers that some columns need too. Columns with the same answers share them.
func furtherAnswers(choices []Choice) (all []Choice) {
	for len(choices) > 0 {
		then := choices[0].Then
		alike := func(c Choice) bool {
			return slices.EqualFunc(c.Then, then, func(a, b Choice) bool { return a.Add == b.Add })
		}
		columns := lists.Map(lists.Where(choices, alike), func(c Choice) string { return cmp.Or(c.Add.LabelColumn, c.Add.FileColumn) })
		for _, c := range then {
			c.Topic, c.Values = "With "+strings.Join(columns, " or ")+", also add"+text.If(len(then) > 1, " one of these")+":", c.Meaning
			all = append(all, c)
		}
		choices = slices.DeleteFunc(slices.Clone(choices), alike)
	}
	return all
}

// Lines shows choices on a terminal. Unless they are numbered, each line of flags can be pasted into a command.
func Lines(choices []Choice, numbered bool) (lines []string) {
	const aligned = 44 // longer flags do not move the values of the other lines
	widths, topic := map[string]int{}, ""
	for _, c := range choices {
		if n := utf8.RuneCountInString(c.Add.String()); n <= aligned {
			widths[c.Topic] = max(widths[c.Topic], n)
		}
	}
	for i, c := range choices {
		number := ""
		if numbered {
			number = fmt.Sprintf("%*d) ", len(fmt.Sprint(len(choices))), i+1)
		}
		switch {
		case c.Topic == "":
			lines = append(lines, "  "+number+c.Meaning+":", "    "+c.Add.String())
		case c.Topic != topic:
			lines = append(lines, "  "+c.Topic)
			fallthrough
		default:
			lines = append(lines, fmt.Sprintf("    %s%-*s  # %s", number, widths[c.Topic], c.Add, c.Values))
		}
		topic = c.Topic
	}
	return lists.Map(lines, printable.Text)
}
