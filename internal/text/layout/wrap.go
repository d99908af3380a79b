package layout

import (
	"regexp"
	"strings"
	"unicode/utf8"

	"github.com/rivo/uniseg"
)

// Width returns the columns that a text takes: two for a Chinese character, none for an accent.
func Width(text string) int {
	if utf8.RuneCountInString(text) == len(text) {
		return len(text)
	}
	return uniseg.StringWidth(text)
}

// Cut returns the longest beginning of a text that fits a width.
func Cut(text string, width int) string {
	for g := uniseg.NewGraphemes(text); g.Next(); {
		if width -= g.Width(); width < 0 {
			end, _ := g.Positions()
			return text[:end]
		}
	}
	return text
}

// word matches what stays on one line, with the spaces before it. That includes a short quotation
// or parenthesis, a command in backquotes, and a unit or a range that follows.
var word = regexp.MustCompile(` *(?:'[^']{0,60}'|"[^"]{0,60}"|\([^)]{0,20}\))?(?:` + "`[^`]*`" + `|[^ ])*(?: (?:%|(?:m?s|[kKMG]i?B|\d+-\d+)\b)[^ ]*)?`)

// joint matches the pieces of a list with commas, and of a language without spaces.
var joint = regexp.MustCompile(`.*?(?:\D,|[\p{Han}\p{Hiragana}\p{Katakana}][\pM\pP]*|$)`)

// pieces splits a text where a line may end.
func pieces(text string, width int) (all []string) {
	for _, w := range word.FindAllString(text, -1) {
		if Width(strings.TrimSpace(w)) > width && !strings.ContainsAny(w, "/\\`=") {
			all = append(all, joint.FindAllString(w, -1)...)
		} else {
			all = append(all, w)
		}
	}
	return all
}

// Wrap breaks one line into at least one.
func Wrap(text string, width int) []string { return hang(text, width, "") }

// hang is Wrap with an indent before all lines but the first.
func hang(text string, width int, indent string) []string {
	if Width(text) <= width {
		return []string{text}
	}
	return fill(pieces(strings.TrimRight(text, " "), width-len(indent)), width, indent)
}

// wrapAtDots is Wrap for a name whose lines may end after a dot.
func wrapAtDots(name string, width int) []string {
	return fill(strings.SplitAfter(name, "."), width, "")
}

// fill puts as many parts on each line as fit, and an indent before all lines but the first.
func fill(parts []string, width int, indent string) (lines []string) {
	line := ""
	for _, p := range parts {
		if line != "" && Width(line+p) > width {
			lines = append(lines, line)
			line, p = indent, strings.TrimLeft(p, " ")
		}
		line += p
	}
	return append(lines, line)
}

// pasted matches a line of flags that users copy. It must stay one line.
var pasted = regexp.MustCompile(`^    --[a-z]`)

// Lines wraps each line of a text, and indents its continuation.
func Lines(text string, width int) string {
	lines := strings.Split(text, "\n")
	for i, line := range lines {
		if pasted.MatchString(line) {
			continue
		}
		indent := line[:len(line)-len(strings.TrimLeft(line, " "))]
		lines[i] = strings.Join(hang(line, width, indent+gap), "\n")
	}
	return strings.Join(lines, "\n")
}
