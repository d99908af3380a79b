// Package zoo has aliases for the types of models.Model's fields, so that
// programs that import those types from this path still compile.
//
// Deprecated: use package convoy/internal/zoo.
package zoo

import "convoy/internal/zoo"

type (
	// Defaults is an alias of zoo.Defaults in convoy/internal/zoo: a model's default
	// hyperparameters.
	Defaults = zoo.Defaults
	// Names is an alias of zoo.Names in convoy/internal/zoo: the names that other
	// libraries give a model and its layers.
	Names = zoo.Names
	// Pin is an alias of zoo.Pin in convoy/internal/zoo: an exact version of
	// pretrained weights on Hugging Face.
	Pin = zoo.Pin
)
