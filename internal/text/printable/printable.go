// Package printable escapes untrusted names so that they are safe to display. The name of a file,
// a class or a tensor may have escape sequences, line breaks, direction marks or bytes that are
// not UTF-8.
//
// The functions write such characters as escapes and keep backslashes, so applying one
// twice changes nothing. Call them at the boundary: in a stream, a table or a picture.
package printable

import (
	"fmt"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// Text returns one line in which every character can be seen. The escapes are those of Go.
func Text(text string) string { return escape(text, strconv.IsPrint, goEscape) }

// Lines is Text for finished output. It keeps line breaks, tabs and spaces of all widths.
func Lines(text string) string { return escape(text, inLines, goEscape) }

// JSON is Lines for encoded JSON, whose values stay the same.
func JSON(text string) string {
	return escape(text, inLines, func(char string) (escaped string) {
		for _, unit := range utf16.Encode([]rune(char)) {
			escaped += fmt.Sprintf(`\u%04x`, unit)
		}
		return escaped
	})
}

// Is reports whether Text would leave a text as it is.
func Is(text string) bool { return Text(text) == text }

// Sprintf is fmt.Sprintf with Text applied to strings and errors. Line breaks in the format stay.
func Sprintf(format string, args ...any) string {
	safe := make([]any, len(args))
	for i, arg := range args {
		switch v := arg.(type) {
		case string:
			arg = Text(v)
		case error:
			arg = Text(v.Error())
		}
		safe[i] = arg
	}
	return fmt.Sprintf(format, safe...)
}

func inLines(r rune) bool { return r == '\n' || r == '\t' || strconv.IsGraphic(r) }

func goEscape(char string) string {
	quoted := strconv.Quote(char)
	return quoted[1 : len(quoted)-1]
}

// escape replaces each invalid byte, and each character that is not kept.
func escape(text string, keep func(rune) bool, escaped func(char string) string) string {
	const joiners = "\u200c\u200d" // used inside words of some languages, and in emoji
	var b strings.Builder
	done := 0
	for at := 0; at < len(text); {
		r, size := utf8.DecodeRuneInString(text[at:])
		if r == utf8.RuneError && size == 1 || !keep(r) && !strings.ContainsRune(joiners, r) {
			b.WriteString(text[done:at] + escaped(text[at:at+size]))
			done = at + size
		}
		at += size
	}
	if done == 0 {
		return text
	}
	return b.String() + text[done:]
}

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
