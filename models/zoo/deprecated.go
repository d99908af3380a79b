// Package zoo forwards the types of models.Model's fields, which programs may have named.
//
// Deprecated: use package convoy/nn/zoo.
package zoo

import "convoy/nn/zoo"

type (
	Defaults = zoo.Defaults
	Names    = zoo.Names
	Pin      = zoo.Pin
)
