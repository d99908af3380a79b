// Package classnames reads the names of a network's classes from the files in which they are
// published: lists, ImageNet's synset files, JSON, and the config.json of timm and Transformers. It
// also decides which class a name means, for all commands.
//
// weights/head.go moves the parameters of matched classes for --weights, and train/classes.go for
// --resume.
package classnames

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"convoy/internal/lists"
	"convoy/internal/text/charset"
)

// List has an entry for each class, in the order of the network's outputs.
type List struct {
	Names []string
	IDs   []string // such as ImageNet's n01440764, by which folders are often named; nil if there are none
	// Synonyms is true if a name may list several, as "tench, Tinca tinca" does.
	Synonyms bool
}

// Any is the number of classes with which Read accepts a list of any length.
const Any = -1

// maxBytes bounds a file. The names of 21,000 classes take 2 MB.
const maxBytes = 16 << 20

// ReadFile is Read for a path.
func ReadFile(path string, classes int) (_ List, err error) {
	f, err := os.Open(path)
	if err != nil {
		return List{}, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	return Read(f, classes)
}

// Read reads the names of that many classes: JSON, or one in each line that is not empty. A line may
// begin with the class's number or its synset.
func Read(r io.Reader, classes int) (l List, err error) {
	decoded, _, err := charset.Decode(r)
	if err != nil {
		return l, err
	}
	content, err := io.ReadAll(io.LimitReader(decoded, maxBytes+1))
	if err != nil {
		return l, err
	}
	text := charset.UTF8(bytes.TrimRight(content, "\x1a\x00"))
	text = trim(fence.ReplaceAllString(strings.ReplaceAll(text, "\u00a0", " "), ""))
	switch {
	case len(content) > maxBytes:
		return l, fmt.Errorf("it has more than %d MiB: %s", maxBytes>>20, want)
	case strings.ContainsFunc(text, func(r rune) bool { return r < ' ' && !unicode.IsSpace(r) }):
		return l, errors.New("it is not a text file: " + want)
	case beginsJSON.MatchString(text):
		l, err = fromJSON([]byte(text))
	default:
		l, err = fromLines(text)
	}
	if err != nil {
		return List{}, err
	}
	return l, l.check(classes)
}

const want = "name a file with one name in each line, or a JSON list"

var (
	beginsJSON = regexp.MustCompile(`^[\[{]\s*["'\[{\]}/]`)
	fence      = regexp.MustCompile("(?m)^```.*$") // of text that was copied from Markdown
)

func (l List) check(classes int) error {
	if n := len(l.Names); n == classes+1 && classes != Any {
		return fmt.Errorf("it has %d names, but the network has %d classes: remove the first, %.40q, if that is a heading or a background class", n, classes, l.Names[0])
	} else if n != classes && classes != Any {
		return fmt.Errorf("it has %d names, but the network has %d classes: give one name for each class, in the order of its outputs", n, classes)
	}
	if class := slices.Index(l.Names, ""); class >= 0 {
		return fmt.Errorf("class %d has no name: give it one", class)
	}
	return nil
}

// trim removes white space and invisible marks around a name.
func trim(s string) string {
	return strings.TrimFunc(s, func(r rune) bool { return unicode.IsSpace(r) || r == '\ufeff' || r == '\u200b' })
}

var (
	// numbered matches "7 cock", "7,cock", and "7: 'cock'," of a Python dictionary.
	numbered = regexp.MustCompile(`^\{?\s*"?(\d{1,6})"?(?:\s*[:,;=|]|\.?\s)\s*(.*?)(?:(['"])\s*\})?$`)
	synset   = regexp.MustCompile(`^"?(n\d{8})"?(?:$|\s*[:,;=|]\s*|\s+)(.*)$`)
)

func fromLines(text string) (l List, err error) {
	var lines []string
	for line := range strings.FieldsFuncSeq(text, func(r rune) bool { return r == '\n' || r == '\r' }) {
		line = strings.Trim(trim(line), ",;\t") // a spreadsheet's empty cells
		if line != "" && line != "{" && line != "}" {
			lines = append(lines, line)
		}
	}
	if parts := matchAll(numbered, lines); parts != nil {
		var numbers, names []string
		for _, p := range parts {
			numbers, names = append(numbers, p[1]), append(names, p[2]+p[3])
		}
		ordered, err := inOrder(numbers, names)
		if err == nil {
			lines = ordered
		} else if numbers[0] == "0" { // otherwise they may be names, such as "20 km/h"
			return l, err
		}
	}
	if parts := matchAll(synset, lines); parts != nil {
		for i, p := range parts {
			l.IDs = append(l.IDs, p[1])
			if p[2] != "" {
				lines[i] = p[2]
			}
		}
	}
	l.Names = lists.Map(lines, unquoted)
	return l, nil
}

// matchAll returns the parts of each line, or nil unless all lines match.
func matchAll(pattern *regexp.Regexp, lines []string) (all [][]string) {
	for _, line := range lines {
		parts := pattern.FindStringSubmatch(line)
		if parts == nil {
			return nil
		}
		all = append(all, parts)
	}
	return all
}

// unquoted removes the quotes of a spreadsheet or of Python.
func unquoted(name string) string {
	if n := len(name); n >= 2 && name[0] == name[n-1] && (name[0] == '"' || name[0] == '\'') {
		name = strings.ReplaceAll(name[1:n-1], `""`, `"`)
	}
	return trim(name)
}

// inOrder sorts values by their numbers, which count from 0 or from 1.
func inOrder[T any](numbers []string, values []T) ([]T, error) {
	first := 1
	if slices.ContainsFunc(numbers, func(n string) bool { return strings.Trim(n, "0") == "" }) {
		first = 0
	}
	ordered, seen := make([]T, len(values)), make([]bool, len(values))
	for i, text := range numbers {
		n, err := strconv.Atoi(text)
		if n -= first; err != nil || n < 0 || n >= len(values) || seen[n] {
			return nil, fmt.Errorf("the number %.20q is repeated or too large for %d names: number the classes from 0, each once", text, len(values))
		}
		ordered[n], seen[n] = values[i], true
	}
	return ordered, nil
}
