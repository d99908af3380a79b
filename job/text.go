package job

import (
	"bytes"
	"fmt"
	"strings"
	"unicode"

	utf "golang.org/x/text/encoding/unicode"
)

// decode returns the text of a file in UTF-8 or UTF-16, with or without a
// byte-order mark, and converts the ends of lines to line feeds. Bytes in other
// encodings stay unchanged: in a comment they do no harm.
func decode(src []byte) string {
	return strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(decodeUnicode(src))
}

func decodeUnicode(src []byte) string {
	order := utf.LittleEndian
	switch { // without a byte-order mark, the first character is ASCII
	case bytes.HasPrefix(src, []byte("\xfe\xff")) || len(src) > 1 && src[0] == 0 && src[1] != 0:
		order = utf.BigEndian
	case !bytes.HasPrefix(src, []byte("\xff\xfe")) && (len(src) < 2 || src[0] == 0 || src[1] != 0):
		return strings.TrimPrefix(string(src), "\ufeff")
	}
	// The decoder replaces invalid characters and never fails. Half of a last one is dropped.
	text, _ := utf.UTF16(order, utf.UseBOM).NewDecoder().Bytes(src[:len(src)&^1])
	return string(text)
}

// These limits of a job file's form are far above what its keys need. The
// parser's time and memory grow with the square of each.
const (
	maxNesting = 32             // levels of values inside each other
	maxItems   = 32             // list items that start in one line; also tags and anchors, which job files do not have
	maxEntries = 1200           // lines in one mapping, or in one list in brackets
	maxQuotes  = 32 * maxLayers // for a list of layers in JSON
	maxCommas  = 32 << 10
)

var (
	errNested = fmt.Errorf("values are nested more than %d levels deep: see examples/lenet.yaml for a valid job file", maxNesting)
	errCrowd  = fmt.Errorf("a mapping or list has more than %d entries: see examples/lenet.yaml for a valid job file", maxEntries)
)

// checkForm rejects text whose form no job file has, before the parser sees it.
// It returns the line. It also counts signs inside quotes, since only the
// parser can tell where quotes begin and end.
func checkForm(text string) (line int, err error) {
	type level struct{ indent, entries int }
	var levels []level // the mappings and lists around the current line
	brackets := 0
	for l := range strings.Lines(text) {
		line++
		body := strings.TrimLeft(l, " \t")
		if body == "" || body[0] == '\n' || body[0] == '#' {
			continue
		}
		indent := len(l) - len(body)
		for len(levels) > 0 && levels[len(levels)-1].indent > indent {
			levels = levels[:len(levels)-1]
		}
		if len(levels) == 0 || levels[len(levels)-1].indent < indent {
			levels = append(levels, level{indent: indent})
		}
		if in := &levels[len(levels)-1]; !strings.HasPrefix(body, "- ") && strings.IndexByte("[]{}", body[0]) < 0 {
			if in.entries++; in.entries > maxEntries {
				return line, errCrowd
			}
		}
		if len(levels) > maxNesting || strings.Count(body, "- ")+strings.Count(body, "-\t")+strings.Count(body, "? ") > maxItems {
			return line, errNested
		}
		for _, r := range []byte(body) {
			switch r {
			case '[', '{':
				brackets++
			case ']', '}':
				brackets = max(0, brackets-1)
			}
			if brackets > maxNesting {
				return line, errNested
			}
		}
	}
	for sign, most := range map[string]int{"!": maxItems, "&": maxItems, `"`: maxQuotes, ",": maxCommas} {
		if strings.Count(text, sign) > most {
			return 1, fmt.Errorf("the file has more than %d %s characters: see examples/lenet.yaml for a valid job file", most, sign)
		}
	}
	return 0, nil
}

// tidy replaces the spaces and quotes that word processors and web pages insert
// by those of YAML. Text in quotes and the inside of values stay unchanged.
func tidy(text string) string {
	if !strings.ContainsFunc(text, func(r rune) bool { return r >= 0x80 || r == '%' || r == '`' }) {
		return text
	}
	var b strings.Builder
	begun := false // the document has begun, so a line with % is text
	for line := range strings.Lines(text) {
		if !begun && strings.HasPrefix(line, "%") {
			b.WriteString("#" + line[1:]) // ignore directives: all versions of YAML read job files alike
			continue
		}
		if strings.HasPrefix(line, "```") { // the mark for code in Markdown, copied with the text
			b.WriteString("#" + line[1:])
			continue
		}
		if t := strings.TrimSpace(line); t != "" && t[0] != '#' && !strings.HasPrefix(t, "---") {
			begun = true
		}
		tidyLine(&b, []rune(line))
	}
	return b.String()
}

// These are the quotes of word processors.
const (
	opening = "“”„«»‘’‚"
	closing = "”“»«’‘"
)

// tidyLine replaces unusual spaces and quotes in a line where they belong to
// YAML's structure.
func tidyLine(b *strings.Builder, line []rune) {
	start := true // a value or a key may begin here
	dashes := true
	curly := true // the rest of the line may have a closing quote
	for i := 0; i < len(line); i++ {
		r := line[i]
		switch {
		case r == '#' && (i == 0 || blank(line[i-1])):
			b.WriteString(string(line[i:]))
			return
		case start && (r == '"' || r == '\''):
			end := i + 1
			for end < len(line) && line[end] != r {
				if r == '"' && line[end] == '\\' {
					end++
				}
				end++
			}
			end = min(end, len(line)-1)
			b.WriteString(string(line[i : end+1]))
			i, start, dashes = end, false, false
		case start && curly && strings.ContainsRune(opening, r):
			end := closes(line, i+1)
			if curly = end > 0; !curly {
				b.WriteRune(r)
				start = false
				break
			}
			b.WriteString("'" + strings.ReplaceAll(string(line[i+1:end]), "'", "''") + "'")
			i, start, dashes = end, false, false
		case r == '\ufeff' || r == '\u200b': // zero width
			if !start && !ends(line, i) {
				b.WriteRune(r)
			}
		case blank(r):
			if r > 0x7f && (start || ends(line, i)) {
				r = ' '
			}
			b.WriteRune(r)
		default:
			b.WriteRune(r)
			dashes = dashes && r == '-'
			start = dashes || strings.ContainsRune(":,[{", r)
		}
	}
}

// blank reports whether r is a space of any width.
func blank(r rune) bool { return unicode.IsSpace(r) || r == '\ufeff' || r == '\u200b' }

// ends reports whether a value ends before position i: only spaces, a comment
// or a sign of YAML follows.
func ends(line []rune, i int) bool {
	for ; i < len(line); i++ {
		if !blank(line[i]) {
			return strings.ContainsRune("#,]}:", line[i])
		}
	}
	return true
}

// closes returns the position of the closing quote at or after position i, or
// 0.
func closes(line []rune, i int) int {
	for ; i < len(line); i++ {
		if strings.ContainsRune(closing, line[i]) && ends(line, i+1) {
			return i
		}
	}
	return 0
}

// tabbed returns the number of the first line indented by a tab, or 0.
func tabbed(text string) int {
	n := 0
	for line := range strings.Lines(text) {
		n++
		body := strings.TrimLeft(line, " \t")
		if strings.Contains(line[:len(line)-len(body)], "\t") && strings.TrimSpace(body) != "" {
			return n
		}
	}
	return 0
}

// tooLong returns the error for a source that is too long for a job file.
func tooLong(filename string, n int) error {
	return fmt.Errorf("%s: %d bytes are too long for a job file: at most %d", filename, n, maxSource)
}
