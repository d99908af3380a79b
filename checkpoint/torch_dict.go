package checkpoint

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"convoy/internal/formats/pickle"
)

// modelKeys are the keys under which training scripts save a state_dict, by preference.
var modelKeys = []string{"state_dict", "model_state_dict", "model_state", "model", "net", "network", "module", "weights"}

// Bounds of the search for a state_dict. A pickle's dictionaries can contain themselves.
const (
	maxNesting = 4
	maxKeys    = 64
)

var errWholeModel = errors.New("it has a whole pickled model, which only its Python code can load: save the weights with torch.save(model.state_dict(), FILE)")

// item is an entry of a dictionary.
type item struct {
	key   string
	value any
}

// stateDict returns the network's tensors in a saved value.
func stateDict(v any) ([]item, error) {
	for range maxNesting {
		if isModule(v) {
			return nil, errWholeModel
		}
		items := itemsOf(v)
		if inner := underModelKey(items); inner != nil {
			v = inner
			continue
		}
		var holders []string
		for _, e := range items[:min(len(items), maxKeys)] {
			if isModule(e.value) || len(tensorsIn(itemsOf(e.value))) > 0 {
				holders, v = append(holders, e.key), e.value
			}
		}
		tensors := tensorsIn(items)
		switch ofLayers := slices.ContainsFunc(tensors, func(e item) bool { return strings.Contains(e.key, ".") }); {
		case ofLayers, len(tensors) > 0 && len(holders) == 0:
			return tensors, nil
		case len(holders) > 1:
			return nil, fmt.Errorf("it has weights under each of the keys %.40q: save one of them with torch.save(torch.load(FILE)[KEY], NEW)", holders)
		}
	}
	return nil, errors.New("it has no dictionary of tensors: " + wantWeights)
}

func underModelKey(items []item) any {
	for _, key := range modelKeys {
		i := slices.IndexFunc(items, func(e item) bool { return e.key == key })
		if i < 0 {
			continue
		}
		inner := itemsOf(items[i].value)
		if len(tensorsIn(inner)) > 0 || slices.ContainsFunc(inner, func(e item) bool { return slices.Contains(modelKeys, e.key) }) {
			return items[i].value
		}
	}
	return nil
}

func tensorsIn(items []item) (tensors []item) {
	for _, e := range items {
		if call, is := e.value.(*pickle.Call); is && strings.HasPrefix(string(call.Function), "torch.") && strings.Contains(string(call.Function), "._rebuild_") {
			tensors = append(tensors, e)
		}
	}
	return tensors
}

// isModule reports whether v is a torch.nn.Module.
func isModule(v any) bool {
	call, is := v.(*pickle.Call)
	return is && slices.ContainsFunc(itemsOf(call.State), func(e item) bool { return e.key == "_modules" })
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
