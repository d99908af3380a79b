package weights

import (
	"cmp"
	"maps"
	"slices"
	"strings"
)

// A part is layers of a file that may be a network: a dictionary of tensors, or those of its
// layers whose names have a prefix.
type part struct {
	dictionary string   // its key
	prefix     string   // "", or with a dot at its end
	file, all  []*layer // the layers of the part, and of its dictionary
	ordered    bool
	usual      bool // see checkpoint.Network
}

// key returns the value of model.weights_key that names the part.
func (p part) key() string { return cmp.Or(strings.Trim(p.dictionary+"."+p.prefix, "."), ".") }

// path puts a key between dots, without the wrappers, so that comparisons take whole words.
func path(key string) string {
	return "." + strings.TrimPrefix(unwrapped(strings.Trim(key, ".")+"."), ".")
}

// Bounds of the prefixes of one dictionary.
const (
	maxDepth    = 6 // words
	maxPrefixes = 64
)

// parts returns the source's dictionaries, and in each the prefixes that have the most layers.
func (s *Source) parts() (parts []part) {
	for _, d := range s.dictionaries() {
		all, under := layersIn(d.Weights), map[string][]*layer{}
		for _, l := range all {
			name, depth := unwrapped(l.name), 0
			for i, c := range name {
				if c == '.' && depth < maxDepth {
					under[name[:i+1]], depth = append(under[name[:i+1]], l), depth+1
				}
			}
		}
		prefixes := slices.SortedFunc(maps.Keys(under), func(a, b string) int {
			return cmp.Or(cmp.Compare(len(under[b]), len(under[a])), cmp.Compare(a, b))
		})
		under[""] = all
		for _, prefix := range append([]string{""}, prefixes[:min(len(prefixes), maxPrefixes)]...) {
			parts = append(parts, part{d.Key, prefix, under[prefix], all, d.Ordered, d.Usual})
		}
	}
	return parts
}

// averageKeys are the keys of averaged weights. timm prefers the first two, in this order.
var averageKeys = []string{"state_dict_ema", "model_ema", "ema_model", "ema"}

// is reports whether key is the part's, or the end of it.
func (p part) is(key string) bool {
	return path(key) != "." && strings.HasSuffix(path(p.key()), path(key))
}

// under reports whether key is some words of the part's.
func (p part) under(key string) bool { return strings.Contains(path(p.key()), path(key)) }

// neverAveraged reports whether the part is an AveragedModel without an update. It has the
// weights from before the training.
func (p part) neverAveraged() bool {
	return slices.ContainsFunc(p.all, func(l *layer) bool {
		n := l.tensor("n_averaged")
		return n != nil && path(l.name) == path(p.prefix) && slices.Equal(n.values, []float32{0})
	})
}
