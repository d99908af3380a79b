package job

import (
	"encoding/json"
	"maps"
)

// Layer is how File.Layers and Recipe.Layers store a layer. Its JSON is part of a recipe's hash.
// Make a list with List and read it with Recipe.Network: all other code works on nn's layers.
//
// The fields are the attributes of the first release, in the order of its JSON. Programs may set
// them and compare Layers with ==, so newer attributes are kept in a string. So is a
// value [height, width], whose field is 0.
type Layer struct {
	Type    string `json:"type"`
	Out     int    `json:"out,omitempty"`
	Kernel  int    `json:"kernel,omitempty"`
	Stride  int    `json:"stride,omitempty"`
	Padding int    `json:"padding,omitempty"`
	Groups  int    `json:"groups,omitempty"`
	Table   string `json:"table,omitempty"`
	Max     bool   `json:"max,omitempty"`

	Size  int     `json:"size,omitempty"`
	Alpha float32 `json:"alpha,omitempty"`
	Beta  float32 `json:"beta,omitempty"`
	K     float32 `json:"k,omitempty"`

	Rate float32 `json:"rate,omitempty"`

	Conv1   int `json:"1x1,omitempty"`
	Reduce3 int `json:"3x3_reduce,omitempty"`
	Conv3   int `json:"3x3,omitempty"`
	Reduce5 int `json:"5x5_reduce,omitempty"`
	Conv5   int `json:"5x5,omitempty"`
	Proj    int `json:"pool_proj,omitempty"`

	rest string // the attributes without a field, as a JSON object; empty if there are none
}

// layerFields is Layer without its methods.
type layerFields Layer

// MarshalJSON writes the fields in their order, then the other attributes
// sorted by name.
func (l Layer) MarshalJSON() ([]byte, error) {
	text, err := json.Marshal(layerFields(l))
	if err != nil || l.rest == "" {
		return text, err
	}
	return append(append(text[:len(text)-1], ','), l.rest[1:]...), nil
}

// UnmarshalJSON reads the output of MarshalJSON. It does not check the values.
func (l *Layer) UnmarshalJSON(text []byte) error {
	var fields layerFields
	var all, known map[string]json.RawMessage
	if err := json.Unmarshal(text, &all); err != nil {
		return err
	}
	text, err := withoutPairs(text, all)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(text, &fields); err != nil {
		return err
	}
	*l = Layer(fields)
	if text, err := json.Marshal(fields); err != nil || json.Unmarshal(text, &known) != nil {
		return err
	}
	maps.DeleteFunc(all, func(name string, _ json.RawMessage) bool { return known[name] != nil })
	if len(all) > 0 {
		rest, err := json.Marshal(all)
		l.rest = string(rest)
		return err
	}
	return nil
}
