// Package models looks up networks by name, builds the network and the initial
// training state of a job, and estimates how much memory the job needs. Package
// convoy/internal/zoo defines the networks themselves. Most functions take a
// job.Recipe, the configuration that determines a job's model.
//
//   - [Lookup] finds a [Model], and Model.Build builds it for an input shape
//     (models.go, build.go).
//   - [ForRecipe] and [Initial] return a job's network and its initial state.
//     Start reading with them in recipe.go.
//   - [Need] estimates a job's memory, and [Budget] divides a worker's memory
//     (need.go, budget.go, memory_estimator.go).
//   - [Features] describes the outputs of frozen layers that workers cache
//     (features.go).
package models

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"convoy/internal/lists"
	"convoy/internal/text"
	"convoy/internal/zoo"
	"convoy/nn"
)

// A Model is a named network architecture with its default hyperparameters. See
// zoo.Model for its fields.
type Model zoo.Model

// All returns all built-in models, in display order.
func All() []Model {
	return lists.Map(zoo.All, func(m zoo.Model) Model { return Model(m) })
}

// Names returns the names of all built-in models, in display order.
func Names() []string {
	return lists.Map(zoo.All, func(m zoo.Model) string { return m.Name })
}

// Lookup returns the built-in model with the given name. A suffix selects a
// narrower variant: vgg11/4 is vgg11 with a quarter of the channels. For an
// unknown name, the error suggests the closest name and lists all models.
func Lookup(name string) (Model, error) {
	base, divisor, narrow := strings.Cut(name, "/")
	if m, ok := zoo.Find(base); ok && narrow {
		return Model(m).withChannelDivisor(divisor)
	} else if ok {
		return Model(m), nil
	}
	hint := ""
	if near := text.ClosestWord(base, Names()); near != "" {
		hint = fmt.Sprintf(": did you mean %q?", near)
	}
	return Model{}, fmt.Errorf("no model is named %q%s; the models are %s", name, hint, strings.Join(Names(), ", "))
}

// withChannelDivisor returns the narrower variant of m whose convolutions have
// their channel counts divided by divisor, a decimal number. It returns an
// error if m has no such variant.
func (m Model) withChannelDivisor(divisor string) (Model, error) {
	if m.Divided == nil {
		return Model{}, fmt.Errorf("model %s has no narrower variants: leave out /%s", m.Name, divisor)
	}
	d, err := strconv.Atoi(divisor)
	if err != nil || !slices.Contains(m.Divisors, d) || strconv.Itoa(d) != divisor {
		return Model{}, fmt.Errorf("model %s/%s: the channels can be divided by %s", m.Name, divisor, formatNumbersWithOr(m.Divisors))
	}
	divided := m.Divided
	m.Name += "/" + divisor
	m.Layers = func(classes int) nn.Chain { return divided(d, classes) }
	m.Divided, m.Divisors = nil, nil
	return m, nil
}

// formatNumbersWithOr formats numbers as "2, 4 or 8".
func formatNumbersWithOr(numbers []int) string {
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
