package split

import (
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"convoy/internal/text/printable"
)

// A cut takes a part of each path. find returns where the parentheses of pattern match, or an empty
// range. Most cuts find that without the pattern, which would be too slow for a million paths.
type cut struct {
	pattern string
	find    func(file string) (start, end int)
}

func cutOf(pattern string) cut {
	re := regexp.MustCompile(pattern)
	return cut{pattern, func(file string) (start, end int) {
		if at := re.FindStringSubmatchIndex(file); at != nil {
			return at[2], at[3]
		}
		return 0, 0
	}}
}

const anyFolder = "[^/]*/"

// folderCut takes the folders from first to last, counted from 0.
func folderCut(first, last int) cut {
	pattern := "^" + strings.Repeat(anyFolder, first) + "(" + strings.Repeat(anyFolder, last-first) + "[^/]*)/"
	return cut{pattern, func(file string) (start, end int) {
		for k := 0; k <= last; k++ {
			if k == first {
				start = end
			}
			n := strings.IndexByte(file[end:], '/')
			if n < 0 {
				return 0, 0
			}
			end += n + 1
		}
		return start, end - 1
	}}
}

// tail returns where a path's last folders begin, or −1 if it has fewer.
func tail(file string, folders int) int {
	at := strings.LastIndexByte(file, '/')
	for range folders {
		if at < 0 {
			return -1
		}
		at = strings.LastIndexByte(file[:at], '/')
	}
	return at + 1
}

// A stem is the beginning of a file's name. length returns 0 if the name has none.
type stem struct {
	pattern string
	length  func(name string) int
}

// cut takes the stem, and some folders before it.
func (s stem) cut(folders int) cut {
	return cut{"(" + strings.Repeat(anyFolder, folders) + s.pattern + ")[^/]*$", func(file string) (start, end int) {
		start, name := tail(file, folders), tail(file, 0)
		if n := s.length(file[name:]); n > 0 && start >= 0 {
			return start, name + n
		}
		return 0, 0
	}}
}

const separators = "_. -"

func isDigit(c byte) bool     { return '0' <= c && c <= '9' }
func isSeparator(c byte) bool { return c == '_' || c == '.' || c == ' ' || c == '-' }

// stems end after one of a name's first numbers, after one of its first words, or before its last
// word. In each list, a stem extends the one before.
func stems() [][]stem {
	var numbers, words []stem
	for n := 1; n <= 4; n++ {
		numbers = append(numbers, runs(n, "[^/0-9]", "[0-9]", isDigit))
		words = append(words, runs(n, "["+separators+"]", "[^/"+separators+"]", func(c byte) bool { return !isSeparator(c) }))
	}
	return [][]stem{numbers, words, {{"[^/]*[_ -]", func(name string) int { return strings.LastIndexAny(name, "_ -") + 1 }}}}
}

// runs returns the stem that ends with the n-th run of the characters inside. in tells them from
// those outside.
func runs(n int, outside, inside string, in func(byte) bool) stem {
	pattern := outside + "*" + inside + "+"
	if n > 1 {
		pattern += fmt.Sprintf("(?:%s+%s+){%d}", outside, inside, n-1)
	}
	return stem{pattern, func(name string) int {
		left := n
		for i := range len(name) {
			if endsRun := in(name[i]) && (i+1 == len(name) || !in(name[i+1])); endsRun {
				if left--; left == 0 {
					return i + 1
				}
			}
		}
		return 0
	}}
}

var number = regexp.MustCompile(`[0-9]+`)

// affixCuts returns the cut that drops what some names add to others, as rose_crop2 does to rose, if
// they add only a few things. A pattern cannot drop a prefix after a folder that it keeps.
func affixCuts(files []string, folders int) []cut {
	const mostAffixes = 16
	bare := func(file string) string {
		return strings.TrimSuffix(file[max(tail(file, folders), 0):], path.Ext(file))
	}
	names, prefixes, suffixes := make(map[string]bool, len(files)), map[string]bool{}, map[string]bool{}
	for _, file := range files {
		names[bare(file)] = true
	}
	add := func(to map[string]bool, affix string) {
		if printable.Is(affix) {
			to[number.ReplaceAllLiteralString(regexp.QuoteMeta(affix), "[0-9]+")] = true
		}
	}
	for name := range names {
		for i := tail(name, 0) + 1; i < len(name); i++ {
			if isSeparator(name[i]) && names[name[:i]] {
				add(suffixes, name[i:])
				break
			}
			if isSeparator(name[i]) && folders == 0 && names[name[i+1:]] {
				add(prefixes, name[:i+1])
				break
			}
		}
	}
	if n := len(prefixes) + len(suffixes); n == 0 || n > mostAffixes {
		return nil
	}
	anyOf := func(affixes map[string]bool) string {
		if len(affixes) == 0 {
			return ""
		}
		return "(?:" + strings.Join(slices.Sorted(maps.Keys(affixes)), "|") + ")*"
	}
	return []cut{cutOf(anyOf(prefixes) + "(" + strings.Repeat(anyFolder, folders) + "[^/]+?)" + anyOf(suffixes) + "[.][^./]*$")}
}
