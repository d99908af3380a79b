package reading

import (
	"path"
	"regexp"
	"slices"
	"strings"
)

// This file shortens the regular expressions that messages offer for --label-pattern and --group-pattern.
// Detection uses general patterns, which are hard to read. A user's own paths seldom need that generality.

// SimplestPattern returns the shortest of a few plain patterns that finds the same part as general in each of the paths, or
// else general itself. The paths have slashes, and general is valid.
func SimplestPattern(general string, paths []string) string {
	re := regexp.MustCompile(general)
	wanted, _ := Pattern("", general)
	first := slices.IndexFunc(paths, func(p string) bool { return wanted(p) != "" })
	if first < 0 {
		return general
	}
	example := paths[first]
	at := re.FindStringSubmatchIndex(example)
	before, part, after := example[:at[2]], example[at[2]:at[3]], example[at[3]:]
	paths = slices.Concat(variants(before, part, after), paths)
	for _, pattern := range candidates(before, part, after) {
		found, err := Pattern("", pattern)
		if err != nil || len(pattern) >= len(general) { // a path need not be in UTF-8
			continue
		}
		if !slices.ContainsFunc(paths, func(p string) bool { return found(p) != wanted(p) }) {
			return pattern
		}
	}
	return general
}

var decimal = regexp.MustCompile(`^[0-9]+\.[0-9]+$`)

// variants returns paths that a later set may have in place of an example, because a run applies its pattern to
// those sets too: the same name in other folders, and with a negative number.
func variants(before, part, after string) (all []string) {
	if decimal.MatchString(part) {
		all = append(all, before+"-"+part+after)
	}
	if inName := !strings.Contains(part+after, "/"); inName {
		name := path.Base(before + part + after)
		all = append(all, name, "Day2/"+name, "day_2/"+name)
	}
	return all
}

// candidates returns patterns that may find part between before and after, the shortest first.
func candidates(before, part, after string) (all []string) {
	heads, tails := []string{""}, []string{"", `\.\w+$`}
	if before != "" {
		heads = append(heads, shapeOf(before[len(before)-1:]))
	}
	if after != "" {
		next := strings.TrimSuffix(shapeOf(after[:1]), "+")
		tails = append(tails, next, next+`[^/]*$`)
	}
	for _, group := range []string{shapeOf(part), `-?` + shapeOf(part), `[A-Za-z]+`, `[\d.]+`, `-?[\d.]+`, `[^/_]+`} {
		for _, head := range heads {
			for _, tail := range tails {
				all = append(all, head+"("+group+")"+tail)
			}
		}
	}
	slices.SortStableFunc(all, func(a, b string) int { return len(a) - len(b) })
	return all
}

var runs = regexp.MustCompile(`[0-9]+|[a-z]+|[A-Z]+|[^0-9a-zA-Z]+`)

// shapeOf returns a pattern for texts like s, with other letters and digits: [a-z]+_\d+ for p_17.
func shapeOf(s string) string {
	return runs.ReplaceAllStringFunc(s, func(run string) string {
		switch c := run[0]; {
		case '0' <= c && c <= '9':
			return `\d+`
		case 'a' <= c && c <= 'z':
			return `[a-z]+`
		case 'A' <= c && c <= 'Z':
			return `[A-Z]+`
		}
		return strings.ReplaceAll(regexp.QuoteMeta(run), " ", `\s`) // job files drop spaces at the ends of a value
	})
}
