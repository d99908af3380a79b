package tree

import (
	"fmt"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/text/unicode/norm"

	"convoy/internal/lists"
	"convoy/internal/system/platform"
	"convoy/internal/text/charset"
)

// Glob matches paths below a set's folder, as a line of .gitignore does: without a slash at any
// depth, and a folder with everything in it.
type Glob struct {
	text     string
	elements []string
}

// ParseGlobs reads patterns with commas between them.
func ParseGlobs(list string) (globs []Glob, err error) {
	for _, text := range splitAtCommas(list) {
		pattern := strings.TrimRight(norm.NFC.String(text), "/")
		if pattern == "" {
			continue
		} else if !strings.Contains(pattern, "/") {
			pattern = "**/" + pattern
		}
		g := Glob{text, strings.Split(path.Clean("/" + pattern)[1:], "/")}
		for _, element := range g.elements {
			if _, err := path.Match(element, ""); err != nil {
				return nil, fmt.Errorf(`%s is not a pattern: put \ before a [ or \ that is part of a name`, platform.Quote(text))
			}
		}
		globs = append(globs, g)
	}
	return globs, nil
}

// splitAtCommas keeps a comma that follows a backslash, and drops spaces after the others.
func splitAtCommas(list string) (parts []string) {
	start := 0
	for i := 0; i < len(list); i++ {
		switch list[i] {
		case '\\':
			i++
		case ',':
			parts, start = append(parts, list[start:i]), i+1
		}
	}
	return lists.Map(append(parts, list[start:]), func(part string) string { return strings.TrimLeft(part, " ") })
}

// Slashed returns a path as patterns see it.
func Slashed(name string) string {
	return norm.NFC.String(charset.UTF8([]byte(filepath.ToSlash(name))))
}

// Reach returns the first elements of a path that g matches, or "".
func (g Glob) Reach(name string) string {
	names := strings.Split(filepath.ToSlash(name), "/")
	matched := make([]bool, len(names)+1) // the pattern so far matches this many names
	matched[0] = true
	for _, element := range g.elements {
		if element == "**" {
			for i := range names {
				matched[i+1] = matched[i+1] || matched[i]
			}
			continue
		}
		for i, name := range slices.Backward(names) {
			matched[i+1] = matched[i]
			if matched[i] {
				matched[i+1], _ = path.Match(element, Slashed(name)) // ParseGlobs has checked it
			}
		}
		matched[0] = false
	}
	return filepath.Join(names[:1+slices.Index(matched[1:], true)]...)
}

var globEscapes = strings.NewReplacer(`\`, `\\`, `*`, `\*`, `?`, `\?`, `[`, `\[`, `,`, `\,`)

// Literal returns the pattern that matches a name.
func Literal(name string) string {
	if strings.HasPrefix(name, " ") {
		return `\` + globEscapes.Replace(Slashed(name))
	}
	return globEscapes.Replace(Slashed(name))
}

// Exactly returns the patterns that match only these paths.
func Exactly(paths ...string) string {
	return strings.Join(lists.Map(paths, func(name string) string {
		if name = Literal(name); !strings.Contains(name, "/") {
			return "./" + name
		}
		return name
	}), ",")
}
