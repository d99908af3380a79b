package checkpoint

import (
	"errors"
	"slices"
	"strings"

	"convoy/internal/formats/pickle"
)

// modelKeys are the keys under which training scripts save a state_dict, by preference.
var modelKeys = []string{"state_dict", "model_state_dict", "model_state", "model", "net", "network", "module", "weights"}

// Bounds of the search for state_dicts. A pickle's dictionaries can contain themselves.
const (
	maxNesting  = 4
	maxNetworks = 64
	maxVisited  = 1 << 21 // entries
)

var errWholeModel = errors.New("it has a whole pickled model, which only its Python code can load: save the weights with torch.save(model.state_dict(), FILE)")

// item is an entry of a dictionary.
type item struct {
	key   string
	value any
}

// stateDict is a dictionary of a network's tensors.
type stateDict struct {
	path    []string // the keys that lead to it
	usual   bool     // all of them are modelKeys
	tensors []item
}

// search looks for the state_dicts in a saved value.
type search struct {
	found   []stateDict
	module  bool // there is a torch.nn.Module
	visited int
	known   map[any][]item
}

// stateDicts returns the dictionaries of tensors in a saved value, those under modelKeys first.
func stateDicts(v any) ([]stateDict, error) {
	s := search{known: map[any][]item{}}
	switch s.visit(v, nil, true); {
	case len(s.found) > 0:
		return s.found, nil
	case s.module:
		return nil, errWholeModel
	}
	return nil, errors.New("it has no dictionary of tensors: " + wantWeights)
}

func (s *search) visit(v any, path []string, usual bool) {
	if len(path) > maxNesting || s.visited > maxVisited || isTensor(v) {
		return
	}
	if call, is := v.(*pickle.Call); is && slices.ContainsFunc(s.items(call.State), func(e item) bool { return e.key == "_modules" }) {
		s.module = true
		return
	}
	items, before := s.items(v), len(s.found)
	under := func(key string) []string { return append(slices.Clip(path), key) }
	for _, key := range modelKeys {
		if i := slices.IndexFunc(items, func(e item) bool { return e.key == key }); i >= 0 {
			s.visit(items[i].value, under(key), usual)
		}
	}
	tensors := slices.DeleteFunc(slices.Clone(items), func(e item) bool { return !isTensor(e.value) })
	if slices.ContainsFunc(tensors, func(e item) bool { return e.key == "weight" || strings.Contains(e.key, ".") }) {
		s.add(stateDict{path, usual, tensors})
	}
	for _, e := range items {
		if !slices.Contains(modelKeys, e.key) && !strings.HasPrefix(e.key, "optim") {
			s.visit(e.value, under(e.key), false)
		}
	}
	if len(s.found) == before && len(tensors) > 0 && !s.module && usual { // tensors of no layer
		s.add(stateDict{path, usual, tensors})
	}
}

func (s *search) add(d stateDict) {
	if len(s.found) < maxNetworks {
		s.found = append(s.found, d)
	}
}

// items is itemsOf, but reads a dictionary once and counts each visit.
func (s *search) items(v any) []item {
	switch v.(type) {
	case *pickle.Dict, *pickle.Call:
		if _, known := s.known[v]; !known {
			s.known[v] = itemsOf(v)
		}
		s.visited += len(s.known[v])
		return s.known[v]
	}
	return nil
}

func isTensor(v any) bool {
	call, is := v.(*pickle.Call)
	return is && strings.HasPrefix(string(call.Function), "torch.") && strings.Contains(string(call.Function), "._rebuild_")
}

// itemsOf returns the entries of a dict or an OrderedDict whose keys are names.
func itemsOf(v any) (items []item) {
	add := func(pairs []any) {
		for i := 0; i+1 < len(pairs); i += 2 {
			if key, is := shortText(pairs[i]); is {
				items = append(items, item{key, pairs[i+1]})
			}
		}
	}
	switch v := v.(type) {
	case *pickle.Dict:
		add(v.Items)
	case *pickle.Call:
		if v.Function == "collections.OrderedDict" && len(v.Args) == 1 { // as Python 2 writes it
			for _, pair := range sequence(v.Args[0]) {
				if pair := sequence(pair); len(pair) == 2 {
					add(pair)
				}
			}
		}
		add(v.Items)
	}
	return items
}

// sequence returns the elements of a list or a tuple.
func sequence(v any) []any {
	if list, is := v.(*pickle.List); is {
		return list.Items
	}
	tuple, _ := v.(pickle.Tuple)
	return tuple
}

// shortText is pickle.Text for names. It does not copy long ones, which a pickle can repeat.
func shortText(v any) (string, bool) {
	if b, is := v.([]byte); is && len(b) > maxName {
		return "", false
	}
	text, is := pickle.Text(v)
	if len(text) > maxName {
		return "", false
	}
	return text, is
}
