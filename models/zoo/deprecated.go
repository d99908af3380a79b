// Package zoo has aliases for the types of models.Model's fields, so that
// programs that import those types from this path still compile.
//
// Deprecated: use package convoy/nn/zoo.
package zoo

import "convoy/nn/zoo"

type (
	// Defaults is an alias of zoo.Defaults in convoy/nn/zoo: a model's default
	// hyperparameters.
	Defaults = zoo.Defaults
	// Names is an alias of zoo.Names in convoy/nn/zoo: the names that other
	// libraries give a model and its layers.
	Names = zoo.Names
	// Pin is an alias of zoo.Pin in convoy/nn/zoo: an exact version of
	// pretrained weights on Hugging Face.
	Pin = zoo.Pin
)
