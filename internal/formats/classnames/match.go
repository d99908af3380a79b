package classnames

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/text/cases"
	"golang.org/x/text/unicode/norm"

	"convoy/internal/lists"
)

// Unknown is the class of a name that fits no class, or several.
const Unknown = -1

// Match returns the class that each name means. An equal name wins. Otherwise letter case, Unicode
// composition, width and the spelling of a number may differ. Last come IDs and synonyms, and underscores
// match spaces.
func (l List) Match(names []string) []int32 {
	return lists.Map(l.candidates(names), func(classes []int32) int32 {
		if len(classes) != 1 {
			return Unknown
		}
		return classes[0]
	})
}

// Find returns the class that a user means by a name or a synonym, or else by its index.
func (l List) Find(given string) (int, error) {
	l.Synonyms = true
	switch classes := l.candidates([]string{given})[0]; {
	case len(classes) == 1:
		return int(classes[0]), nil
	case len(classes) > 1:
		return 0, fmt.Errorf("%.80q fits the classes %d and %d: give the number", given, classes[0], classes[1])
	}
	if i, err := strconv.Atoi(given); err == nil && i >= 0 && i < len(l.Names) {
		return i, nil
	}
	return 0, fmt.Errorf("%.80q: name one of %s, or a number from 0 to %d", given, lists.First(l.Names, 10), len(l.Names)-1)
}

// candidates returns for each name the classes that fit it most closely.
func (l List) candidates(names []string) [][]int32 {
	found := make([][]int32, len(names))
	lookUp := func(spell func(string) string, namesOf func(class int) []string) {
		if !slices.ContainsFunc(found, func(classes []int32) bool { return classes == nil }) {
			return
		}
		index := map[string][]int32{}
		for class := range l.Names {
			for _, name := range lists.Map(namesOf(class), spell) {
				if have := index[name]; have == nil || have[len(have)-1] != int32(class) {
					index[name] = append(have, int32(class))
				}
			}
		}
		for i, name := range names {
			if found[i] == nil {
				found[i] = index[spell(name)]
			}
		}
	}
	for _, spell := range []func(string) string{strings.Clone, norm.NFC.String, folded} {
		lookUp(spell, func(class int) []string { return l.Names[class:][:1] })
	}
	lookUp(func(name string) string { return folded(strings.ReplaceAll(trim(name), "_", " ")) }, l.namesOf)
	return found
}

// namesOf returns all names of a class.
func (l List) namesOf(class int) []string {
	names := []string{l.Names[class]}
	if l.Synonyms {
		names = append(names, strings.Split(l.Names[class], ",")...)
	}
	if class < len(l.IDs) {
		names = append(names, l.IDs[class])
	}
	return names
}

func folded(name string) string {
	name = FoldWidth(name)
	if n, ok := value(name); ok {
		return strconv.Itoa(n)
	}
	return norm.NFC.String(cases.Fold().String(norm.NFD.String(name)))
}

// number matches 7, 007, the 7.0 of a table of floats, and Transformers' placeholder LABEL_7.
var number = regexp.MustCompile(`^(?i:label_)?([-+]?\d+)(?:\.0+)?$`)

func value(name string) (n int, ok bool) {
	parts := number.FindStringSubmatch(name)
	if parts == nil {
		return 0, false
	}
	n, err := strconv.Atoi(parts[1])
	return n, err == nil
}

// Numbers reports whether all names are whole numbers.
func Numbers(names ...string) bool {
	return !slices.ContainsFunc(names, func(name string) bool { _, ok := value(name); return !ok })
}

// Displaced returns the first class whose name is not its index, or Unknown.
func Displaced(names []string) int {
	for i, name := range names {
		if n, ok := value(name); !ok || n != i {
			return i
		}
	}
	return Unknown
}

// ByValue is Match for a network whose n outputs have no names. Label k means output k. If n labels
// do not count from 0, they mean the outputs in ascending order. ByValue returns nil unless the names
// are different numbers that fit in one of these ways.
func ByValue(n int, names []string) []int32 {
	if len(names) == 0 || !Numbers(names...) {
		return nil
	}
	values := lists.Map(names, func(name string) int { v, _ := value(name); return v })
	sorted := slices.Compact(slices.Sorted(slices.Values(values)))
	if len(sorted) < len(names) || len(names) != n && (sorted[0] < 0 || slices.Max(sorted) >= n) {
		return nil
	}
	return lists.Map(values, func(v int) int32 {
		if len(names) == n {
			v, _ = slices.BinarySearch(sorted, v)
		}
		return int32(v)
	})
}
