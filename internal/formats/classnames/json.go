package classnames

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
)

// ErrNone is the error for JSON without names, such as most config.json files of timm.
var ErrNone = errors.New("it has no names of classes: " + want)

func fromJSON(text []byte) (List, error) {
	var v any
	if err := json.Unmarshal(text, &v); err != nil {
		return List{}, fmt.Errorf("it is not valid JSON (%w): correct it, or write one name in each line", err)
	}
	config, _ := v.(map[string]any)
	if timm, ok := config["pretrained_cfg"].(map[string]any); ok { // the outer keys win
		maps.Copy(timm, config)
		config = timm
	}
	for _, key := range []string{"id2label", "label_names", "labels", "classes", "label2id"} {
		switch inner := config[key].(type) {
		case []any, map[string]any:
			spellNumbers(key, inner)
			l, err := fromValue(inner)
			descriptions, _ := config["label_descriptions"].(map[string]any)
			return l.described(descriptions), err
		}
	}
	return fromValue(v)
}

// spellNumbers turns the labels under a key of a config.json into text, if they are JSON numbers. In
// an object other than id2label, numbers are indices.
func spellNumbers(key string, labels any) {
	spelled := func(label any) any {
		if n, ok := label.(float64); ok {
			return strconv.FormatFloat(n, 'f', -1, 64)
		}
		return label
	}
	list, _ := labels.([]any)
	for i, label := range list {
		list[i] = spelled(label)
	}
	if object, ok := labels.(map[string]any); ok && key == "id2label" {
		for index, label := range object {
			object[index] = spelled(label)
		}
	}
}

// described takes timm's descriptions as the names, if all classes have one.
func (l List) described(descriptions map[string]any) List {
	long := List{IDs: l.Names}
	for _, name := range l.Names {
		text, _ := descriptions[name].(string)
		long.Names = append(long.Names, trim(text))
		if text == "" {
			return l
		}
	}
	return long
}

// fromValue reads a list or an object of names, each of which may be a pair of an ID and a name.
func fromValue(v any) (l List, err error) {
	entries, _ := v.([]any)
	if object, ok := v.(map[string]any); ok {
		if entries, err = entriesOf(object); err != nil {
			return l, err
		}
	}
	for class, entry := range entries {
		pair, _ := entry.([]any)
		if len(pair) == 2 {
			l.IDs, entry = append(l.IDs, fmt.Sprint(pair[0])), pair[1]
		}
		name, ok := entry.(string)
		if !ok || len(l.IDs) != 0 && len(l.IDs) != class+1 {
			return l, fmt.Errorf("class %d has %.40q, which is not a name: %s", class, fmt.Sprint(entry), want)
		}
		l.Names = append(l.Names, trim(name))
	}
	return l, nil
}

// entriesOf orders an object that maps numbers to names, names to numbers, or synsets to names.
// ImageNet's classes are in the order of their synsets.
func entriesOf(object map[string]any) ([]any, error) {
	keys := slices.Sorted(maps.Keys(object))
	var values, names, pairs []any
	var numbers []string
	byNumber := true
	for _, key := range keys {
		_, err := strconv.Atoi(key)
		values, byNumber = append(values, object[key]), byNumber && err == nil
		if n, ok := object[key].(float64); ok {
			numbers, names = append(numbers, strconv.FormatFloat(n, 'f', -1, 64)), append(names, key)
		}
		if synset.MatchString(key) {
			pairs = append(pairs, []any{key, object[key]})
		}
	}
	switch n := cmp.Or(len(keys), -1); {
	case len(numbers) == n:
		return inOrder(numbers, names)
	case len(pairs) == n:
		return pairs, nil
	case byNumber && n > 0:
		return inOrder(keys, values)
	}
	return nil, ErrNone
}
