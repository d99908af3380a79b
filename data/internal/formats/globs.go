package formats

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

// glob matches paths below a set's folder, as a line of .gitignore does: without a slash at any
// depth, and a folder with everything in it.
type glob struct {
	text     string
	elements []string
}

// parseGlobs reads patterns with commas between them.
func parseGlobs(list string) (globs []glob, err error) {
	for _, text := range splitAtCommas(list) {
		pattern := strings.TrimRight(norm.NFC.String(text), "/")
		if pattern == "" {
			continue
		} else if !strings.Contains(pattern, "/") {
			pattern = "**/" + pattern
		}
		g := glob{text, strings.Split(path.Clean("/" + pattern)[1:], "/")}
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

// slashed returns a path as patterns see it.
func slashed(name string) string {
	return norm.NFC.String(charset.UTF8([]byte(filepath.ToSlash(name))))
}

// reach returns the first elements of a path that g matches, or "".
func (g glob) reach(name string) string {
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
				matched[i+1], _ = path.Match(element, slashed(name)) // parseGlobs has checked it
			}
		}
		matched[0] = false
	}
	return filepath.Join(names[:1+slices.Index(matched[1:], true)]...)
}

var globEscapes = strings.NewReplacer(`\`, `\\`, `*`, `\*`, `?`, `\?`, `[`, `\[`, `,`, `\,`)

// literal returns the pattern that matches a name.
func literal(name string) string {
	if strings.HasPrefix(name, " ") {
		return `\` + globEscapes.Replace(slashed(name))
	}
	return globEscapes.Replace(slashed(name))
}

// exactly returns the patterns that match only these paths.
func exactly(paths ...string) string {
	return strings.Join(lists.Map(paths, func(name string) string {
		if name = literal(name); !strings.Contains(name, "/") {
			return "./" + name
		}
		return name
	}), ",")
}
