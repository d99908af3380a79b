package job

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// KeyDifference is a key whose value differs between two recipes or job files.
// A and B are the values as JSON or YAML, or "" if the key is missing.
type KeyDifference struct {
	Key  string // as in a job file if it exists there: optimizer.lr
	A, B string
}

// Differences compares two canonical recipes key by key, sorted by key. The
// recipes may come from other releases: Differences checks only that they are
// JSON objects.
func Differences(a, b []byte) ([]KeyDifference, error) {
	var keys [2]map[string]string
	for i, canonical := range [][]byte{a, b} {
		keys[i] = map[string]string{}
		if err := flatten(keys[i], "", canonical); err != nil {
			return nil, fmt.Errorf("recipe: %w", err)
		}
	}
	all := maps.Clone(keys[0])
	maps.Copy(all, keys[1])
	return differing(slices.Sorted(maps.Keys(all)), keys), nil
}

// differing returns those of some keys whose two values differ.
func differing(keys []string, values [2]map[string]string) (list []KeyDifference) {
	for _, key := range keys {
		if d := (KeyDifference{key, values[0][key], values[1][key]}); d.A != d.B {
			list = append(list, d)
		}
	}
	return list
}

// flatten adds the keys of a JSON object to into, each with its path in front.
func flatten(into map[string]string, path string, object []byte) error {
	var fields map[string]json.RawMessage
	if err := json.Unmarshal(object, &fields); err != nil {
		return err
	}
	for name, value := range fields {
		if path != "" {
			name = path + "." + name
		}
		if bytes.HasPrefix(value, []byte("{")) {
			if err := flatten(into, name, value); err != nil {
				return err
			}
			continue
		}
		into[strings.Replace(name, "optimizer.average.", "average.", 1)] = string(value)
	}
	return nil
}

// FileDifferences compares two job files key by key, in the order in which YAML
// writes them. Values are written as in YAML. A key that a file leaves out has
// "". Tags and notes are not compared.
func FileDifferences(a, b File) []KeyDifference {
	var order []string
	values := [2]map[string]string{{}, {}}
	for i, f := range []File{a, b} {
		f.Labels = Metadata{}
		for path, value := range valuesIn(f.YAML()) {
			key := string(path)
			if !slices.Contains(order, key) {
				order = append(order, key)
			}
			values[i][key] = string(value)
		}
	}
	return differing(order, values)
}
