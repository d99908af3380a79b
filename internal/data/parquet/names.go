package parquet

import (
	"encoding/json"
	"fmt"

	"convoy/internal/data/sheet"
)

// feature describes a column in the metadata that Hugging Face's datasets writes.
type feature struct {
	Names   []string        `json:"names"`   // of a ClassLabel
	Feature json.RawMessage `json:"feature"` // the items of a Sequence or List
}

// classNames returns the names of the classes for each column that has some.
func (f file) classNames() (map[string][]string, error) {
	text, found := f.Lookup("huggingface")
	if !found {
		return nil, nil
	}
	var about struct {
		Info struct {
			Features map[string]json.RawMessage `json:"features"`
		} `json:"info"`
	}
	if err := json.Unmarshal([]byte(text), &about); err != nil {
		return nil, damaged{fmt.Errorf("the names of its classes: %w", err)}
	}
	names := map[string][]string{}
	for column, raw := range about.Info.Features {
		if list := namesIn(raw); len(list) > 0 {
			names[column] = sheet.DistinctNames(list)
		}
	}
	return names, nil
}

// namesIn returns the names of a ClassLabel or of a list of them. Other features have none.
func namesIn(raw json.RawMessage) []string {
	var list []feature // how older versions write a List
	if json.Unmarshal(raw, &list) == nil && len(list) == 1 {
		return list[0].Names
	}
	var outer, inner feature
	if json.Unmarshal(raw, &outer) == nil && json.Unmarshal(outer.Feature, &inner) == nil {
		return inner.Names
	}
	return outer.Names
}
