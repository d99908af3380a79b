package rules

import (
	"regexp"
	"slices"
	"strings"

	"convoy/internal/data/tree"
	"convoy/internal/lists"
)

// --group-pattern chooses a place for the keys. This file writes patterns after an example, and tries them.

// patternOf returns the plainest pattern that finds the keys of f in a sample of the paths, or else the closest.
func (c contest) patternOf(f *fit) (best string) {
	var with, without []int
	for i, key := range f.keyOf {
		if key != "" {
			with = append(with, i)
		} else {
			without = append(without, i)
		}
	}
	sample, example := slices.Concat(spaced(with), spaced(without)), with[len(with)/2]
	fewest := len(sample) + 1
	for _, pattern := range c.index.patternsFor(tree.Slashed(c.images[example].path), f.keyOf[example]) {
		re, err := regexp.Compile(pattern)
		if err != nil { // the path is not in UTF-8
			continue
		}
		errors := 0
		for _, i := range sample {
			if c.foundBy(re, c.images[i]) != f.keyOf[i] {
				errors++
			}
			if errors == fewest {
				break
			}
		}
		if errors < fewest {
			best, fewest = pattern, errors
		}
		if fewest == 0 {
			break
		}
	}
	return best
}

// foundBy returns the key that a pattern finds in an image's path, or "".
func (c contest) foundBy(re *regexp.Regexp, m indexed) string {
	if found := re.FindStringSubmatch(tree.Slashed(m.path)); found != nil && c.known[c.index.keyOf(found[1])] {
		return c.index.keyOf(found[1])
	}
	return ""
}

// spaced returns up to sampledImages elements at uneven distances, which no period of the names can match.
func spaced(all []int) (some []int) {
	step := 1 + len(all)/sampledImages
	for first := 0; first < len(all); first += step {
		some = append(some, all[min(first+len(some)%step, len(all)-1)])
	}
	return some
}

var (
	runs       = regexp.MustCompile(`\d+|[\pL\pM]+`)
	textRuns   = regexp.MustCompile(`\d+|\D+`)
	tokenRuns  = regexp.MustCompile(`[_. -]+|[^_. -]+`)
	separating = regexp.MustCompile(`^[_. -]`)
)

// patternsFor returns patterns that may find a key wherever a path has it, the plainest first.
func (x *imageIndex) patternsFor(path, key string) (all []string) {
	words := runs.FindAllStringIndex(withoutEnding(path), maxWords)
	for i, first := range words {
		for _, last := range words[i:] {
			if start, end := first[0], last[1]; x.keyOf(path[start:end]) == key {
				all = append(all, patternsAround(path[:start], path[start:end], path[end:])...)
			}
		}
	}
	slices.SortStableFunc(all, func(a, b string) int { return strings.Count(a, "[") - strings.Count(b, "[") })
	return all
}

// patternsAround returns patterns that find the middle of a path, by the text before it or by its position.
func patternsAround(before, middle, after string) (all []string) {
	folders := strings.LastIndexByte(before, '/') + 1
	outer, inner := strings.Repeat(`[^/]*/`, strings.Count(before, "/")), strings.Repeat(`/[^/]*`, strings.Count(after, "/"))
	heads := generalised(before[folders:])
	for _, group := range append(generalised(middle), `[^/.]+`) {
		group = "(" + group + ")"
		all = append(all, heads[0]+group)
		for _, head := range heads {
			all = append(all, "^"+outer+head+group, `(?:^|/)`+head+group+`[^/]*`+inner+"$")
		}
		all = append(all, group+`\.\w+$`)
	}
	return all
}

// generalised returns patterns for texts like s: with other numbers, with other words too, and with anything
// between the same number of separators.
func generalised(s string) []string {
	replace := func(runs *regexp.Regexp, pattern func(run string) string) string {
		return strings.Join(lists.Map(runs.FindAllString(s, -1), pattern), "")
	}
	byNumbers := func(other func(string) string) string {
		return replace(textRuns, func(run string) string {
			if digits.MatchString(run) {
				return `\d+`
			}
			return other(run)
		})
	}
	return []string{
		byNumbers(regexp.QuoteMeta),
		byNumbers(func(string) string { return `[^/\d]*` }),
		replace(tokenRuns, func(run string) string {
			if separating.MatchString(run) {
				return `[_. -]+`
			}
			return `[^/_. -]+`
		}),
	}
}
