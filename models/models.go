// Package models finds networks by name, and builds the network and the initial state of a
// recipe. Package zoo has the networks themselves.
package models

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"convoy/internal/lists"
	"convoy/internal/text/suggest"
	"convoy/nn"
	"convoy/nn/zoo"
)

// Model is a named network. zoo.Model describes the fields.
type Model zoo.Model

// All lists the models in the order in which they are shown.
func All() []Model {
	return lists.Map(zoo.All, func(m zoo.Model) Model { return Model(m) })
}

// Names lists the models' names.
func Names() []string {
	return lists.Map(zoo.All, func(m zoo.Model) string { return m.Name })
}

// Lookup finds a model by its name. vgg11/4 is the variant of vgg11 with a quarter of the
// channels. The error for an unknown name suggests the nearest one and lists all.
func Lookup(name string) (Model, error) {
	base, divisor, narrow := strings.Cut(name, "/")
	if m, ok := zoo.Find(base); ok && narrow {
		return Model(m).divide(divisor)
	} else if ok {
		return Model(m), nil
	}
	hint := ""
	if near := suggest.Closest(base, Names()); near != "" {
		hint = fmt.Sprintf(": did you mean %q?", near)
	}
	return Model{}, fmt.Errorf("no model is named %q%s; the models are %s", name, hint, strings.Join(Names(), ", "))
}

// divide returns the variant of m with the channels divided by divisor.
func (m Model) divide(divisor string) (Model, error) {
	if m.Divided == nil {
		return Model{}, fmt.Errorf("model %s has no narrower variants: leave out /%s", m.Name, divisor)
	}
	d, err := strconv.Atoi(divisor)
	if err != nil || !slices.Contains(m.Divisors, d) || strconv.Itoa(d) != divisor {
		return Model{}, fmt.Errorf("model %s/%s: the channels can be divided by %s", m.Name, divisor, listed(m.Divisors))
	}
	divided := m.Divided
	m.Name += "/" + divisor
	m.Layers = func(classes int) nn.Chain { return divided(d, classes) }
	m.Divided, m.Divisors = nil, nil
	return m, nil
}

// listed formats numbers as "2, 4 or 8".
func listed(numbers []int) string {
	var s strings.Builder
	for i, n := range numbers {
		switch {
		case i > 0 && i == len(numbers)-1:
			s.WriteString(" or ")
		case i > 0:
			s.WriteString(", ")
		}
		s.WriteString(strconv.Itoa(n))
	}
	return s.String()
}
