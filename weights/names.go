package weights

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"sync"

	"convoy/internal/zoo"
)

// wrappers are the parts that DataParallel, AveragedModel and torch.compile add to names.
var wrappers = regexp.MustCompile(`(^|\.)((module|_orig_mod)\.)+`)

func unwrapped(name string) string { return wrappers.ReplaceAllString(name, "$1") }

// A dialect is how another program names the layers of a model.
type dialect struct {
	marker       *regexp.Regexp
	renames      []zoo.Rename
	extraEpsilon float32
}

var dialects = sync.OnceValue(func() (all []dialect) {
	var seen [][]zoo.Rename
	for _, m := range zoo.All {
		if r := m.Names.Renames; !slices.ContainsFunc(seen, func(s []zoo.Rename) bool { return slices.Equal(s, r) }) {
			seen, all = append(seen, r), append(all, dialect{regexp.MustCompile(m.Names.Marker), r, m.Names.ExtraEpsilon})
		}
	}
	return all
})

// spell gives the layers of a file the names that the models have for them, without a prefix. It
// returns the zoo.Names.ExtraEpsilon of the file's network.
func spell(file []*layer, prefix string) (extraEpsilon float32) {
	var renames []zoo.Rename
	for _, d := range dialects() {
		if slices.ContainsFunc(file, func(l *layer) bool { return d.marker.MatchString(l.name) }) {
			renames, extraEpsilon = append(renames, d.renames...), max(extraEpsilon, d.extraEpsilon)
		}
	}
	rename := zoo.NewRenamer(renames)
	for _, l := range file {
		l.spelled = rename(strings.TrimPrefix(unwrapped(l.name), prefix))
	}
	return extraEpsilon
}

var token = regexp.MustCompile(`\d+|[^\d.]+`)

// positionsOf cuts the names of a file's layers into words and numbers, for comparePositions.
func positionsOf(file []*layer) map[*layer][]string {
	var renames []zoo.Rename
	for _, m := range zoo.All {
		if first := m.Names.First; first != "" && slices.ContainsFunc(file, func(l *layer) bool { return l.spelled == first }) {
			renames = m.Names.Order
		}
	}
	all, rename := map[*layer][]string{}, zoo.NewRenamer(renames)
	for _, l := range file {
		all[l] = token.FindAllString(rename(l.spelled), -1)
	}
	return all
}

// comparePositions sorts conv2 before conv10. The order is certain if numbers decide it.
func comparePositions(a, b []string) (order int, certain bool) {
	for i := range min(len(a), len(b)) {
		switch {
		case a[i] == b[i]:
		case numbered(a[i]) && numbered(b[i]):
			return cmp.Or(cmp.Compare(len(a[i]), len(b[i])), cmp.Compare(a[i], b[i])), true
		default:
			return cmp.Compare(a[i], b[i]), false
		}
	}
	return cmp.Compare(len(a), len(b)), false
}

// numbered reports whether a name begins with a position in a sequence.
func numbered(name string) bool { return name != "" && name[0] >= '0' && name[0] <= '9' }
