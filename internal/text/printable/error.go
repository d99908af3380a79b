package printable

import (
	"strings"
)

// Error returns the message of an error as Text. Only errors.Join starts a new line, however deep
// it is wrapped, so a name with a line break cannot pass for a message of its own.
func Error(err error) string {
	text := err.Error()
	var causes []error
	switch e := err.(type) {
	case interface{ Unwrap() []error }:
		causes = e.Unwrap()
	case interface{ Unwrap() error }:
		causes = []error{e.Unwrap()}
	}
	var b strings.Builder
	for i, cause := range causes {
		if cause == nil {
			continue
		}
		before, after, found := strings.Cut(text, cause.Error())
		if !found {
			continue
		}
		if i == 0 || before != "\n" {
			before = Text(before)
		}
		b.WriteString(before + Error(cause))
		text = after
	}
	return b.String() + Text(text)
}
