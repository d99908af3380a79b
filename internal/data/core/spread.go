package core

import (
	"fmt"

	"convoy/internal/lists"
	"convoy/internal/target"
)

// A Spread describes the values of a numeric target in the training examples.
type Spread struct {
	Name      string     `json:"name"`
	Range     [2]float64 `json:"target_range"`
	Mean      float64    `json:"target_mean"`
	Deviation float64    `json:"target_deviation"`
}

// Spreads returns one for each numeric target of a checked manifest.
func (m Manifest) Spreads() (all []Spread) {
	names := m.NamesOfClasses()
	for k, s := range m.Scales {
		low, high := m.Ranges[k][0], m.Ranges[k][1]
		all = append(all, Spread{names[k], m.Ranges[k], s.Mean, min(s.Std, high-low)}) // a constant's Std is 1
	}
	return all
}

func (s Spread) String() string {
	format := target.Scale{Std: s.Deviation}.Format
	return fmt.Sprintf("%.*s (%.7g to %.7g, mean %s, deviation %s)", shownName, s.Name, s.Range[0], s.Range[1], format(s.Mean), format(s.Deviation))
}

// A NamedValue is the value of a numeric target for one example.
type NamedValue struct {
	Name  string  `json:"name"`
	Value float64 `json:"true_value"`
}

func (v NamedValue) String() string { return fmt.Sprintf("%.*s %.7g", shownName, v.Name, v.Value) }

// Named returns an example's classes or numbers. names is Manifest.NamesOfClasses.
func Named(v target.Value, names []string) (classes []string, values []NamedValue) {
	for k, number := range v.Numbers {
		values = append(values, NamedValue{names[k], number})
	}
	return lists.Map(v.Classes, func(class int32) string { return names[class] }), values
}
