package jobfacts

import (
	"slices"
	"strings"
)

// A SetKind says whose images a data set has. The zero value means that this is unknown.
type SetKind int

// These are the kinds of data sets.
const (
	// OwnImages are all sets but the teaching sets. Their jobs start from pretrained weights by default.
	OwnImages SetKind = iota + 1
	// A TeachingSet is built in, or is one of those that `coordinator data fetch` downloads.
	TeachingSet
)

// teachingSets has the names of the teaching sets, without separators.
var teachingSets = []string{"digits", "mnist", "fashionmnist", "cifar10", "cifar100"}

// IsTeachingSet reports whether a name is that of a teaching set, in any spelling such as Fashion_MNIST.
func IsTeachingSet(name string) bool {
	return slices.Contains(teachingSets, strings.ToLower(strings.NewReplacer("-", "", "_", "", " ", "").Replace(name)))
}
