package job

import (
	"cmp"
	"slices"

	"convoy/nn"
)

// A Key describes a key of a job file, or an attribute of a layer, for the reference
// and help texts.
type Key struct {
	Name    string // such as optimizer.lr
	Type    string // the valid values, such as "number, above 0"
	Default string // a value, "none", "required", or what the value depends on
	Meaning string // one line
}

// Keys describes all keys of a job file. Those of a group stand together.
func Keys() []Key {
	adam := Optimizer{Type: OptimizerAdam}.canonical()
	f := spelledOut()
	f.Optimizer.Beta1, f.Optimizer.Beta2, f.Optimizer.Epsilon = adam.Beta1, adam.Beta2, adam.Epsilon
	var all []Key
	for _, k := range byGroup() {
		initial, meaning := k.initial, k.meaning
		if initial == "" && k.get != nil {
			initial = textOf(k.get(&f))
		}
		if group := parent(k.path); shorthands[group] == k.path {
			meaning += " `" + group + ": X` is short for `" + group + ": {" + leaf(k.path) + ": X}`."
		}
		all = append(all, Key{k.path, k.kind, cmp.Or(initial, "none"), meaning})
	}
	return all
}

// SweepKeys describes the keys that a sweep's file has in addition.
func SweepKeys() []Key {
	return slices.Concat(keysOf("sweep.", newSearch(sweepNode{}).options()), keysOf("sweep.parameters.KEY.", new(parameter).options()))
}

func keysOf(prefix string, options []option) (all []Key) {
	for _, o := range options {
		o.Name = prefix + o.Name
		all = append(all, o.Key)
	}
	return all
}

// LayerKeys describes one of LayerTypes and its attributes. It returns nothing for other types.
func LayerKeys(kind string) (meaning string, attributes []Key) {
	spec := nn.NewSpec(kind)
	if spec == nil {
		return "", nil
	}
	for _, a := range spec.Attributes {
		initial := "required"
		if a.Default != nil {
			a.Default()
			initial = cmp.Or(a.DefaultFrom, a.Implied, valueText(a.Value), "none")
		}
		if _, ok := a.Value.(*nn.Off); ok {
			initial = "true"
		}
		attributes = append(attributes, Key{a.Name, a.Want, initial, a.Meaning})
	}
	return spec.Meaning, attributes
}
